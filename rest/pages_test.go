package rest

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// allPages follows the cursors of a listing.
func allPages[P, E any](a *testAPI, path string, parts func(P) ([]E, string)) (all []E) {
	for cursor := ""; ; {
		entries, next := parts(want[P](a, 200, "GET", "/api/v1"+path+"&cursor="+url.QueryEscape(cursor), ""))
		if all, cursor = append(all, entries...), next; next == "" {
			return all
		}
	}
}

func TestUsersAndBansHavePages(t *testing.T) {
	t.Parallel()
	users, bans := new(memoryUsers), new(memoryBans)
	for i := range 50_000 {
		name := fmt.Sprint("dev-", i)
		users.names = append(users.names, name)
		bans.list = append(bans.list, apitypes.Ban{ClientID: name, Created: time.Unix(int64(i/2), 0)})
	}
	a := newTestAPI(t, func(o *Options) { o.UserFile, o.Bans = users, bans })
	found := allPages(a, "/users?search=V-4999&limit=4", func(p userList) ([]apitypes.User, string) { return p.Users, p.Next })
	if len(found) != 11 || found[0].Username != "dev-4999" || found[10].Username != "dev-49999" {
		t.Errorf("users: %v", found)
	}
	banned := allPages(a, "/bans?search=V-4999&limit=3", func(p banList) ([]apitypes.Ban, string) { return p.Bans, p.Next })
	if len(banned) != 11 || banned[0].ClientID != "dev-49998" || banned[10].ClientID != "dev-4999" {
		t.Errorf("bans: %v", banned)
	}
	for _, path := range []string{"/users", "/bans"} {
		began := time.Now()
		a.expect("GET "+path+"?limit=100", "", 200, `"total":50000`)
		t.Logf("a page of %s took %v", path, time.Since(began))
	}
}

func TestHistoryHasPages(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	var published []string
	for i := range historyWindow + 500 {
		topic := fmt.Sprintf("p/%d/%d", i%10, i%3)
		if err := a.server.Publish(topic, fmt.Append(nil, i), false, 0); err != nil {
			t.Fatal(err)
		}
		if i%10 != 0 {
			continue
		}
		published = append(published, fmt.Sprint(i))
	}
	type page struct {
		Messages []struct{ At, Payload string }
		Next     string
	}
	var times []string
	list := func(query string) (payloads []string) {
		times = nil
		for _, m := range allPages(a, "/history/messages?"+query, func(p page) ([]struct{ At, Payload string }, string) { return p.Messages, p.Next }) {
			payloads, times = append(payloads, m.Payload), append(times, m.At)
		}
		return payloads
	}
	if got := list("filter=p/0/%2B&order=oldest&limit=100"); !slices.Equal(got, published) {
		t.Fatalf("oldest first: %v", got)
	}
	period := list("filter=p/0/%2B&limit=3&from=" + times[10] + "&to=" + times[20])
	if slices.Reverse(period); !slices.Equal(period, published[10:20]) {
		t.Errorf("a period: %v", period)
	}
	all := list("filter=p/%23&limit=1000")
	for i := range historyWindow + 500 {
		if len(all) != historyWindow+500 || all[len(all)-1-i] != fmt.Sprint(i) {
			t.Fatalf("newest first: message %d is misplaced among %d", i, len(all))
		}
	}
}

func TestLocalTimesAreAccepted(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) { o.Bans = new(memoryBans) })
	until := time.Date(2099, 1, 4, 22, 0, 0, 0, time.Local)
	a.expect("POST /bans", `{"client_id":"c","reason":"2099-01-04 22:00","until":"2099-01-04 22:00"}`, 204, "")
	if b := want[banList](a, 200, "GET", "/api/v1/bans", "").Bans[0]; !b.Until.Equal(until) || b.Reason != "2099-01-04 22:00" {
		t.Errorf("got %+v", b)
	}
	a.expect("POST /bans", `{"client_id":"c","until":"tomorrow"}`, 422, "until")
	a.expect("GET /changes?since=1h&search=added", "", 200, "addBan")
	a.expect("GET /changes?since=2099-01-04+22:00", "", 200, `"changes":[]`)
	a.expect("GET /history?from=2027-01-04+22:00", "", 200, "")
	a.expect("POST /publish", `{"topic":"$delayed/4070908800/t"}`, 422, "delay")
	a.expect("POST /publish", `{"topic":"$delayed/600/t"}`, 200, `"delayed_until":"2`)
}

func TestSilentClients(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	a.lasting("quiet")
	a.leave(mqtttest.Dial(t, a.server, mqtttest.Login("left", "left", "")), "left")
	a.expect("GET /clients?recent=true&silent=1h", "", 200, `"total":0`)
	a.expect("GET /clients?silent=2099-01-01", "", 200, `"total":1`)
	a.expect("GET /clients?recent=true&silent=2099-01-01", "", 200, `"total":2`)
}
