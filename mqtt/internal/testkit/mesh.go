package testkit

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// Mesh is several members in fake time, each with a disk, and a wire between each two:
//
//	m := testkit.NewMesh(t, "a", "b")
//	sub := m.Durable("b", "sub")
//	m.Wire("a", "b").Cut()
//	m.Crash("a")
type Mesh struct {
	T       *testing.T
	Names   []string
	options func(name string, o *mqtt.Options) // may be nil
	Disks   map[string]*Disk                   // without one a member has no store
	Wires   map[[2]string]*Wire
	Running sync.WaitGroup
	done    chan struct{}

	mu      sync.Mutex
	servers map[string]*mqtttest.Server // of those that run
	conns   map[string][]net.Conn       // what a crash closes
}

// InMesh runs f in fake time.
func InMesh(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, f)
}

func NewMesh(t *testing.T, names ...string) *Mesh {
	t.Helper()
	return NewMeshWith(t, nil, names...)
}

// NewMeshWith returns when all members are in sync.
func NewMeshWith(t *testing.T, options func(name string, o *mqtt.Options), names ...string) *Mesh {
	t.Helper()
	m := PlanMesh(t, options, names...)
	for _, name := range names {
		m.Start(name)
	}
	Advance(time.Second)
	return m
}

// PlanMesh starts no member.
func PlanMesh(t *testing.T, options func(name string, o *mqtt.Options), names ...string) *Mesh {
	m := &Mesh{
		T: t, Names: names, options: options, Disks: make(map[string]*Disk), Wires: make(map[[2]string]*Wire),
		done: make(chan struct{}), servers: make(map[string]*mqtttest.Server), conns: make(map[string][]net.Conn),
	}
	t.Cleanup(func() { // after the servers have closed
		close(m.done)
		m.Running.Wait()
	})
	for i, name := range names {
		m.Disks[name] = NewDisk()
		for _, earlier := range names[:i] {
			w := &Wire{mesh: m}
			m.Wires[[2]string{earlier, name}] = w
			m.Running.Go(func() { w.dial(name, earlier) })
		}
	}
	return m
}

func (m *Mesh) Start(name string, hooks ...any) *mqtttest.Server {
	m.T.Helper()
	o := QuietOptions()
	o.Members = &mqtt.MembersOptions{
		Name: name, Others: slices.DeleteFunc(slices.Clone(m.Names), func(other string) bool { return other == name }), HandOn: m.handOn,
	}
	if m.options != nil {
		m.options(name, o)
	}
	if d := m.Disks[name]; d != nil {
		o.Store = d.Store(m.T)
	} else {
		o.MemoryBudget = InMemory
	}
	s := mqtttest.NewServerWith(m.T, o, hooks...)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.servers[name] = s
	return s
}

// At returns a member, nil if it does not run.
func (m *Mesh) At(name string) *mqtttest.Server {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.servers[name]
}

// Kill ends a member, which writes and sends nothing from this moment on.
func (m *Mesh) Kill(name string) {
	m.mu.Lock()
	s, conns := m.servers[name], m.conns[name]
	delete(m.servers, name)
	delete(m.conns, name)
	m.mu.Unlock()
	synctest.Wait()
	if d := m.Disks[name]; d != nil {
		d.Mu.Lock()
		d.Servers++
		d.Mu.Unlock()
	}
	for _, conn := range conns {
		conn.Close()
	}
	s.Close()
}

func (m *Mesh) Crash(name string) {
	m.Kill(name)
	m.Start(name)
}

// Pipe returns a connection of which a member has the second end, and that member; nil if it does not run.
func (m *Mesh) Pipe(name string) (outer, inner net.Conn, s *mqtttest.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	outer, inner = net.Pipe()
	m.conns[name] = append(m.conns[name], inner)
	return outer, inner, m.servers[name]
}

// Open returns a client's connection to a member, nil if that does not run.
func (m *Mesh) Open(name string) net.Conn {
	outer, inner, s := m.Pipe(name)
	if s == nil {
		return nil
	}
	m.Running.Go(func() { s.EstablishConnection("memory", inner) })
	return outer
}

func (m *Mesh) handOn(member string, c *mqtt.Client, read []byte) error {
	to := m.Open(member)
	if to == nil {
		return errors.New("it does not run")
	}
	m.Running.Go(func() {
		io.Copy(to, io.MultiReader(bytes.NewReader(read), c.Conn()))
		to.Close()
	})
	io.Copy(c.Conn(), to)
	return nil
}

func (m *Mesh) Clean(member, clientID string) *mqtttest.Client {
	m.T.Helper()
	return mqtttest.Dial(m.T, m.At(member), mqtttest.Connect(clientID))
}

func (m *Mesh) Durable(member, clientID string) *mqtttest.Client {
	m.T.Helper()
	return mqtttest.Dial(m.T, m.At(member), Durable(clientID))
}

// Status returns what one member knows of another, when all is quiet.
func (m *Mesh) Status(member, other string) mqtt.MemberStatus {
	m.T.Helper()
	synctest.Wait()
	all := m.At(member).Members().Status()
	return all[slices.IndexFunc(all, func(st mqtt.MemberStatus) bool { return st.Name == other })]
}

// ExpectAccounted checks that nothing is left for any member, and that the figures know what became of it.
func (m *Mesh) ExpectAccounted() {
	m.T.Helper()
	Advance(2 * time.Second)
	synctest.Wait()
	for _, name := range m.Names {
		if n := m.At(name).Stats().Deliveries.Unaccounted(); n != 0 {
			m.T.Errorf("%s: %d deliveries are not accounted for", name, n)
		}
		for _, st := range m.At(name).Members().Status() {
			if st.Waiting+st.Unanswered != 0 || !st.Linked {
				m.T.Errorf("%s: %+v", name, st)
			}
		}
	}
}

func (m *Mesh) Wire(earlier, later string) *Wire { return m.Wires[[2]string{earlier, later}] }
