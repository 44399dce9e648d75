package serve

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// refusingDisk has no space for one write of the second message.
type refusingDisk struct {
	kv.KV
	countdown atomic.Int64
}

func (d *refusingDisk) Apply(b *kv.Batch, durable bool) error {
	if n := int64(bytes.Count(b.AppendTo(nil), []byte(`{"n":1}`))); d.countdown.Load() > 0 && d.countdown.Add(-n) <= 0 {
		return kv.ErrNoSpace
	}
	return d.KV.Apply(b, durable)
}

// A second target is added during an outage, which lasts over a restart. The store refuses one of the moves.
func TestSeparateQueues(t *testing.T) {
	t.Parallel()
	var up atomic.Bool
	bodies := make(chan string, 100)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		if body, _ := io.ReadAll(r.Body); up.Load() {
			bodies <- string(body)
		} else {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer endpoint.Close()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, fmt.Sprintf("bridges: [{name: b, http: {url: %s, body: '${client_id} ${payload.n}'}}]\n", endpoint.URL)+
			ruleWith("to: [{bridge: b}]"))
		send := func(n int) { s.publish(s.devices[n], "plant/0", fmt.Sprintf(`{"n":%d}`, n)); s.wait(siteStep) }
		disk := &refusingDisk{KV: s.disk.KV}
		s.disk.KV = disk
		s.restart()
		s.connectAll()
		send(0)
		expectDown := func(queued int) {
			t.Helper()
			s.call("GET /bridges", "", `"connected":false`)
			s.call("GET /bridges", "", fmt.Sprintf(`"waiting":%d`, queued))
			s.call("GET /why?topic=plant/0&client_id=linnet:bridge:rule:r", "", `"verdict":"queued"`)
			s.call("GET /why?topic=plant/0", "", `"verdict":"queued"`)
		}
		expectDown(1)
		s.write("linnet.yaml", strings.Replace(s.settings, "[{bridge: b}]", "[{bridge: b}, {publish: out}]", 1))
		s.reload()
		s.wait(siteStep)
		disk.countdown.Store(2) // the first write is for the rule's own queue
		send(1)
		if disk.countdown.Load() > 0 {
			t.Fatal("the store has refused nothing")
		}
		if own, _ := s.broker.Session("linnet:bridge:rule:r"); own.Queued+own.Inflight != 0 {
			t.Errorf("the other target still waits: %+v", own)
		}
		s.restart()
		s.connectAll()
		send(2)
		s.call("GET /rules", "", `"waiting":3`)
		s.expectAlarms("rule_target")
		s.write("linnet.yaml", s.settings)
		s.reload()
		s.wait(siteStep)
		expectDown(3)
		s.call("GET /rules", "", `"queues":[{"name":"rule:r:b","bridge":"b","waiting":3,"refused":0}]`)
		up.Store(true)
		s.wait(2 * time.Minute)
		s.call("GET /why?topic=plant/0&client_id=linnet:bridge:rule:r", "", `"verdict":"delivered"`)
		s.repeat()
		s.expectAlarms("")
	})
	var got []string
	for range len(bodies) {
		got = append(got, <-bodies)
	}
	if want := []string{"d0 0", "d1 1", "d2 2"}; !slices.Equal(got, want) {
		t.Errorf("the target got %q, want %q", got, want)
	}
}
