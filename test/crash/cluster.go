package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// Cluster is a linnet cluster of three or five data nodes and, optionally, two edge nodes. Clients connect to the nodes in
// turn, as behind a round-robin load balancer. Its Kill injects one of several faults.
type Cluster struct {
	// Program, Env and Args are those of each Process.
	Program string
	Env     []string
	Args    []string
	// Dir contains a data directory for each node.
	Dir string
	// Seed determines the order of the faults.
	Seed uint64
	// Network connects the nodes and can partition them. If it is nil, they share the loopback interface.
	Network *Network
	// Edges adds the edge nodes.
	Edges bool
	// Size is the number of data nodes: 3, which is the default, or 5.
	Size int
	// Mistakes adds operating mistakes to the faults, and a bridge in each direction. The run ends by comparing all
	// replicas. It needs a Network and HAProxy.
	Mistakes bool
	// Only, if not empty, limits the faults to those whose names contain one of these strings.
	Only []string
	// Progress receives the name of each fault, and the results of the final checks. It may be nil.
	Progress io.Writer

	// For Mistakes.
	authority         *testcert.Certificate
	remote            *node
	inbound, outbound *bridged
	repair            func() error // ends the current mistake; nil if there is none
	diverged          atomic.Bool  // a node has logged that replicas differ

	history atomic.Pointer[history] // gets the elections; nil without Run
	batched atomic.Int32            // counts batchingMessage

	random  *rand.Rand
	faults  []fault       // the rest of the current cycle
	nodes   []*node       // the data nodes come first
	turn    atomic.Uint32 // counts the connections, for round-robin
	leader  atomic.Int32  // index of the most recent leader
	heal    func() error  // ends the current transient fault early; nil if there is none
	fault   string        // name of the last fault
	began   time.Time
	outages []Outage
	release []func() // called by End
}

// Outage is the time after a fault during which reconnecting clients were not served.
type Outage struct {
	Fault string
	Took  time.Duration
}

// String formats the outage as one line.
func (o Outage) String() string {
	return fmt.Sprintf("%s: served again after %s", o.Fault, o.Took.Round(time.Millisecond))
}

// node is one process of a Cluster.
type node struct {
	*Process

	healthy atomic.Bool // clients may connect to it
	blank   atomic.Bool // it lost its disk and has not caught up yet
	held    bool        // it stays down until its mistake is repaired
}

// launch starts the node.
func (m *node) launch() error {
	err := m.Process.launch()
	m.healthy.Store(err == nil)
	return err
}

// The default numbers of data nodes and edge nodes.
const (
	nodeCount = 3
	edgeCount = 2
	maxHosts  = 5 + edgeCount
)

func (c *Cluster) size() int { return cmp.Or(c.Size, nodeCount) }

func (c *Cluster) progress(words ...any) {
	if c.Progress != nil {
		_, _ = fmt.Fprintln(c.Progress, words...)
	}
}

// clientPort is the MQTT port of nodes that have their own address. It is not 1883, on which another broker may
// be listening at all addresses.
const clientPort = 7403

// batchingMessage is what a broker logs when it first counts a batched write. Unlike the metric, it survives a kill.
const batchingMessage = "batching the writes of quiet clients"

// edgeName is the name in the certificate of the edge nodes.
const edgeName = "edge"

// prepare creates the nodes.
func (c *Cluster) prepare(ctx context.Context) error {
	c.random = rand.New(rand.NewPCG(c.Seed, 0))
	if c.drawFaults(); len(c.faults) == 0 || c.size() != 3 && c.size() != 5 {
		return errors.New("a cluster needs three or five data nodes, and at least one kind of fault")
	}
	c.Env = append(slices.Clip(c.Env), "LINNET_SESSIONS_WILL_RESTART_DELAY="+willDelay.String())
	if runtime.GOOS == "windows" { // there, a follower does not start if the default address is in use
		c.Env = append(c.Env, "LINNET_ADMIN_ADDRESS=127.0.0.1:0")
	}
	hosts := loopbackHosts()
	if c.Network != nil {
		hosts = c.Network.hosts()
	}
	if hosts = hosts[:c.size()+edgeCount]; !c.Edges {
		hosts = hosts[:c.size()]
	}
	peers, err := c.addresses(hosts[:c.size()], 7401)
	if err != nil {
		return err
	}
	listeners, err := c.addresses(hosts, clientPort)
	if err != nil {
		return err
	}
	for i, h := range hosts {
		var role []string
		name := h
		if i < c.size() {
			role = []string{"--cluster", peers[i], "--cluster-peers", strings.Join(peers, ",")}
		} else { // it must find the other data nodes by itself
			role, name = []string{"--cluster-join", peers[i%c.size()] + "," + peers[c.size()-1]}, edgeName
		}
		m := &node{Process: &Process{
			Program: c.Program, Env: c.Env, Dir: filepath.Join(c.Dir, fmt.Sprint("machine", i)), Address: listeners[i],
			Args: slices.Concat([]string{"--allow-anonymous"}, role, c.Args),
		}}
		m.onLog = func(message string) {
			switch message {
			case "this node is the cluster leader":
				c.leader.Store(int32(i))
				if h := c.history.Load(); h != nil {
					h.addUncounted(Event{Kind: LeaderElected})
				}
			case batchingMessage:
				c.batched.Add(1)
			case "replicas differ; see linnet cluster status":
				c.diverged.Store(true)
			case "this node has caught up with the cluster":
				m.blank.Store(false)
			}
		}
		c.nodes = append(c.nodes, m)
		if c.Network != nil {
			m.Through, m.Env = c.Network.through(i), slices.Concat(c.Env, c.certificate(name))
			if c.Edges && i < c.size() {
				m.Env = append(m.Env, "LINNET_CLUSTER_ALLOW_JOIN=true")
			}
		}
	}
	if c.Mistakes {
		return c.prepareSite(ctx)
	}
	if c.Network == nil {
		return nil
	}
	args := []string{"certs", "--dir", c.certificates(), "--machine", strings.Join(hosts[:c.size()], ",")}
	if c.Edges {
		args = append(args, "--edge", edgeName)
	}
	out, err := (&Process{Program: c.Program, Env: c.Env}).command(args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("make the machines' certificates: %w\n%s", err, out)
	}
	return nil
}

// addresses returns an address with the given port for each host. On systems without loopback aliases, it
// returns 127.0.0.1 with distinct ports instead, which stay reserved until End.
func (c *Cluster) addresses(hosts []string, port int) ([]string, error) {
	var all []string
	for _, host := range hosts {
		if !need.HasLoopbackAliases {
			reserved, release, err := testport.Reserve()
			if err != nil {
				return nil, err
			}
			c.release = append(c.release, release)
			host, port = "127.0.0.1", reserved
		}
		all = append(all, net.JoinHostPort(host, strconv.Itoa(port)))
	}
	return all, nil
}

// networksUsed counts the calls of loopbackNetwork.
var networksUsed atomic.Uint32

// loopbackNetwork returns a prefix such as "127.68.5.". It counts instead of choosing at random, because
// parallel tests use the same ports and must not get the same network.
func loopbackNetwork() string {
	return fmt.Sprintf("127.%d.%d.", os.Getpid()%250+1, networksUsed.Add(1)%256)
}

// loopbackHosts are addresses on which nothing else listens.
func loopbackHosts() (all []string) {
	network := loopbackNetwork()
	for i := range maxHosts {
		all = append(all, network+fmt.Sprint(i+1))
	}
	return all
}

func (c *Cluster) certificates() string { return filepath.Join(c.Dir, "certificates") }

// certificate returns the environment variables that configure a node's certificate.
func (c *Cluster) certificate(host string) (env []string) {
	for key, name := range map[string]string{"CERT": host + ".pem", "KEY": host + ".key", "CA": "ca.pem"} {
		env = append(env, "LINNET_CLUSTER_"+key+"_FILE="+filepath.Join(c.certificates(), name))
	}
	return env
}

// Start implements [Broker]. It restarts the nodes that have exited, sometimes leaving one down, and returns
// once a client can connect.
func (c *Cluster) Start(ctx context.Context) (func(context.Context) (net.Conn, error), error) {
	if c.nodes == nil {
		if err := c.prepare(ctx); err != nil {
			return nil, err
		}
	}
	var ended []*node
	for _, m := range c.nodes {
		if m.cmd == nil && !m.held {
			ended = append(ended, m)
		}
	}
	blank := slices.ContainsFunc(c.nodes, func(m *node) bool { return m.blank.Load() })
	if !c.began.IsZero() && !blank && len(ended) > 0 && c.random.IntN(2) == 0 {
		away := c.random.IntN(len(ended)) // until the next fault
		ended = slices.Delete(ended, away, away+1)
	}
	for _, m := range ended {
		if err := m.launch(); err != nil {
			return nil, err
		}
	}
	if err := c.awaitService(ctx); err != nil || !c.Mistakes || !c.began.IsZero() {
		return c.dial, err
	}
	return c.dial, errors.Join(c.inbound.flush(ctx), c.outbound.flush(ctx)) // so that messages cross them before the first fault
}

// dial connects to the next healthy node.
func (c *Cluster) dial(ctx context.Context) (net.Conn, error) {
	err := errDown
	first := int(c.turn.Add(1))
	for n := range c.nodes {
		i := (first + n) % len(c.nodes)
		if !c.nodes[i].healthy.Load() {
			continue
		}
		var conn net.Conn
		if conn, err = c.dialNode(ctx, i); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

func (c *Cluster) dialNode(ctx context.Context, i int) (net.Conn, error) {
	if c.Network != nil {
		return c.Network.dial(ctx, i, c.nodes[i].Address)
	}
	var d net.Dialer
	return d.DialContext(ctx, "tcp", c.nodes[i].Address)
}

// serviceTimeout is how long a cluster may take to resume service.
const serviceTimeout = 2 * time.Minute

// awaitService waits until a client is served, and records the outage.
func (c *Cluster) awaitService(ctx context.Context) error {
	err := c.awaitServiceAt(ctx, c.dial)
	if err == nil && !c.began.IsZero() {
		c.outages = append(c.outages, Outage{c.fault, time.Since(c.began)})
	}
	return err
}

// awaitEveryNode waits until each healthy node serves a client. Clients alone would not reveal a node that never
// recovers, because they try the next one.
func (c *Cluster) awaitEveryNode(ctx context.Context) error {
	for i, m := range c.nodes {
		if !m.healthy.Load() {
			continue
		}
		if err := c.awaitNode(ctx, i); err != nil {
			return fmt.Errorf("machine %d: %w", i, err)
		}
	}
	return nil
}

func (c *Cluster) awaitNode(ctx context.Context, i int) error {
	return c.awaitServiceAt(ctx, func(ctx context.Context) (net.Conn, error) { return c.dialNode(ctx, i) })
}

func (c *Cluster) awaitServiceAt(ctx context.Context, dial dialer) error {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	for {
		err := isServed(ctx, dial)
		if err == nil {
			return nil
		}
		for _, m := range c.nodes {
			if ended := m.hasEnded(); ended != nil {
				return ended
			}
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("the cluster does not serve: %w\n%s", err, c.Log())
		}
	}
}

// attemptTimeout is how long a client waits for a CONNACK before it tries another node.
const attemptTimeout = 2 * time.Second

func isServed(ctx context.Context, dial dialer) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	l, err := openSession(ctx, dial, &packets.Connect{ClientID: "probe", CleanStart: true})
	if err == nil {
		l.close()
	}
	return err
}

// Outages returns the outage of each fault.
func (c *Cluster) Outages() []Outage { return slices.Clone(c.outages) }

// Kill implements [Broker]. It ends the previous fault and injects the next one, without waiting for the
// cluster to recover.
func (c *Cluster) Kill() error {
	if c.nodes == nil {
		return nil
	}
	if c.drawFaults(); c.repair != nil || c.faults[0].do == nil { // the run is over
		return nil
	}
	if err := c.restore(); err != nil {
		return err
	}
	next := c.faults[0]
	c.faults = c.faults[1:]
	leader := int(c.leader.Load())
	c.fault, c.began = next.name, time.Now()
	c.progress(c.began.Format(time.TimeOnly), next.name)
	if err := next.do(c, leader); err != nil {
		return fmt.Errorf("%s: %w", next.name, err)
	}
	return nil
}

// restore ends the current fault, and starts the nodes that are down.
func (c *Cluster) restore() error {
	if err := c.healFault(); err != nil {
		return err
	}
	for _, m := range c.nodes {
		if err := m.hasEnded(); err != nil {
			return err
		}
		if m.cmd != nil {
			continue
		}
		if err := m.launch(); err != nil {
			return err
		}
	}
	return nil
}

// healFault ends the current transient fault, if there is one.
func (c *Cluster) healFault() error {
	if c.heal == nil {
		return nil
	}
	defer func() { c.heal = nil }()
	return c.heal()
}

// End kills all nodes.
func (c *Cluster) End() error {
	err := c.healFault()
	for _, m := range c.nodes {
		err = errors.Join(err, m.End())
	}
	for _, release := range c.release {
		release()
	}
	c.release = nil
	return err
}

// Log implements [Broker].
func (c *Cluster) Log() string {
	var all strings.Builder
	for i, m := range c.nodes {
		fmt.Fprintf(&all, "machine %d:\n%s\n", i, m.Log())
	}
	return all.String()
}

// Run calls [Run], checks that every node recovers, and then kills the nodes. It allows refusals, which can occur
// when the leader changes.
func (c *Cluster) Run(ctx context.Context, conf Config) (*Report, error) {
	conf.Trouble = func(bool) {}
	conf.Patience = max(conf.Patience, clusterSilence)
	r, err := Run(ctx, c, conf)
	if err == nil && len(r.Violations) == 0 {
		err = c.finalChecks(ctx)
	}
	if c.diverged.Load() {
		err = errors.Join(err, errors.New("a node has reported that the replicas differ"))
	}
	return r, errors.Join(err, c.End())
}

func (c *Cluster) finalChecks(ctx context.Context) error {
	if !c.Mistakes {
		return cmp.Or(c.restore(), c.awaitEveryNode(ctx))
	}
	for _, check := range []func(context.Context) error{c.recover, c.awaitEveryNode, c.checkBridges} {
		if err := check(ctx); err != nil {
			return err
		}
	}
	if err := c.End(); err != nil {
		return err
	}
	records, err := c.compareReplicas()
	if err == nil {
		c.progress(c.size(), "equal replicas of", records, "records; bridged messages:", c.inbound.acknowledged(), "in,", c.outbound.acknowledged(), "out")
	}
	return err
}

// clusterSilence is the minimum Config.Patience for a cluster. It covers an election and the delay before a
// dead client's Will Message is published.
const clusterSilence = willDelay + 10*time.Second
