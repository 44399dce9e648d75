package crash

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// memberAPIPort is not the default port, which other tests probe on all addresses.
const memberAPIPort = ":7409"

// Members is a group of three linnet members. Kill kills one or all of them.
type Members struct {
	// Program, Env and Args are those of each Process.
	Program string
	Env     []string
	Args    []string
	// Dir contains a data directory for each node.
	Dir string
	// Seed determines the order of the faults.
	Seed uint64
	// Clustered makes the last member a three-node cluster.
	Clustered bool
	// Roaming lets clients connect to any member, but only while all are linked, because an unreachable
	// member cannot report its sessions. Without it, each client is pinned to one member, as behind a load
	// balancer, and faults also occur while clients are active.
	Roaming bool
	// Longest is the maximum duration of a fault; default 5 s.
	Longest time.Duration
	// Progress receives a line for each fault; nil discards them.
	Progress io.Writer

	random   *rand.Rand
	members  [memberCount][]*Process
	proxies  []*faultyProxy
	kinds    []memberFault // the faults to inject; nil means memberFaults
	faults   []memberFault // the rest of the current cycle
	heal     func()        // ends the current fault early; nil if there is none
	failure  error         // from injecting or ending a fault
	arriving sync.RWMutex  // read-locked for each roaming client until it has an answer
	open     bool          // clients may roam; guarded by arriving
}

const memberCount = 3

func memberName(i int) string { return string(rune('a' + i)) }

func hostOf(p *Process) string {
	host, _, _ := net.SplitHostPort(p.Address) // prepare created a valid address
	return host
}

// prepare creates the nodes and the proxies between them.
func (m *Members) prepare(ctx context.Context) error {
	m.random = rand.New(rand.NewPCG(m.Seed, 0))
	network := loopbackNetwork()
	for i := range m.members {
		machines := 1
		if m.Clustered && i == memberCount-1 {
			machines = nodeCount
		}
		var peers []string
		for j := range machines {
			host := network + strconv.Itoa(10*(i+1)+j)
			peers = append(peers, host+":7401")
			m.members[i] = append(m.members[i], &Process{
				Program: m.Program, Env: m.Env, Dir: filepath.Join(m.Dir, memberName(i)+strconv.Itoa(j)), Address: net.JoinHostPort(host, strconv.Itoa(clientPort)),
				Args: append([]string{"--allow-anonymous", "--admin", host + memberAPIPort, "--member", memberName(i) + "=" + host + ":7402"}, m.Args...),
			})
		}
		for j, p := range m.members[i] {
			if machines > 1 {
				p.Args = append(p.Args, "--cluster", peers[j], "--cluster-peers", strings.Join(peers, ","))
			}
		}
	}
	for from := range m.members {
		if err := m.plug(ctx, from); err != nil {
			return err
		}
	}
	return nil
}

// plug creates a member's proxies to all nodes of the other members.
func (m *Members) plug(ctx context.Context, from int) error {
	var others []string
	for to := range m.members {
		for _, p := range m.members[to] {
			if to == from {
				continue
			}
			w, err := newFaultyProxy(ctx, from, to, hostOf(p), hostOf(p)+":7402")
			if err != nil {
				return err
			}
			m.proxies, others = append(m.proxies, w), append(others, memberName(to)+"="+w.listener.Addr().String())
		}
	}
	for _, p := range m.members[from] {
		p.Args = append(p.Args, "--member-peers", strings.Join(others, ","))
	}
	return nil
}

func (m *Members) nodes() []*Process { return slices.Concat(m.members[:]...) }

// Start implements [Broker]. It restarts the nodes that have exited, and returns once all members are linked.
func (m *Members) Start(ctx context.Context) (func(context.Context) (net.Conn, error), error) {
	if m.random == nil {
		if err := m.prepare(ctx); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(m.failure, m.launch()); err != nil {
		return nil, err
	}
	if err := m.await(ctx, false); err != nil {
		return nil, err
	}
	m.admit(true)
	return m.dial, nil
}

func (m *Members) launch() error {
	for _, p := range m.nodes() {
		if p.cmd != nil {
			continue
		}
		if err := p.launch(); err != nil {
			return err
		}
	}
	return nil
}

// await waits until each member reports that it is linked with the others. With drained, it also waits until
// no messages are in flight between them.
func (m *Members) await(ctx context.Context, drained bool) error {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	for i := range m.members {
		for err := m.isLinked(ctx, i, drained); err != nil; {
			for _, p := range m.nodes() {
				if ended := p.hasEnded(); ended != nil {
					return ended
				}
			}
			select {
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
				return fmt.Errorf("member %s: %w\n%s", memberName(i), err, m.Log())
			}
			err = m.isLinked(ctx, i, drained)
		}
	}
	return nil
}

func (m *Members) isLinked(ctx context.Context, i int, drained bool) error {
	all, err := m.status(ctx, i)
	for _, o := range all {
		if o.State != "here" && o.State != "linked" || drained && o.Link.Waiting+o.Link.Unanswered > 0 {
			return fmt.Errorf("it says %+v", o)
		}
	}
	return err
}

// memberStatus is one member's view of a peer or of itself.
type memberStatus struct {
	Name, State string
	Intake      bool
	Link        struct {
		Filters    int
		Waiting    int `json:"waiting_messages"`
		Unanswered int `json:"unanswered_messages"`
	}
}

// status returns member i's view of all members.
func (m *Members) status(ctx context.Context, i int) ([]memberStatus, error) {
	p := m.members[i][0]
	secret, err := os.ReadFile(filepath.Join(p.Dir, "admin-secret"))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+hostOf(p)+memberAPIPort+"/api/v1/members", nil)
	if err != nil {
		return nil, err
	}
	r.SetBasicAuth("admin", strings.TrimSpace(string(secret)))
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close() //nolint:errcheck // it was only read
	var state struct{ Members []memberStatus }
	if err := json.NewDecoder(answer.Body).Decode(&state); err != nil || len(state.Members) != memberCount {
		return nil, errors.Join(fmt.Errorf("its API answers %s", answer.Status), err)
	}
	return state.Members, nil
}

// dial connects a client to its own member, or to a random one with Roaming.
func (m *Members) dial(ctx context.Context) (net.Conn, error) {
	if !m.Roaming {
		clientID, _ := ctx.Value(clientKey{}).(string)
		number, _ := strconv.Atoi(strings.TrimLeft(clientID, "cw")) // 0 for other names
		return m.dialMember(ctx, number%memberCount)
	}
	m.arriving.RLock()
	err := errDown
	if m.open {
		var conn net.Conn
		if conn, err = m.dialMember(ctx, rand.IntN(memberCount)); err == nil {
			return &arrival{conn, sync.OnceFunc(m.arriving.RUnlock)}, nil
		}
	}
	m.arriving.RUnlock()
	return nil, err
}

func (m *Members) dialMember(ctx context.Context, i int) (net.Conn, error) {
	machines := m.members[i]
	return new(net.Dialer).DialContext(ctx, "tcp", machines[rand.IntN(len(machines))].Address)
}

// arrival is the connection of a roaming client.
type arrival struct {
	net.Conn
	answered func()
}

// Read implements net.Conn.
func (a *arrival) Read(b []byte) (int, error) {
	defer a.answered()
	return a.Conn.Read(b)
}

// admit allows or stops new roaming connections. It returns once all pending CONNECTs are answered.
func (m *Members) admit(open bool) {
	m.arriving.Lock()
	defer m.arriving.Unlock()
	m.open = open
}

// atEach calls f with a dialer for each member.
func (m *Members) atEach(f func(dialer) error) (err error) {
	for i := range m.members {
		err = errors.Join(err, f(func(ctx context.Context) (net.Conn, error) { return m.dialMember(ctx, i) }))
	}
	return err
}

// Log implements [Broker].
func (m *Members) Log() string {
	var all strings.Builder
	for _, p := range m.nodes() {
		fmt.Fprintf(&all, "machine %s:\n%s\n", filepath.Base(p.Dir), p.Log())
	}
	return all.String()
}

// Run calls [Run] and then kills the members.
func (m *Members) Run(ctx context.Context, conf Config) (*Report, error) {
	conf.Trouble = m.trouble
	conf.Patience = max(conf.Patience, responseTimeout)
	r, err := Run(ctx, m, conf)
	return r, errors.Join(err, m.close(), m.failure)
}

// close kills the nodes and closes the proxies.
func (m *Members) close() (err error) {
	for _, p := range m.nodes() {
		err = errors.Join(err, p.End())
	}
	for _, w := range m.proxies {
		w.close()
	}
	return err
}
