package mqtt_test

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
	"github.com/linnetmq/linnet/test/faketime"
)

// mesh is several members in fake time, each with a disk, and a wire between each two:
//
//	m := newMesh(t, "a", "b")
//	sub := m.durable("b", "sub")
//	m.wire("a", "b").cut()
//	m.crash("a")
type mesh struct {
	t       *testing.T
	names   []string
	options func(name string, o *mqtt.Options) // may be nil
	disks   map[string]*disk                   // without one a member has no store
	wires   map[[2]string]*wire
	running sync.WaitGroup
	done    chan struct{}

	mu      sync.Mutex
	servers map[string]*mqtttest.Server // of those that run
	conns   map[string][]net.Conn       // what a crash closes
}

// inMesh runs f in fake time.
func inMesh(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, f)
}

func newMesh(t *testing.T, names ...string) *mesh {
	t.Helper()
	return newMeshWith(t, nil, names...)
}

// newMeshWith returns when all members are in sync.
func newMeshWith(t *testing.T, options func(name string, o *mqtt.Options), names ...string) *mesh {
	t.Helper()
	m := planMesh(t, options, names...)
	for _, name := range names {
		m.start(name)
	}
	advance(time.Second)
	return m
}

// planMesh starts no member.
func planMesh(t *testing.T, options func(name string, o *mqtt.Options), names ...string) *mesh {
	m := &mesh{
		t: t, names: names, options: options, disks: make(map[string]*disk), wires: make(map[[2]string]*wire),
		done: make(chan struct{}), servers: make(map[string]*mqtttest.Server), conns: make(map[string][]net.Conn),
	}
	t.Cleanup(func() { // after the servers have closed
		close(m.done)
		m.running.Wait()
	})
	for i, name := range names {
		m.disks[name] = newDisk()
		for _, earlier := range names[:i] {
			w := &wire{mesh: m}
			m.wires[[2]string{earlier, name}] = w
			m.running.Go(func() { w.dial(name, earlier) })
		}
	}
	return m
}

func (m *mesh) start(name string, hooks ...any) *mqtttest.Server {
	m.t.Helper()
	o := quiet()
	o.Members = &mqtt.MembersOptions{
		Name: name, Others: slices.DeleteFunc(slices.Clone(m.names), func(other string) bool { return other == name }), HandOn: m.handOn,
	}
	if m.options != nil {
		m.options(name, o)
	}
	if d := m.disks[name]; d != nil {
		o.Store = d.store(m.t)
	} else {
		o.MemoryBudget = inMemory
	}
	s := mqtttest.NewServerWith(m.t, o, hooks...)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.servers[name] = s
	return s
}

// at returns a member, nil if it does not run.
func (m *mesh) at(name string) *mqtttest.Server {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.servers[name]
}

// kill ends a member, which writes and sends nothing from this moment on.
func (m *mesh) kill(name string) {
	m.mu.Lock()
	s, conns := m.servers[name], m.conns[name]
	delete(m.servers, name)
	delete(m.conns, name)
	m.mu.Unlock()
	synctest.Wait()
	if d := m.disks[name]; d != nil {
		d.mu.Lock()
		d.servers++
		d.mu.Unlock()
	}
	for _, conn := range conns {
		conn.Close()
	}
	s.Close()
}

func (m *mesh) crash(name string) {
	m.kill(name)
	m.start(name)
}

// pipe returns a connection of which a member has the second end, and that member; nil if it does not run.
func (m *mesh) pipe(name string) (outer, inner net.Conn, s *mqtttest.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	outer, inner = net.Pipe()
	m.conns[name] = append(m.conns[name], inner)
	return outer, inner, m.servers[name]
}

// open returns a client's connection to a member, nil if that does not run.
func (m *mesh) open(name string) net.Conn {
	outer, inner, s := m.pipe(name)
	if s == nil {
		return nil
	}
	m.running.Go(func() { s.EstablishConnection("memory", inner) })
	return outer
}

func (m *mesh) handOn(member string, c *mqtt.Client, read []byte) error {
	to := m.open(member)
	if to == nil {
		return errors.New("it does not run")
	}
	m.running.Go(func() {
		io.Copy(to, io.MultiReader(bytes.NewReader(read), c.Conn()))
		to.Close()
	})
	io.Copy(c.Conn(), to)
	return nil
}

func (m *mesh) clean(member, clientID string) *mqtttest.Client {
	m.t.Helper()
	return mqtttest.Dial(m.t, m.at(member), mqtttest.Connect(clientID))
}

func (m *mesh) durable(member, clientID string) *mqtttest.Client {
	m.t.Helper()
	return mqtttest.Dial(m.t, m.at(member), durable(clientID))
}

// status returns what one member knows of another, when all is quiet.
func (m *mesh) status(member, other string) mqtt.MemberStatus {
	m.t.Helper()
	synctest.Wait()
	all := m.at(member).Members().Status()
	return all[slices.IndexFunc(all, func(st mqtt.MemberStatus) bool { return st.Name == other })]
}

// expectAccounted checks that nothing is left for any member, and that the figures know what became of it.
func (m *mesh) expectAccounted() {
	m.t.Helper()
	advance(2 * time.Second)
	synctest.Wait()
	for _, name := range m.names {
		if n := m.at(name).Stats().Deliveries.Unaccounted(); n != 0 {
			m.t.Errorf("%s: %d deliveries are not accounted for", name, n)
		}
		for _, st := range m.at(name).Members().Status() {
			if st.Waiting+st.Unanswered != 0 || !st.Linked {
				m.t.Errorf("%s: %+v", name, st)
			}
		}
	}
}

// wire is the network between two members.
type wire struct {
	mesh *mesh

	mu     sync.Mutex
	delay  time.Duration
	isCut  bool
	silent bool // what is sent vanishes
	lossy  bool // something has vanished on this connection, so nothing more arrives
	ends   []net.Conn
	links  int // connections so far
}

func (m *mesh) wire(earlier, later string) *wire { return m.wires[[2]string{earlier, later}] }

func (w *wire) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// slow delays everything in both directions.
func (w *wire) slow(d time.Duration) { w.set(func() { w.delay = d }) }

// silence lets everything vanish, and nobody is told.
func (w *wire) silence() { w.set(func() { w.silent = true }) }

// cut closes the connection; what is on its way is lost.
func (w *wire) cut() {
	w.set(func() {
		w.isCut = true
		for _, end := range w.ends {
			end.Close()
		}
	})
}

func (w *wire) mend() { w.set(func() { w.isCut, w.silent = false, false }) }

func (w *wire) connections() (n int) {
	w.set(func() { n = w.links })
	return n
}

// dial does what a program does.
func (w *wire) dial(from, to string) {
	m := w.mesh
	for {
		select {
		case <-m.done:
			return
		case <-time.After(200 * time.Millisecond):
		}
		near, dialed, dialer := m.pipe(from)
		far, accepted, acceptor := m.pipe(to)
		open := false
		w.set(func() {
			if open = !w.isCut && dialer != nil && acceptor != nil; open {
				w.ends, w.lossy = []net.Conn{near, far}, false
				w.links++
			}
		})
		if open {
			m.running.Go(func() { w.carry(near, far) })
			m.running.Go(func() { w.carry(far, near) })
			m.running.Go(func() { acceptor.Members().ServeAccepted(accepted, nil) })
			dialer.Members().ServeDialed(to, dialed)
		}
	}
}

func (w *wire) carry(from, to net.Conn) {
	type part struct {
		due time.Time
		b   []byte
	}
	parts := make(chan part, 1<<12)
	w.mesh.running.Go(func() {
		defer close(parts)
		buf := make([]byte, 64<<10)
		for {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			p := part{b: bytes.Clone(buf[:n])}
			w.set(func() { p.due = time.Now().Add(w.delay) })
			parts <- p
		}
	})
	lost := false
	for p := range parts {
		faketime.Wait(time.Until(p.due))
		w.set(func() { w.lossy = w.lossy || w.silent; lost = lost || w.lossy })
		if !lost {
			to.Write(p.b)
		}
	}
	if !lost {
		to.Close()
	}
}
