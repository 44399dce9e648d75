package rest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/need"
)

func TestComqttRoutes(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	c := a.lasting("c")
	c.Subscribe("t", 1)
	if err := a.server.Publish("r/1", []byte("x"), true, 0); err != nil {
		t.Fatal(err)
	}
	list := want[struct {
		Items                 []comqttClientItem
		Total, Page, PageSize int
	}](a, 200, "GET", "/api/v1/mqtt/clients?page=1&page_size=5&search=C", "")
	if list.Total != 1 || len(list.Items) != 1 {
		t.Fatalf("%+v", list)
	}
	if i := list.Items[0]; i.ID != "c" || !i.Online || i.ProtocolVersion != 5 || i.KeepAlive != 60 || strings.Join(i.TopicFilters, " ") != "t" || i.ConnectedAt == 0 {
		t.Errorf("%+v", i)
	}
	if got := want[comqttClientItem](a, 200, "GET", "/api/v1/mqtt/clients/c", ""); got.Username != "user of c" {
		t.Errorf("%+v", got)
	}
	if got := want[mqtt.Stats](a, 200, "GET", "/api/v1/mqtt/stat/overall", ""); got.ClientsConnected != 1 {
		t.Errorf("%+v", got)
	}
	if got := want[int](a, 200, "GET", "/api/v1/mqtt/stat/online", ""); got != 1 {
		t.Errorf("%d online", got)
	}
	want[map[string]any](a, 200, "GET", "/api/v1/mqtt/config", "")
	want[map[string]any](a, 200, "POST", "/api/v1/mqtt/message", `{"topic_name":"t","payload":"hi","qos":1}`)
	if pk := c.Message(); string(pk.Payload) != "hi" {
		t.Errorf("%+v", pk)
	}
	want[any](a, 200, "DELETE", "/api/v1/mqtt/retained/r/1", "")
	if text := want[json.RawMessage](a, 200, "GET", "/api/v1/mqtt/retained", ""); string(text) != `{"items":[],"total":0,"page":1,"page_size":20}` {
		t.Errorf("%s", text)
	}
	want[any](a, 200, "POST", "/api/v1/mqtt/clients/c/disconnect", "")
	for _, call := range []struct {
		method, path, body string
		status             int
	}{
		{"GET", "/api/v1/mqtt/clients/nobody", "", 404},
		{"POST", "/api/v1/mqtt/clients/nobody/disconnect", "", 404},
		{"DELETE", "/api/v1/mqtt/retained/r/1", "", 404},
		{"POST", "/api/v1/mqtt/message", `{`, 400},
		{"POST", "/api/v1/mqtt/message", `{"topic_name":"+"}`, 400},
	} {
		if text := want[string](a, call.status, call.method, call.path, call.body); text == "" {
			t.Errorf("%s %s: no text", call.method, call.path)
		}
	}
}

// The lists of comqtt: filters with their number of subscriptions, the tree of
// topics, retained messages by page.
func TestComqttLists(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	for _, id := range []string{"c", "d"} {
		c := a.lasting(id)
		c.Subscribe("home/+", 1)
		c.Subscribe("home/+/door", 0)
		c.Subscribe("$share/g/home/+", 0)
	}
	a.lasting("e").Subscribe("garden", 0)
	for i := range 3 {
		if err := a.server.Publish(fmt.Sprint("home/", i), []byte{byte('a' + i)}, true, 1); err != nil {
			t.Fatal(err)
		}
	}
	for path, body := range map[string]string{
		"subscriptions": `[{"filter":"$share/g/home/+","count":2},{"filter":"garden","count":1},{"filter":"home/+","count":2},{"filter":"home/+/door","count":2}]`,
		"topics": `{"name":"","full_path":"","subscriber_count":6,"has_retained":false,"children":[` +
			`{"name":"garden","full_path":"garden","subscriber_count":1,"has_retained":false,"children":[]},` +
			`{"name":"home","full_path":"home","subscriber_count":5,"has_retained":false,"children":[` +
			`{"name":"+","full_path":"home/+","subscriber_count":5,"has_retained":false,"children":[` +
			`{"name":"door","full_path":"home/+/door","subscriber_count":2,"has_retained":false,"children":[]}]},` +
			`{"name":"0","full_path":"home/0","subscriber_count":0,"has_retained":true,"children":[]},` +
			`{"name":"1","full_path":"home/1","subscriber_count":0,"has_retained":true,"children":[]},` +
			`{"name":"2","full_path":"home/2","subscriber_count":0,"has_retained":true,"children":[]}]}]}`,
		"retained?page=2&page_size=2": `{"items":[{"topic":"home/2","payload":"c","qos":1,"client_id":"inline"}],"total":3,"page":2,"page_size":2}`,
	} {
		if got := want[json.RawMessage](a, 200, "GET", "/api/v1/mqtt/"+path, ""); string(got) != body {
			t.Errorf("%s: %s\nwant %s", path, got, body)
		}
	}
}

// A tree whose paths are as long as they can be is refused rather than written.
func TestComqttTreeIsBounded(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	a := newTestAPI(t)
	if err := a.server.Publish(strings.Repeat("/", 20_000), []byte("x"), true, 0); err != nil {
		t.Fatal(err)
	}
	if text := want[string](a, 400, "GET", "/api/v1/mqtt/topics", ""); text != "too many results for one response; use the paginated endpoints under /api/v1" {
		t.Error(text)
	}
}

// comqttClientItem has the fields of a client that the tests check.
type comqttClientItem struct {
	ID              string   `json:"id"`
	Online          bool     `json:"online"`
	Username        string   `json:"username"`
	TopicFilters    []string `json:"topic_filters"`
	ProtocolVersion byte     `json:"protocol_version"`
	ConnectedAt     int64    `json:"connected_at"`
	KeepAlive       int      `json:"keepalive"`
}
