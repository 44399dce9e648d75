package rest

import (
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// A program that gets no answer publishes again, so one must come however long the
// network takes for large messages, and the store for each.
func TestSlowPublishIsAnswered(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	for path, text := range map[string]string{
		"/api/v1/publish":      `{"topic":"t"}`,
		"/api/v1/publish/bulk": `{"messages":[{"topic":"t"}]}`,
	} {
		w := &deadlines{ResponseRecorder: httptest.NewRecorder()}
		r := httptest.NewRequestWithContext(t.Context(), "POST", path, strings.NewReader(text))
		r.SetBasicAuth(AdminUser, testSecret)
		r.Header.Set("Content-Type", "application/json")
		a.handler.ServeHTTP(w, r)
		if w.Code != 200 || !w.none || time.Until(w.read) < largeBodyTimeout/2 {
			t.Errorf("%s: %d %s, no limit for the answer: %t, for the request: %s", path, w.Code, w.Body, w.none, w.read)
		}
	}
}

// deadlines notes until when the request must have come, and whether the answer has a
// deadline.
type deadlines struct {
	*httptest.ResponseRecorder
	read time.Time
	none bool
}

func (d *deadlines) SetReadDeadline(at time.Time) error {
	if !at.IsZero() { // it is cleared once the request has been read
		d.read = at
	}
	return nil
}

func (d *deadlines) SetWriteDeadline(at time.Time) error {
	d.none = at.IsZero()
	return nil
}

// encoding/json would store another topic in silence.
func TestRequestsInACodePage(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	if status, text := a.text("POST", "/api/v1/publish", "{\"topic\":\"K\xfcche\",\"payload\":\"x\"}"); status != 400 || !strings.Contains(text, "not UTF-8") {
		t.Errorf("%d %s", status, text)
	}
}

// Whatever route a message takes, the API publishes nothing that clients may not
// send: on the broker's own topics, or larger than their packets.
func TestPublishObeysTheRulesForClients(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	big := strings.Repeat("x", 1<<20)
	form := header("Content-Type", "application/x-www-form-urlencoded")
	for _, tt := range []struct {
		name, topic, payload string
	}{
		{"a notice", "$SYS/broker/connection/clients/plc7", `0`},
		{"a figure", "$SYS/broker/uptime", "0"},
		{"the root", "$SYS", "0"},
		{"a shared subscription", "$share/g/t", "0"},
		{"a large message", "t", big},
	} {
		t.Run(tt.name, func(t *testing.T) {
			message := `{"topic":"` + tt.topic + `","payload":"` + tt.payload + `","retain":true}`
			if status, text := a.text("POST", "/api/v1/publish", message); status != 422 && status != 413 {
				t.Errorf("publish: %d %s", status, text)
			}
			if got := want[bulkResult](a, 200, "POST", "/api/v1/publish/bulk", `{"messages":[`+message+`]}`); got.Failed != 1 {
				t.Errorf("publish many: %+v", got)
			}
			if status, text := a.text("POST", "/api/v1/retained/import", message, header("Content-Type", ndjson)); status != 422 && status != 413 {
				t.Errorf("import: %d %s", status, text)
			}
			fields := url.Values{"topic": {tt.topic}, "payload": {tt.payload}, "retain": {"true"}}
			if status, text := a.text("POST", "/publish", fields.Encode(), form); status != 400 && status != 413 {
				t.Errorf("gmqtt's route: %d %s", status, text)
			}
			old := `{"topic_name":"` + tt.topic + `","payload":"` + tt.payload + `","retain":true}`
			if status, text := a.text("POST", "/api/v1/mqtt/message", old); status < 400 || status >= 500 {
				t.Errorf("comqtt's route: %d %s", status, text)
			}
			if err := a.server.EachRetained("$SYS/#", func(m mqtt.RetainedMessage) bool {
				t.Errorf("%q is retained", m.Topic)
				return true
			}); err != nil {
				t.Fatal(err)
			}
			if _, ok := a.server.RetainedMessage("t"); ok {
				t.Error("the large message is retained")
			}
		})
	}
}
