package replica

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/internal/resume"
)

// linksEndpoint is the endpoint for links. No listener can have this ID.
const linksEndpoint = "\x00links"

// dispatchLinks passes the links of other nodes to the running broker, until the Node is closed.
func (m *Replica) dispatchLinks() {
	serveEach(m.Links(), &m.wg, func(conn net.Conn) {
		if !m.Endpoints.deliver(linksEndpoint, conn) {
			_ = conn.Close()
		}
	})
}

// downlinks are the links that the leader is serving.
type downlinks struct {
	digests fileDigests

	mu         sync.Mutex
	all        map[*edge.Downlink]struct{}
	ended      []*edge.Downlink // those whose clients the broker has yet to disconnect
	pastStalls uint64           // of the links that have ended
}

func (d *downlinks) add(l *edge.Downlink) (remove func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[*edge.Downlink]struct{}{}
	}
	d.all[l] = struct{}{}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.all, l)
		d.ended = append(d.ended, l)
		d.pastStalls += l.Stalls()
	}
}

// clients returns how many of the broker's clients came through a link. Disconnecting those of a failed link can take seconds.
func (d *downlinks) clients() (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for l := range d.all {
		n += l.Clients()
	}
	d.ended = slices.DeleteFunc(d.ended, func(l *edge.Downlink) bool { return l.Clients() == 0 })
	for _, l := range d.ended {
		n += l.Clients()
	}
	return n
}

// stalls returns the sum of edge.Downlink.Stalls over all links so far.
func (d *downlinks) stalls() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.pastStalls
	for l := range d.all {
		n += l.Stalls()
	}
	return n
}

// Broker is the leader's broker, as the links need it.
type Broker interface {
	// AcceptStream serves a client that a listener of another node has accepted, or returns why it does not.
	AcceptStream(listener string, conn net.Conn) error
	// HandshakeFailed records a connection that a listener of another node has refused before its CONNECT.
	HandshakeFailed(listener string, remote net.Addr, err error)
	// Stopping is as for mqtt.Server.
	Stopping() <-chan struct{}
	// Connections returns the number of the broker's network connections, including streams.
	Connections() int
	// Config returns the configuration that is in effect for the listeners.
	Config() *config.Config
}

// ServeLinks passes the clients of other nodes to a broker that is serving. Call stop after the broker has shut down,
// so that its last packets are delivered. m may be nil.
func (m *Replica) ServeLinks(b Broker, log *slog.Logger) (stop func()) {
	if m == nil {
		return func() {}
	}
	m.broker.Store(&b)
	ctx, cancel := context.WithCancel(context.Background())
	links, failures := m.Endpoints.Open(linksEndpoint), m.Endpoints.Open(handshakesEndpoint)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer links.Close()
		defer failures.Close()
		select {
		case <-b.Stopping():
		case <-ctx.Done():
		}
	})
	wg.Go(func() {
		serveEach(links, &wg, func(conn net.Conn) { m.serveLink(ctx, conn, b, log) })
	})
	wg.Go(func() {
		serveEach(failures, &wg, func(conn net.Conn) { readFailures(ctx, conn, b.HandshakeFailed) })
	})
	return func() {
		cancel()
		wg.Wait()
		m.broker.Store(nil)
	}
}

// keepMode converts the setting keep_connections of a listener, which may be nil.
func keepMode(l *config.Listener) resume.Mode {
	switch {
	case l == nil || l.KeepConnections == config.None:
		return resume.None
	case l.KeepConnections == config.KeepAll:
		return resume.All
	}
	return resume.Durable
}

// serveLink serves a link until it fails or ctx ends.
func (m *Replica) serveLink(ctx context.Context, conn net.Conn, b Broker, log *slog.Logger) {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	hello, err := m.AcceptLink(conn)
	if !stop() || err != nil {
		_ = conn.Close()
		return
	}
	settings := accessSettings(b.Config, &m.downlinks.digests, m.Committed.managesUsers)
	o := edge.DownlinkOptions{Timing: edge.DefaultTiming, Accept: b.AcceptStream, Stopping: b.Stopping(), Settings: settings}
	o.KeepMode, o.Lineage = func(id string) resume.Mode { return keepMode(b.Config().Listener(id)) }, m.Lineage()
	o.StaleRecords = m.WasExhausted()
	if hello.Node != m.conf.Address {
		o.Hashers = max((hello.Cores-1)/hello.Links, 1) // one core is left to the node's connected clients
	}
	link := edge.NewDownlink(conn, o)
	defer link.Close()
	defer m.downlinks.add(link)()
	defer context.AfterFunc(ctx, link.Close)()
	if clients, err := link.Wait(); ctx.Err() == nil && clients > 0 {
		log.Warn("link from another node ended; its clients must reconnect", "node", hello.Node, "clients", clients, "err", err)
	}
}
