package rest

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// memoryBridges are bridges without targets.
type memoryBridges struct {
	mu   sync.Mutex
	list []apitypes.Bridge
}

func (m *memoryBridges) List() []apitypes.Bridge {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]apitypes.Bridge{}, m.list...)
}

func (m *memoryBridges) pause(name string, paused bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.list {
		if m.list[i].Name == name {
			m.list[i].Paused = paused
			return nil
		}
	}
	return ErrNoBridge
}

func (m *memoryBridges) Pause(name string) error  { return m.pause(name, true) }
func (m *memoryBridges) Resume(name string) error { return m.pause(name, false) }

func (m *memoryBridges) Try(_ context.Context, name string) (apitypes.BridgeAttempt, error) {
	if name != "factory" {
		return apitypes.BridgeAttempt{}, ErrNoBridge
	}
	return apitypes.BridgeAttempt{Error: "connection refused: start it"}, nil
}

func TestBridges(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) {
		o.Bridges = &memoryBridges{list: []apitypes.Bridge{{Name: "factory", Target: "kafka", Dropped: map[string]int64{"queue_full": 3}}}}
	})
	state := func() apitypes.Bridge {
		list := want[bridgeList](a, 200, "GET", "/api/v1/bridges", "").Bridges
		if len(list) != 1 {
			t.Fatalf("%+v", list)
		}
		return list[0]
	}
	if b := state(); b.Name != "factory" || b.Paused || b.Dropped["queue_full"] != 3 {
		t.Errorf("%+v", b)
	}
	want[any](a, 204, "POST", "/api/v1/bridges/factory/pause", "")
	if !state().Paused {
		t.Error("it is not paused")
	}
	want[any](a, 204, "POST", "/api/v1/bridges/factory/resume", "")
	if state().Paused {
		t.Error("it is paused still")
	}
	if result := want[apitypes.BridgeAttempt](a, 200, "POST", "/api/v1/bridges/factory/try", ""); result.Connected || result.Error == "" {
		t.Errorf("%+v", result)
	}
	for _, action := range []string{"pause", "resume", "try"} {
		if status, text := a.text("POST", "/api/v1/bridges/other/"+action, ""); status != 404 || !strings.Contains(text, "no bridge with this name") {
			t.Errorf("%s of a bridge that is not there: %d %s", action, status, text)
		}
	}
	if line := a.audit.String(); !strings.Contains(line, `"operation":"pauseBridge","bridge":"factory"`) {
		t.Errorf("the audit log does not name the bridge: %s", line)
	}
}

// A server without bridges lists none.
func TestNoBridges(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	if list := want[bridgeList](a, 200, "GET", "/api/v1/bridges", "").Bridges; list == nil || len(list) != 0 {
		t.Errorf("%v", list)
	}
	want[any](a, 404, "POST", "/api/v1/bridges/factory/pause", "")
}

// What a target says may repeat a payload.
func TestBridgesQuoteToReadersOnly(t *testing.T) {
	t.Parallel()
	const said = "the answer is 500: «cannot read «21.5» there»: check url"
	a := newTestAPI(t, func(o *Options) {
		o.Bridges = &memoryBridges{list: []apitypes.Bridge{{Name: "factory", Target: "http", Dropped: map[string]int64{}, LastError: said}}}
		o.Sources = sourcesOf{{Name: "posts", Kind: "http", LastError: said}}
	})
	for scope, text := range map[apitypes.Scope]string{apitypes.ScopeInspect: "the answer is 500: «...»: check url", apitypes.ScopeRead: said} {
		if got := want[bridgeList](a, 200, "GET", "/api/v1/bridges", "", as(a.token(scope))).Bridges[0].LastError; got != text {
			t.Errorf("with the scope %s: %q", scope, got)
		}
		if got := want[sourceList](a, 200, "GET", "/api/v1/sources", "", as(a.token(scope))).Sources[0].LastError; got != text {
			t.Errorf("a source, with the scope %s: %q", scope, got)
		}
	}
}

type sourcesOf []apitypes.Source

func (s sourcesOf) List() []apitypes.Source { return s }
