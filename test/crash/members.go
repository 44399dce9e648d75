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

// Members is the program linnet as three members. A kill ends one of them, or all.
type Members struct {
	// Program, Env and Args are those of each Process.
	Program string
	Env     []string
	Args    []string
	// Dir has a directory for each machine.
	Dir string
	// Seed decides which fault comes when.
	Seed uint64
	// Clustered makes the last member a cluster of three machines.
	Clustered bool
	// Roaming lets clients connect to any member, but only while all are linked: a member that is
	// away cannot say which sessions it has. Else each client has its member, as behind a load balancer,
	// and faults also come while clients work.
	Roaming bool
	// Longest is how long such a fault lasts at most; 5 s.
	Longest time.Duration
	// Progress receives a line for each fault; nil discards them.
	Progress io.Writer

	random   *rand.Rand
	members  [memberCount][]*Process
	wires    []*wire
	kinds    []memberFault // of faults; nil: memberFaults
	faults   []memberFault // still to come, before all come again
	mend     func()        // ends the fault that came while clients work; nil: there is none
	failure  error         // of a fault, or of mending it
	arriving sync.RWMutex  // read-locked for each roaming client until it has an answer
	open     bool          // clients may roam; guarded by arriving
}

const memberCount = 3

func memberName(i int) string { return string(rune('a' + i)) }

func hostOf(p *Process) string {
	host, _, _ := net.SplitHostPort(p.Address) // prepare has made it
	return host
}

// prepare makes the machines, and the wires between them.
func (m *Members) prepare(ctx context.Context) error {
	m.random = rand.New(rand.NewPCG(m.Seed, 0))
	network := fmt.Sprintf("127.%d.%d.", os.Getpid()%250+1, rand.IntN(250))
	for i := range m.members {
		machines := 1
		if m.Clustered && i == memberCount-1 {
			machines = machineCount
		}
		var peers []string
		for j := range machines {
			host := network + strconv.Itoa(10*(i+1)+j)
			peers = append(peers, host+":7401")
			m.members[i] = append(m.members[i], &Process{
				Program: m.Program, Env: m.Env, Dir: filepath.Join(m.Dir, memberName(i)+strconv.Itoa(j)), Address: host + ":1883",
				Args: append([]string{"--allow-anonymous", "--admin", host + ":8081", "--member", memberName(i) + "=" + host + ":7402"}, m.Args...),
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

// plug gives a member its wires to all machines of the others.
func (m *Members) plug(ctx context.Context, from int) error {
	var others []string
	for to := range m.members {
		for _, p := range m.members[to] {
			if to == from {
				continue
			}
			w, err := newWire(ctx, from, to, hostOf(p), hostOf(p)+":7402")
			if err != nil {
				return err
			}
			m.wires, others = append(m.wires, w), append(others, memberName(to)+"="+w.listener.Addr().String())
		}
	}
	for _, p := range m.members[from] {
		p.Args = append(p.Args, "--member-peers", strings.Join(others, ","))
	}
	return nil
}

func (m *Members) machines() []*Process { return slices.Concat(m.members[:]...) }

// Start implements [Broker]: it starts the machines that have ended, and returns when all members are linked.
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
	for _, p := range m.machines() {
		if p.cmd != nil {
			continue
		}
		if err := p.launch(); err != nil {
			return err
		}
	}
	return nil
}

// await returns when each member says that it is linked with the others; with drained, also that no
// message is under way to them.
func (m *Members) await(ctx context.Context, drained bool) error {
	ctx, cancel := context.WithTimeout(ctx, servicePatience)
	defer cancel()
	for i := range m.members {
		for err := m.isLinked(ctx, i, drained); err != nil; {
			for _, p := range m.machines() {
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

// memberStatus is what one member says of another, or of itself.
type memberStatus struct {
	Name, State string
	Intake      bool
	Link        struct {
		Filters    int
		Waiting    int `json:"waiting_messages"`
		Unanswered int `json:"unanswered_messages"`
	}
}

// status asks a member about all members.
func (m *Members) status(ctx context.Context, i int) ([]memberStatus, error) {
	p := m.members[i][0]
	secret, err := os.ReadFile(filepath.Join(p.Dir, "admin-secret"))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, attempt)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+hostOf(p)+":8081/api/v1/members", nil)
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

// dial connects a client to its member, or to any.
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

// admit says whether clients may roam. It returns when those that are connecting have their answer.
func (m *Members) admit(open bool) {
	m.arriving.Lock()
	defer m.arriving.Unlock()
	m.open = open
}

// atEach calls f with a way to each member.
func (m *Members) atEach(f func(dialer) error) (err error) {
	for i := range m.members {
		err = errors.Join(err, f(func(ctx context.Context) (net.Conn, error) { return m.dialMember(ctx, i) }))
	}
	return err
}

// Log implements [Broker].
func (m *Members) Log() string {
	var all strings.Builder
	for _, p := range m.machines() {
		fmt.Fprintf(&all, "machine %s:\n%s\n", filepath.Base(p.Dir), p.Log())
	}
	return all.String()
}

// Run is [Run] for Members, and ends their machines.
func (m *Members) Run(ctx context.Context, conf Config) (*Report, error) {
	conf.Trouble = m.trouble
	conf.Patience = max(conf.Patience, patience)
	r, err := Run(ctx, m, conf)
	return r, errors.Join(err, m.close(), m.failure)
}

// close ends the machines and the wires.
func (m *Members) close() (err error) {
	for _, p := range m.machines() {
		err = errors.Join(err, p.End())
	}
	for _, w := range m.wires {
		w.close()
	}
	return err
}
