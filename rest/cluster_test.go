package rest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// memoryCluster is a cluster without machines.
type memoryCluster struct {
	mu    sync.Mutex
	state apitypes.ClusterState
}

// newMemoryCluster has these machines, and the first one leads.
func newMemoryCluster(addresses ...string) *memoryCluster {
	m := &memoryCluster{state: apitypes.ClusterState{Clustered: true, Machine: addresses[0], Leader: addresses[0], Problems: []string{}}}
	for _, a := range addresses {
		m.state.Machines = append(m.state.Machines, apitypes.ClusterMachine{Address: a, State: "follows", Problems: []string{}})
	}
	m.state.Machines[0].State = "leads"
	return m
}

func (m *memoryCluster) State() apitypes.ClusterState {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.state
	s.Machines = slices.Clone(s.Machines)
	return s
}

func (m *memoryCluster) Add(_ context.Context, address string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.Machines = append(m.state.Machines, apitypes.ClusterMachine{Address: address, State: "joining", Problems: []string{}})
	return nil
}

// find returns the place of a machine that does not lead.
func (m *memoryCluster) find(address string) (int, error) {
	if address == m.state.Leader {
		return 0, errors.New("it leads")
	}
	i := slices.IndexFunc(m.state.Machines, func(c apitypes.ClusterMachine) bool { return c.Address == address })
	if i < 0 {
		return 0, ErrNoMachine
	}
	return i, nil
}

func (m *memoryCluster) Remove(_ context.Context, address string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	i, err := m.find(address)
	if err == nil {
		m.state.Machines = slices.Delete(m.state.Machines, i, i+1)
	}
	return err
}

func (m *memoryCluster) Transfer(_ context.Context, address string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if address == "" {
		address = m.state.Machines[1].Address
	}
	_, err := m.find(address)
	if err == nil {
		m.state.Leader = address
	}
	return address, err
}

func (m *memoryCluster) SetRevoked(_ context.Context, name string, revoked bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.Revoked = slices.DeleteFunc(slices.Clone(m.state.Revoked), func(other string) bool { return other == name })
	if revoked {
		m.state.Revoked = append(m.state.Revoked, name)
	}
	return nil
}

func (m *memoryCluster) Sheds(context.Context) bool { return m.State().Shedding }

func TestClusterRevocation(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) { o.Cluster = newMemoryCluster("a:1") })
	want[any](a, 204, "PUT", "/api/v1/cluster/revoked/a%2Fb", "")
	want[any](a, 204, "PUT", "/api/v1/cluster/revoked/c", "")
	want[any](a, 204, "DELETE", "/api/v1/cluster/revoked/c", "")
	if s := want[apitypes.ClusterState](a, 200, "GET", "/api/v1/cluster", ""); !slices.Equal(s.Revoked, []string{"a/b"}) {
		t.Errorf("revoked: %q", s.Revoked)
	}
	want[any](newTestAPI(t), 409, "PUT", "/api/v1/cluster/revoked/c", "")
}

func TestSheddingLeaderIsNotReady(t *testing.T) {
	t.Parallel()
	for shedding, wanted := range map[bool]int{false: 200, true: 503} {
		c := newMemoryCluster("a:1")
		c.state.Shedding = shedding
		if status, _ := newTestAPI(t, func(o *Options) { o.Cluster = c }).text("GET", "/readyz", ""); status != wanted {
			t.Errorf("shedding %v: status %d", shedding, status)
		}
	}
}

func TestCluster(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) { o.Cluster = newMemoryCluster("a:1", "b:1", "c:1") })
	want[any](a, 204, "POST", "/api/v1/cluster/machines", `{"address":"[::1]:7401"}`)
	want[any](a, 204, "DELETE", "/api/v1/cluster/machines/b:1", "")
	if next := want[apitypes.ClusterSuccessor](a, 200, "POST", "/api/v1/cluster/transfer", ""); next.Machine != "c:1" {
		t.Errorf("%+v leads next", next)
	}
	s := want[apitypes.ClusterState](a, 200, "GET", "/api/v1/cluster", "")
	if !s.Clustered || s.Leader != "c:1" || len(s.Machines) != 3 || s.Machines[2].Address != "[::1]:7401" {
		t.Errorf("%+v", s)
	}
	for _, request := range []struct {
		method, path string
		status       int
	}{
		{"DELETE", "/machines/b:1", 404}, {"DELETE", "/machines/c:1", 409}, {"POST", "/transfer?machine=b:1", 404}, {"POST", "/transfer?machine=c:1", 409},
	} {
		want[any](a, request.status, request.method, "/api/v1/cluster"+request.path, "")
	}
	if line := a.audit.String(); !strings.Contains(line, `"operation":"removeMachine","machine":"b:1"`) {
		t.Errorf("the audit log does not name the machine: %s", line)
	}
}

// A single broker says that it is one.
func TestNoCluster(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	if s := want[apitypes.ClusterState](a, 200, "GET", "/api/v1/cluster", ""); s.Clustered || s.Machines == nil {
		t.Errorf("%+v", s)
	}
	if status, text := a.text("POST", "/api/v1/cluster/transfer", ""); status != 409 || !strings.Contains(text, "not part of a cluster") {
		t.Errorf("%d %s", status, text)
	}
}
