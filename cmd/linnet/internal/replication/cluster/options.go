package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/internal/loopback"
)

// Options of a Node. Zero fields mean the default.
type Options struct {
	// Address is the host and port at which the other nodes reach this one, and its name
	// among them. Required.
	Address string
	// Listen is the host and port on which this node listens. The default is Address or,
	// with certificates and a host name in Address, just its port.
	Listen string
	// Machines are the addresses of all nodes, with or without this one. With empty
	// directories they form a cluster when all are up.
	Machines []string
	// Dir is this node's directory. It is required, and created if missing. If it is lost, the node
	// resynchronizes from the others.
	Dir string

	// TLS holds this node's certificate and the cluster's CA, for mTLS in both directions. If
	// nil, only loopback addresses are allowed.
	TLS *peerconn.Credentials

	// AllowJoin lets edge nodes join. They always may if all addresses are loopback addresses.
	AllowJoin bool

	// Load returns the node's load, which is reported to the other nodes. It must not block, and may be nil.
	Load func() Load

	// Seed is called on the node that bootstraps the cluster, to commit the files that only this node has. No other node
	// joins until it has succeeded, so none can lead without them. It may be called again, and may be nil.
	Seed func(*Term) error

	// Release is reported to the other nodes.
	Release string

	// Timeout is how long the leader may be silent before the others elect another one; default 1.5 s.
	Timeout time.Duration

	// Reserve is the free space that is left alone on each node's disk; default 64 MiB.
	Reserve int64

	// MaximumBytes bounds the store's files on each node, as in pebble.Options.
	MaximumBytes uint64

	// MemoryBudget is the broker's budget, or 0. A small one shrinks the buffers of the log and the store.
	MemoryBudget int64

	Logger *slog.Logger // nil: none

	// Network and BootTime replace TCP and the kernel's clock for leases, so that a test can run nodes in fake time.
	Network  Network
	BootTime func() time.Duration

	// For tests.
	dial     dialer        // lets tests partition the network; nil uses the port
	fs       vfs.FS        // for stores that are never sent as a snapshot; nil uses the OS
	ahead    time.Duration // added to this node's wall clock
	ackEarly bool          // injects a bug: acknowledges a batch after a delay, even without a quorum
}

func (o Options) withDefaults() (Options, error) {
	if o.Dir == "" {
		return o, errors.New("cluster: a directory is required")
	}
	if o.Listen == "" {
		o.Listen = o.Address
		// Some systems resolve their own name to a loopback address, which other nodes cannot reach.
		if host, port, err := net.SplitHostPort(o.Address); err == nil && o.TLS != nil && !loopback.Host(host) && net.ParseIP(host) == nil {
			o.Listen = ":" + port
		}
	}
	if !slices.Contains(o.Machines, o.Address) {
		o.Machines = append(slices.Clone(o.Machines), o.Address)
	}
	for _, a := range append([]string{o.Listen}, o.Machines...) {
		host, _, err := net.SplitHostPort(a)
		if err != nil {
			return o, fmt.Errorf("cluster: address %q: %w; use host:port", a, err)
		}
		if o.TLS == nil && !loopback.Host(host) {
			return o, fmt.Errorf("cluster: %s is not a loopback address, so the nodes need certificates to authenticate each other; create certificates, or "+
				"use 127.0.0.1 to test the cluster on one host", a)
		}
	}
	if o.Timeout == 0 {
		o.Timeout = 1500 * time.Millisecond
	}
	if o.Timeout < 50*time.Millisecond {
		return o, fmt.Errorf("cluster: a timeout of %s is too short; the minimum is 50 ms", o.Timeout)
	}
	if o.Reserve == 0 {
		o.Reserve = 64 << 20
	}
	if o.BootTime == nil {
		o.BootTime = bootTime
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o, nil
}
