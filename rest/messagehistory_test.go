package rest

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// newKeepingAPI has a history of all topics with the given pairs of topic and payload.
func newKeepingAPI(t *testing.T, messages ...string) *testAPI {
	t.Helper()
	store, err := memory.NewStore(storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	server := mqtttest.NewServerWith(t, &mqtt.Options{Store: store, MessageHistories: []mqtt.MessageHistory{{Name: "all", Filters: []string{"#"}}}})
	for pair := range slices.Chunk(messages, 2) {
		if err := server.Publish(pair[0], []byte(pair[1]), false, 1); err != nil {
			t.Fatal(err)
		}
	}
	return newTestAPIWith(t, server, func(o *Options) { o.Payloads = new(payload.Decoder) })
}

func TestReadAndDeleteHistory(t *testing.T) {
	t.Parallel()
	a := newKeepingAPI(t, "a", "-1.5", "b", "=1+1", "a", "x,\"y\"", "b", "\xff")
	times := regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z`)
	_, all := a.text("GET", "/api/v1/history", "")
	at := times.FindAllString(all, -1)
	if len(at) != 8 || !slices.IsSorted(at) {
		t.Fatalf("all: %s", all)
	}
	const header = "at,topic,qos,retain,publisher,payload,payload_base64,published_at\n"
	for query, wanted := range map[string]string{
		"limit=1":                 `{"at":"T","topic":"a","payload":"-1.5","qos":1,"publisher":"inline","published_at":"T"}` + "\n",
		"filter=b&last=1&from=1h": `{"at":"T","topic":"b","payload_base64":"/w==","qos":1,"publisher":"inline","published_at":"T"}` + "\n",
		"to=1h":                   "",
		"format=csv&to=" + at[4]:  header + "T,a,1,false,inline,-1.5,,T\nT,b,1,false,inline,'=1+1,,T\n",
		"format=csv&from=" + strings.Replace(at[4], "Z", "+00:00", 1): header + "T,a,1,false,inline,\"x,\"\"y\"\"\",,T\nT,b,1,false,inline,,/w==,T\n",
	} {
		if status, text := a.text("GET", "/api/v1/history?"+query, ""); status != 200 || times.ReplaceAllString(text, "T") != wanted {
			t.Errorf("%s: %d %s, want %s", query, status, text, wanted)
		}
	}
	for _, query := range []string{"from=10", "to=soon", "filter=a%23", "filter=$share/g/a", "format=xml"} {
		want[any](a, 422, "GET", "/api/v1/history?"+query, "")
	}
	if got := want[apitypes.DeletedHistory](a, 200, "DELETE", "/api/v1/history?filter=a", ""); got.Deleted != 2 {
		t.Errorf("deleted: %+v", got)
	}
	if list := want[apitypes.MessageHistoryList](a, 200, "GET", "/api/v1/histories", "").Histories; len(list) != 1 || list[0].Messages != 2 || list[0].MaximumBytes != 1<<30 {
		t.Errorf("what is left: %+v", list)
	}
}

func TestHistoryHasTheTimeOfAnEarlierBroker(t *testing.T) {
	t.Parallel()
	a, pk := newKeepingAPI(t), &packets.Publish{Topic: "t", QoS: 1}
	pk.Properties.User = []packets.UserProperty{{Key: "linnet-route", Value: "t:10"}}
	if err := a.server.PublishPacket(pk); err != nil {
		t.Fatal(err)
	}
	const published = "1970-01-01T00:00:00.000036Z"
	for _, format := range []string{"jsonl", "csv"} {
		if _, text := a.text("GET", "/api/v1/history?from=1h&format="+format, ""); strings.Count(text, published) != 1 {
			t.Errorf("%s: %s", format, text)
		}
	}
}

func TestHistoryCurve(t *testing.T) {
	t.Parallel()
	a := newKeepingAPI(t, "t", `{"room":{"temp":20},"levels":[7]}`, "t", "offline", "t", `{"room":{"temp":-4}}`, "t", "3", "t", `{"room":{"temp":8}}`)
	cbor := &packets.Publish{Topic: "t", Payload: []byte("\xa1\x61v\x05"), Properties: packets.Properties{ContentType: "application/cbor"}}
	if err := a.server.PublishPacket(cbor); err != nil {
		t.Fatal(err)
	}
	for field, wanted := range map[string]string{"": "levels.0 7 7 7", "room.temp": "room.temp 8 -4 20", ".": ". 3 3 3", "v": "v 5 5 5"} {
		c := want[curveView](a, 200, "GET", "/api/v1/history/curve?topic=t&to=2200-01-01&field="+field, "")
		if len(c.Points) != 1 || c.Messages != 6 || !slices.Equal(c.Fields, []string{"levels.0", "room.temp", ".", "v"}) {
			t.Fatalf("%q: %+v", field, c)
		}
		if p := c.Points[0]; fmt.Sprintf("%s %.6g %g %g", c.Field, p.Mean, p.Minimum, p.Maximum) != wanted {
			t.Errorf("%q: %+v, want %s", field, c, wanted)
		}
	}
	want[any](a, 422, "GET", "/api/v1/history/curve?topic=%23", "")
}

func TestListAndDeleteDelayed(t *testing.T) {
	t.Parallel()
	a := newKeepingAPI(t, "$delayed/9000/a/1", "third", "$delayed/3000/a/2", "first", "$delayed/6000/b", "second")
	var payloads []string
	var last delayedView
	for cursor, more := "", true; more; more = cursor != "" {
		page := want[delayedPage](a, 200, "GET", "/api/v1/delayed?limit=1&cursor="+url.QueryEscape(cursor), "")
		last, cursor = page.Messages[0], page.Next
		payloads = append(payloads, *last.Payload)
	}
	if !slices.Equal(payloads, []string{"first", "second", "third"}) || last.Topic != "a/1" {
		t.Errorf("page by page: %q, the last %+v", payloads, last)
	}
	want[any](a, 204, "DELETE", fmt.Sprint("/api/v1/delayed/", last.ID), "")
	want[any](a, 404, "DELETE", fmt.Sprint("/api/v1/delayed/", last.ID), "")
	want[any](a, 422, "GET", "/api/v1/delayed?cursor=x", "")
	if got := want[apitypes.DeletedPage](a, 200, "DELETE", "/api/v1/delayed?filter=a/%23", ""); got.Deleted != 1 {
		t.Errorf("deleted: %+v", got)
	}
	if page := want[delayedPage](a, 200, "GET", "/api/v1/delayed", ""); page.Total != 1 || page.Messages[0].Topic != "b" {
		t.Errorf("what is left: %+v", page)
	}
}

func TestWhyNamesTheHolderOfAnExclusiveSubscription(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	a.lasting("first").Subscribe("$exclusive/jobs/+", 1)
	a.lasting("second").Subscribe("$exclusive/jobs/+", 1)
	if _, text := a.text("GET", "/api/v1/why?client_id=second&topic=jobs/1", ""); !strings.Contains(text, "not_delivered") || !strings.Contains(text, `held by session \"first\"`) {
		t.Errorf("the second: %s", text)
	}
	if got := want[apitypes.Why](a, 200, "GET", "/api/v1/why?client_id=first&topic=jobs/1", ""); got.Verdict != "delivered" {
		t.Errorf("the first: %+v", got)
	}
}
