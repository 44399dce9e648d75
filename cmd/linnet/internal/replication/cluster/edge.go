package cluster

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/internal/slowness"
)

// EdgeOptions configure an Edge.
type EdgeOptions struct {
	// Join has the addresses of one or more data nodes, as host:port. A host may resolve to several of them.
	Join []string
	// Name identifies the node to operators.
	Name string
	// TLS is as in Options. The certificate must have EdgeDNSName.
	TLS     *peerconn.Credentials
	Release string
	// Status fills in the node's load and condition. It must not block.
	Status func(*EdgeStatus)
	Logger *slog.Logger
	// Network is as in Options.
	Network Network
}

// Check returns an error if a node with these options could never join.
func (o *EdgeOptions) Check() error {
	for _, address := range o.Join {
		if host, _, _ := net.SplitHostPort(address); o.TLS == nil && !loopback.Host(host) {
			return fmt.Errorf("%s is not a loopback address, so this node needs a certificate to join; create one with "+
				`"linnet certs --edge NAME", and set cluster.cert_file, cluster.key_file and cluster.ca_file`, address)
		}
	}
	if leaf := o.TLS.Current().Leaf; leaf != nil && !isEdgeCertificate(leaf) {
		return fmt.Errorf(`cluster.cert_file is not the certificate of an edge node; create one with "linnet certs --edge NAME", or add the DNS name %s `+
			"to its subject alternative names", EdgeDNSName)
	}
	return nil
}

// Edge is a node without data. It follows which data node leads; see edges.go.
type Edge struct {
	opts   EdgeOptions
	port   *port // only for dialing
	dial   dialer
	mux    multiplexer
	wg     sync.WaitGroup
	report chan struct{} // closed, and replaced, to report at once; guarded by mu

	mu        sync.Mutex
	machines  []string        // the data nodes
	watched   map[string]bool // those that have a goroutine
	views     map[string]view // of those that are connected
	problem   error           // why a recent attempt to connect has failed
	problemAt time.Time
	leader    string
	cluster   string               // the ID of the cluster that it serves; see chooseLeaderLocked
	dialTests map[string]*dialTest // by data node
	changed   chan struct{}        // closed, and replaced, when leader changes
}

// OpenEdge starts looking for the cluster. It keeps trying until Close.
func OpenEdge(o EdgeOptions) (*Edge, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	e := &Edge{opts: o, port: newPort(o.Network, o.TLS), watched: map[string]bool{}, views: map[string]view{}, changed: make(chan struct{}), report: make(chan struct{})}
	e.dial, e.dialTests = withHandshake(e.port.dial, e.clusterID), map[string]*dialTest{}
	e.mux.dial, e.mux.callbacks = e.dial, e.port
	for _, address := range o.Join {
		e.wg.Go(func() { e.discover(address) })
	}
	return e, nil
}

// Close leaves the cluster.
func (e *Edge) Close() {
	e.port.close()
	e.wg.Wait()
}

// Leader is as for a Node.
func (e *Edge) Leader() (address string, changed <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leader, e.changed
}

// DialLeader is as for a Node.
func (e *Edge) DialLeader(ctx context.Context) (node string, conn net.Conn, err error) {
	if node, err = e.knownLeader(); err == nil {
		conn, err = e.mux.open(ctx, node)
	}
	return node, conn, err
}

// DialLink is as for a Node.
func (e *Edge) DialLink(ctx context.Context) (node string, conn net.Conn, err error) {
	if node, err = e.knownLeader(); err == nil {
		conn, err = dialLink(ctx, e.dial, node, e.opts.Name)
	}
	return node, conn, err
}

// knownLeader returns the leader, or why none is known.
func (e *Edge) knownLeader() (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.leader != "":
		return e.leader, nil
	case len(e.views) == 0 && e.problem != nil:
		return "", e.problem
	}
	return "", errNoLeader
}

// Report sends the node's status now, instead of within a second.
func (e *Edge) Report() {
	e.mu.Lock()
	defer e.mu.Unlock()
	close(e.report)
	e.report = make(chan struct{})
}

// reconnectInterval is the pause before a data node is dialed again.
const reconnectInterval = 250 * time.Millisecond

// pause waits before the next attempt, and returns false if the Edge is closed.
func (e *Edge) pause(last error) bool {
	wait := reconnectInterval
	if errors.As(last, new(CertificateError)) { // needs an operator
		wait = 4 * reconnectInterval
	}
	select {
	case <-time.After(wait):
		return true
	case <-e.port.ctx.Done():
		return false
	}
}

// discover asks an address of EdgeOptions.Join for the data nodes, whenever none is connected.
func (e *Edge) discover(address string) {
	for {
		e.mu.Lock()
		connected := len(e.views) > 0
		e.mu.Unlock()
		var err error
		if !connected {
			err = e.ask(address)
		}
		if !e.pause(err) {
			return
		}
	}
}

// ask asks all hosts behind an address at once, since some may not respond.
func (e *Edge) ask(address string) error {
	ctx, cancel := context.WithTimeout(e.port.ctx, edgeTimeout)
	defer cancel()
	host, port, _ := net.SplitHostPort(address) // the configuration has checked it
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	errs := make([]error, len(ips))
	var wg sync.WaitGroup
	for i, ip := range ips {
		wg.Go(func() { errs[i] = e.askHost(ctx, net.JoinHostPort(ip, port), host) })
	}
	wg.Wait()
	if slices.Contains(errs, nil) {
		return nil
	}
	if i := slices.IndexFunc(errs, func(err error) bool { return errors.As(err, new(CertificateError)) }); i >= 0 {
		err = errs[i]
	}
	err = fmt.Errorf("join %s: %w", address, cmp.Or(err, cmp.Or(errs...)))
	e.recordProblem(err)
	return err
}

func (e *Edge) askHost(ctx context.Context, address, name string) error {
	conn, err := e.port.dialWith(ctx, address, kindJoin, discoveryTLS(e.opts.TLS.ClientConfig(), name))
	if err != nil {
		return err
	}
	defer conn.Close()
	v, err := readView(conn, bufio.NewReaderSize(conn, maxReportSize))
	if err == nil {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.watchLocked(v.Machines)
	}
	return err
}

// discoveryTLS returns the configuration for dialing a name in EdgeOptions.Join. It also accepts the certificate of a
// host directly below that name, which is how a headless service of Kubernetes names its pods.
func discoveryTLS(conf *tls.Config, name string) *tls.Config {
	if conf == nil {
		return nil
	}
	conf = conf.Clone()
	conf.InsecureSkipVerify = true //nolint:gosec // replaced by VerifyConnection
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		leaf, o := s.PeerCertificates[0], x509.VerifyOptions{Roots: conf.RootCAs, Intermediates: x509.NewCertPool(), DNSName: name}
		for _, cert := range s.PeerCertificates[1:] {
			o.Intermediates.AddCert(cert)
		}
		for _, own := range leaf.DNSNames {
			if _, parent, _ := strings.Cut(own, "."); strings.EqualFold(parent, name) {
				o.DNSName = ""
			}
		}
		if _, err := leaf.Verify(o); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
		}
		return nil
	}
	return conf
}

func readView(conn net.Conn, lines *bufio.Reader) (v view, err error) {
	if err = asCertificateError(readLine(conn, lines, &v)); err == nil && v.Refused != "" {
		err = CertificateError(v.Refused)
	}
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w; the node may be stopping", err)
	}
	return v, err
}

// watchLocked makes sure that each of the data nodes has a goroutine. e.mu is held.
func (e *Edge) watchLocked(machines []string) {
	e.machines = machines
	for _, address := range machines {
		if !e.watched[address] {
			e.watched[address] = true
			e.wg.Go(func() { e.watch(address) })
		}
	}
}

// watch stays connected to a data node, until that is no longer in the cluster or the Edge is closed.
func (e *Edge) watch(address string) {
	for {
		err := e.exchange(address)
		e.mu.Lock()
		delete(e.views, address)
		delete(e.dialTests, address)
		e.chooseLeaderLocked()
		listed := slices.Contains(e.machines, address)
		if !listed {
			delete(e.watched, address)
		}
		e.mu.Unlock()
		e.recordProblem(fmt.Errorf("join %s: %w", address, err))
		if !listed || !e.pause(err) {
			return
		}
	}
}

// exchange sends reports to a data node and records its views, until that fails.
func (e *Edge) exchange(address string) error {
	ctx, cancel := context.WithTimeout(e.port.ctx, edgeTimeout)
	conn, err := e.dial(ctx, address, kindJoin)
	cancel()
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	defer close(ended)
	defer conn.Close()
	lines := bufio.NewReaderSize(conn, maxReportSize)
	trips := &roundTrips{began: time.Now()}
	for first := true; ; first = false {
		v, err := readView(conn, lines)
		if err == nil {
			err = nodeID{Cluster: e.clusterID(), Node: address}.check(nodeID{Cluster: v.Cluster, Node: v.Machine})
		}
		if err != nil {
			return err
		}
		if first {
			e.wg.Go(func() { e.sendReports(conn, trips, ended) })
		}
		if v.Answers > 0 {
			trips.Observe(time.Since(trips.began) - v.Answers)
		}
		e.recordView(address, v)
	}
}

// roundTrips measures the network between an edge node and a data node.
type roundTrips struct {
	slowness.Meter
	began time.Time
}

func (e *Edge) sendReports(conn net.Conn, trips *roundTrips, ended <-chan struct{}) {
	for {
		e.mu.Lock()
		now := e.report
		e.mu.Unlock()
		s := EdgeStatus{Name: e.opts.Name, Release: e.opts.Release, Expires: e.opts.TLS.Expires(), Connections: e.connectionProblems()}
		e.opts.Status(&s)
		if s.Problem == "" && trips.IsSlow() {
			s.Problem = "slow connection to the cluster, which delays its clients; check the network and the node's load"
		}
		s.Sent = time.Since(trips.began)
		if json.NewEncoder(conn).Encode(s) != nil {
			return // the reader notices too
		}
		select {
		case <-time.After(edgeInterval):
		case <-now:
		case <-ended:
			return
		}
	}
}

func (e *Edge) recordView(address string, v view) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.views) == 0 {
		e.problem = nil
		e.opts.Logger.Info("joined the cluster as an edge node", "machine", address, "node", e.opts.Name)
	}
	e.views[address] = v
	e.testDialLocked(address, v.Credentials)
	e.watchLocked(v.Machines)
	e.chooseLeaderLocked()
}

// problemPeriod is how long one reason for not joining is reported. Each data node may give another one, at every attempt.
const problemPeriod = 10 * time.Second

// recordProblem logs why the node cannot join, unless some data node is connected.
func (e *Edge) recordProblem(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.views) > 0 || e.port.ctx.Err() != nil {
		return
	}
	moreUseful := errors.As(err, new(CertificateError)) && !errors.As(e.problem, new(CertificateError))
	if e.problem == nil || moreUseful || time.Since(e.problemAt) >= problemPeriod {
		e.problem, e.problemAt = err, time.Now()
		e.opts.Logger.Warn("cannot join the cluster; retrying", "err", err)
	}
}

// chooseLeaderLocked follows the most recent claim. A data node that is frozen or cut off may still name an earlier
// leader. The node stays with the cluster of its first leader for as long as any node of that cluster is connected, so it
// finds a restored cluster by itself. e.mu is held.
func (e *Edge) chooseLeaderLocked() {
	if !slices.ContainsFunc(slices.Collect(maps.Values(e.views)), func(v view) bool { return v.Cluster == e.cluster }) {
		e.cluster = ""
	}
	var best view
	for _, v := range e.views {
		if v.Leader != "" && sameCluster(v.Cluster, e.cluster) && (best.Leader == "" || cmp.Or(cmp.Compare(v.Generation, best.Generation), cmp.Compare(v.Term, best.Term)) > 0) {
			best = v
		}
	}
	e.cluster = cmp.Or(e.cluster, best.Cluster)
	if best.Leader != e.leader {
		e.leader = best.Leader
		close(e.changed)
		e.changed = make(chan struct{})
	}
}
