package cluster

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// An edge node stores nothing and is unknown to Raft. It keeps a connection to every data node, on which it sends an
// EdgeStatus every edgeInterval, and gets a view in return and whenever the leader changes. Both are lines of JSON. So
// an edge node learns of an election as soon as the data nodes do, and each data node knows all edge nodes. This file
// has the data node's side, and edge.go the other.

const (
	edgeInterval = time.Second
	edgeTimeout  = 4 * time.Second
)

// Load is how busy a node is.
type Load struct {
	Clients int     `json:"clients"`          // connections that it has accepted
	CPU     float64 `json:"cpu,omitempty"`    // cores in use, as a recent average
	Cores   int     `json:"cores,omitempty"`  // cores that it may use; 0 if it does not report its load
	Memory  uint64  `json:"memory,omitempty"` // bytes that it holds from the operating system

	FileLimit uint64 `json:"file_limit,omitempty"` // how many files it may open; 0 if unknown
}

// EdgeStatus is the status of an edge node.
type EdgeStatus struct {
	Name     string    `json:"name"`
	Release  string    `json:"release,omitempty"`
	Load     Load      `json:"load"`
	Draining bool      `json:"draining,omitempty"` // it is shutting down
	Problem  string    `json:"problem,omitempty"`  // why it cannot serve some or all of its clients
	Expires  time.Time `json:"expires,omitzero"`   // when its cluster certificate expires

	ListenersExpire time.Time         `json:"clients_expire,omitzero"` // the earliest expiry of its certificates for clients
	Listeners       map[string]string `json:"listeners,omitempty"`     // see Node.SetListeners

	Connections []string `json:"connections,omitempty"` // why its next connections would fail
	Files       []string `json:"files,omitempty"`       // how its access files differ from the leader's

	Sent time.Duration `json:"sent,omitempty"` // the age of the connection, which the next view returns as Answers

	// Set by the data node.
	Mismatches  []string  `json:"-"` // how its listeners differ from the data node's
	Remote      string    `json:"-"` // the address that it connects from
	Certificate string    `json:"-"` // the name in its certificate, by which it is revoked; "" without TLS
	Joined      time.Time `json:"-"`
	Heard       time.Time `json:"-"`
}

// view is what a data node tells an edge node.
type view struct {
	Refused    string   `json:"refused,omitempty"` // why the edge node may not join; nothing else is set
	Machine    string   `json:"machine,omitempty"`
	Machines   []string `json:"machines,omitempty"`
	Leader     string   `json:"leader,omitempty"`
	Generation uint64   `json:"generation,omitempty"`
	Term       uint64   `json:"term,omitempty"`
	Leased     bool     `json:"leased,omitempty"` // this node leads, and holds the lease

	Answers time.Duration `json:"answers,omitempty"` // see EdgeStatus.Sent

	// As in report.
	Cluster     string `json:"cluster,omitempty"`
	Credentials string `json:"credentials,omitempty"`
}

// edgeTable holds the edge nodes that are connected to a data node.
type edgeTable struct {
	mu   sync.Mutex
	all  map[net.Conn]EdgeStatus
	lost []EdgeStatus // see edges_lost.go
}

func (t *edgeTable) put(conn net.Conn, s EdgeStatus) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.all == nil {
		t.all = map[net.Conn]EdgeStatus{}
	}
	t.all[conn] = s
	t.forgetLostLocked(s.Name)
}

func (t *edgeTable) remove(conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.all, conn)
}

// list returns the edge nodes by name.
func (t *edgeTable) list() (all []EdgeStatus) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.all {
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b EdgeStatus) int { return cmp.Or(cmp.Compare(a.Name, b.Name), a.Joined.Compare(b.Joined)) })
	return all
}

// serveEdges answers edge nodes until the port is closed.
func (n *Node) serveEdges() {
	for {
		conn, err := n.port.queues[kindJoin].Accept()
		if err != nil {
			return
		}
		n.wg.Go(func() { n.serveEdge(conn) })
	}
}

// serveEdge sends views to an edge node until its connection ends.
func (n *Node) serveEdge(conn net.Conn) {
	asked, ended := make(chan time.Duration, 1), make(chan struct{})
	n.wg.Go(func() {
		defer close(ended)
		n.readEdge(conn, asked)
	})
	defer conn.Close()
	for answers := time.Duration(0); ; {
		v, changed := n.view()
		v.Answers, answers = answers, 0
		if conn.SetWriteDeadline(time.Now().Add(edgeTimeout)) != nil || json.NewEncoder(conn).Encode(v) != nil {
			return
		}
		select {
		case answers = <-asked:
		case <-changed:
		case <-ended:
			return
		}
	}
}

// readEdge records the reports of an edge node. A connection without any only asks for the list of data nodes.
func (n *Node) readEdge(conn net.Conn, asked chan<- time.Duration) {
	defer n.edges.remove(conn)
	lines := bufio.NewReaderSize(conn, maxReportSize)
	var last EdgeStatus
	for {
		s := EdgeStatus{Remote: conn.RemoteAddr().String(), Certificate: edgeCertificateOf(conn), Joined: last.Joined}
		err := readLine(conn, lines, &s)
		if err != nil && last.Draining {
			n.opts.Logger.Info("edge node left", "node", last.Name)
		} else if err != nil && !last.Joined.IsZero() && n.port.ctx.Err() == nil {
			n.opts.Logger.Warn("edge node disconnected", "node", last.Name, "err", err)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				n.edges.recordLost(last)
			}
		}
		if err != nil {
			return
		}
		if refusal := checkRelease(s.Name, s.Release); refusal != nil {
			n.port.logRefusal(conn, refusal)
			_ = json.NewEncoder(conn).Encode(view{Refused: refusal.Error()}) // the edge node may have gone
			return
		}
		if s.Heard = time.Now(); s.Joined.IsZero() {
			s.Joined = s.Heard
			n.opts.Logger.Info("edge node joined", "node", s.Name, "remote", s.Remote)
		}
		if own := n.listeners.Load(); own != nil && s.Release == n.opts.Release {
			s.Mismatches = listenerMismatches(*own, s.Listeners)
		}
		if len(s.Mismatches) > 0 && !slices.Equal(s.Mismatches, last.Mismatches) {
			n.opts.Logger.Warn("an edge node's listeners differ from this node's", "node", s.Name, "differences", s.Mismatches)
		}
		n.edges.put(conn, s)
		last = s
		select {
		case asked <- s.Sent:
		default:
		}
	}
}

// readLine reads a line of JSON within edgeTimeout.
func readLine(conn net.Conn, lines *bufio.Reader, v any) error {
	if err := conn.SetReadDeadline(time.Now().Add(edgeTimeout)); err != nil {
		return err
	}
	line, err := lines.ReadSlice('\n')
	if err != nil {
		return err
	}
	return json.Unmarshal(line, v)
}

// view returns what this node knows, and a channel that is closed when the leader may have changed.
func (n *Node) view() (view, <-chan struct{}) {
	term := n.raft.CurrentTerm() // first, so that an earlier leader is never reported with a later term
	leader, changed := n.Leader()
	n.mu.Lock()
	if n.claim.node == leader {
		term = max(term, n.claim.term)
	}
	n.mu.Unlock()
	v := view{Machine: n.opts.Address, Machines: []string{n.opts.Address}, Leader: leader, Generation: n.generation.Load().number, Term: term}
	v.Leased = leader == n.opts.Address && n.SeesLease()
	v.Cluster, v.Credentials = n.ClusterID(), n.opts.TLS.Current().Digest
	for _, o := range n.allPeers() {
		v.Machines = append(v.Machines, o.address)
	}
	return v, changed
}
