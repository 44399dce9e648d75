package rest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// slowPublish takes a second for each message, as a slow disk. It refuses some, and panics at others.
type slowPublish struct{}

func (slowPublish) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	<-time.After(time.Second)
	switch string(pk.Payload) {
	case "refuse":
		return nil, packets.ErrQuotaExceeded
	case "panic":
		panic("a fault of a hook")
	}
	return pk, nil
}

// Messages of an import wait for the disk together, but for those on one topic.
func TestImportToASlowDisk(t *testing.T) {
	t.Parallel()
	line := func(topic, payload any) string {
		return fmt.Sprintf(`{"topic":"%v","payload":"%v"}`+"\n", topic, payload)
	}
	many, same := "", ""
	for i := range 4 * importsAtOnce {
		many += line(i, i)
	}
	for i := range 5 {
		same += line("same", i)
	}
	for _, tt := range []struct {
		name, body string
		took       time.Duration
		status     int
		says, last string // last: what "same" has in the end
	}{
		{"many topics", many, 4 * time.Second, 200, fmt.Sprint(4 * importsAtOnce), ""},
		{"one topic", same, 5 * time.Second, 200, "5", "4"},
		{"a refused message", line("a", "1") + line("b", "refuse") + line("c", "refuse") + line("d", "1"), time.Second, 422, "line 2: ", ""},
		{"a hook that panics", line("a", "1") + line("b", "panic"), time.Second, 500, "line 2: internal server error; see the server's log; messages stored before the error: 1", ""},
		{"none behind it on its topic", line("same", "1") + line("same", "refuse") + line("same", "3"), 2 * time.Second, 422, "messages stored before the error: 1", "1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}, slowPublish{})
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/api/v1/retained/import", strings.NewReader(tt.body))
			r.SetBasicAuth("admin", "admin")
			r.Header.Set("Content-Type", ndjson)
			w, began := httptest.NewRecorder(), time.Now()
			newGmqtt(t, s).ServeHTTP(w, r)
			if took := time.Since(began); took != tt.took || w.Code != tt.status || !strings.Contains(w.Body.String(), tt.says) {
				t.Errorf("%s: %v, %d %s", tt.name, took, w.Code, w.Body)
			}
			last := ""
			if m, ok := s.RetainedMessage("same"); ok {
				last = string(m.Payload)
			}
			if last != tt.last {
				t.Errorf("%s: %q is retained, want %q", tt.name, last, tt.last)
			}
		})
	}
}
