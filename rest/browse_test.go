package rest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/internal/browse"
)

func newBrowsed(t *testing.T) (h *Handler, publish func(topic, payload string, retain bool)) {
	t.Helper()
	store, err := memory.NewStore(storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := mqtttest.NewServerWith(t, &mqtt.Options{Store: store, SysTopicResendInterval: -1, MessageHistories: []mqtt.MessageHistory{{Name: "log", Filters: []string{"log/#"}}}})
	return newGmqtt(t, s), func(topic, payload string, retain bool) {
		if err := s.Publish(topic, []byte(payload), retain, 1); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSearchTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, publish := newBrowsed(t)
		publish("home/Front Door", "closed", true)
		publish("home/long", strings.Repeat("x", 1000)+"TÜR", true)
		publish("log/door", "old", false)
		publish("log/door", "jammed", false)
		<-time.After(time.Minute)
		check := func(query, want string) {
			t.Helper()
			found, got := askJSON[browse.TopicMatches](t, h, "/api/v1/topics/search?"+query), ""
			for _, n := range found.Topics {
				got += fmt.Sprintf("%s %s %v;", n.Path, n.Value.Source, time.Since(n.Value.At).Round(time.Second))
			}
			if found.Truncated {
				got += "more"
			}
			if got != want || found.Warnings != nil {
				t.Errorf("%s: got %q %v, want %q", query, got, found.Warnings, want)
			}
		}
		check("search=dOOr", "home/Front Door retained 1m0s;log/door history 1m0s;")
		check("search=door&limit=1", "home/Front Door retained 1m0s;more")
		check("search=door&filter=log/%2B", "log/door history 1m0s;")
		check("search=t%C3%BCr", "home/long retained 1m0s;")
		check("search=old", "")
		check("search=jam", "log/door history 1m0s;")
		ask(t, h, http.MethodDelete, "/api/v1/history?filter=log/door", nil)
		publish("home/Front Door", "open", false)
		check("search=door", "home/Front Door live 0s;")
		page := askJSON[retainedPage](t, h, "/api/v1/retained?search=LONG&limit=1")
		if len(page.Messages) != 1 || page.Messages[0].Topic != "home/long" || time.Since(page.Messages[0].PublishedAt).Round(time.Second) != time.Minute {
			t.Errorf("retained messages: %+v", page)
		}
		for _, path := range []string{"search?filter=a%23", "tree?prefix=a", "tree?cursor=x", "tree?cursor=.x"} {
			if w := ask(t, h, http.MethodGet, "/api/v1/topics/"+path, nil); w.Code != http.StatusUnprocessableEntity {
				t.Errorf("%s: %d %s", path, w.Code, w.Body)
			}
		}
	})
}

func TestTopicTreePagesHaveEachLevelOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, publish := newBrowsed(t)
		random, want := rand.New(rand.NewPCG(1, 2)), []string{"log/"}
		publish("log/", "x", false)
		for i := range 60 {
			if i == 40 { // the rest is live
				askJSON[browse.TopicBranch](t, h, "/api/v1/topics/tree")
			}
			path := fmt.Sprint("log/", random.IntN(30), []string{"", "-a"}[random.IntN(2)])
			publish(path+[]string{"", "/x"}[random.IntN(2)], "x", random.IntN(2) == 0)
			want = append(want, path)
		}
		slices.Sort(want)
		want = slices.Compact(want)
		for _, limit := range []int{1, 7, 100} {
			var got []string
			for cursor, more := "", true; more; more = cursor != "" {
				page := askJSON[browse.TopicBranch](t, h, fmt.Sprintf("/api/v1/topics/tree?prefix=log/&limit=%d&cursor=%s", limit, url.QueryEscape(cursor)))
				for _, n := range page.Levels {
					got = append(got, n.Path)
				}
				cursor = page.Next
			}
			if !slices.Equal(got, want) {
				t.Errorf("pages of %d: got %v, want %v", limit, got, want)
			}
		}
	})
}

// The tree's rates cover the time since it was opened, even if topics were already being counted.
func TestTopicTreeRatesStartRight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, publish := newBrowsed(t)
		ask(t, h, http.MethodGet, "/api/v1/topics/busiest", nil)
		<-time.After(10*time.Second + 510*time.Millisecond)
		ask(t, h, http.MethodGet, "/api/v1/topics/tree", nil)
		for range 50 {
			publish("a/b", "12", false)
			<-time.After(20 * time.Millisecond)
		}
		n := askJSON[browse.TopicBranch](t, h, "/api/v1/topics/tree?prefix=a/").Levels[0]
		if n.ReceivedRate < 49 || n.ReceivedRate > 51 || n.ReceivedBytes < 98 || n.ReceivedBytes > 102 {
			t.Errorf("got %+v, want 50 messages and 100 bytes per second", n)
		}
	})
}
