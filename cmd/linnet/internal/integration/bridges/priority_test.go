package bridges

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// expectSeries checks how many series each of some metrics has.
func expectSeries(t *testing.T, c prometheus.Collector, want map[string]int) {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(c)
	families, err := registry.Gather()
	got := map[string]int{}
	for _, family := range families {
		if _, ok := want[family.GetName()]; ok {
			got[family.GetName()] = len(family.GetMetric())
		}
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the series are %v, want %v: %v", got, want, err)
	}
}

func TestLifeOfAPriorityQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFileBridges(t)
		load := func(priority string) { // a lazy bridge that is paused never connects
			f.load(fmt.Sprintf("{name: b, window: 1, mqtt: {addresses: ['mqtt://127.0.0.1:1'], client_id: site, start: lazy, topics: [{filter: a, priority: %s}, {filter: '#'}]}}", priority), "")
		}
		expect := func(step string, want map[string]int, orphans int) {
			t.Helper()
			<-time.After(time.Second)
			got := map[string]int{}
			for _, b := range f.List() {
				if got[b.Name] = b.Waiting; !b.Paused {
					t.Errorf("%s: %s is not paused", step, b.Name)
				}
			}
			alarms := Refused{Server: f.server, Bridges: f.Set, Rules: f.rules, Webhooks: NewWebhooks(f.server, f.log)}.OrphanAlarms()()
			if !maps.Equal(got, want) || len(alarms) != orphans {
				t.Fatalf("%s: the queues are %v, want %v; alarms %v", step, got, want, alarms)
			}
		}
		load("normal")
		f.must(f.Pause("b"))
		load("high")
		expect("without messages", map[string]int{"b": 0, "b~high": 0}, 0)
		f.must(f.server.Publish("a", []byte("alarm"), false, 1))
		f.must(f.server.Publish("a", []byte("junk"), false, 1))
		expect("with junk", map[string]int{"b": 0, "b~high": 2}, 0)
		if got, err := f.server.PurgeQueue(t.Context(), bridge.SessionPrefix+"b~high", "a"); err != nil || got.Removed != 1 {
			t.Fatalf("the purge: %+v, %v", got, err)
		}
		expectSeries(t, f.Set, map[string]int{"linnet_bridge_connected": 1, "linnet_bridge_waiting_messages": 2})
		queued := map[string]int{"b": 0, "b~high": 1}
		expect("with priority", queued, 0)
		for _, priority := range []string{"high", "normal"} {
			f.restart()
			load(priority)
			expect("restarted with "+priority, queued, 0)
		}
		f.load("", "")
		expect("removed", nil, 1)
		if ids := f.LeftoverQueues("b"); len(ids) != 1 || ids[0] != bridge.SessionPrefix+"b~high" {
			t.Fatalf("the leftover queues are %q", ids)
		}
		f.must(f.server.DeleteSession(bridge.SessionPrefix + "b~high"))
		load("normal")
		f.must(f.Pause("b"))
		expect("added again", map[string]int{"b": 0}, 0)
		f.restart()
		load("normal")
		if _, ok := f.server.Session(bridge.SessionPrefix + "b~high"); ok {
			t.Error("the empty priority queue has survived a restart without the setting")
		}
		load("high")
		f.load("", "")
		if ids := f.LeftoverQueues("b"); len(ids) > 0 {
			t.Errorf("the empty queues %q are left", ids)
		}
	})
}
