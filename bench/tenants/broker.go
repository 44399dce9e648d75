//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
)

const (
	tenants   = 10_000
	flooder   = tenants - 1
	floodRate = 1000 // its quota, in messages per second
)

// The kinds of broker.
const (
	without    = "without tenants"
	with       = "with tenants"
	withQuotas = "with tenants and quotas"
)

func tenantName(i int) string { return fmt.Sprint("customer", i) }

type tenantByUsername struct{ auth.AllowHook }

func (*tenantByUsername) ResolveTenant(c *mqtt.Client) (string, error) { return c.Username(), nil }

var _ mqtt.TenantResolver = (*tenantByUsername)(nil)

// serve is the broker's process. It prints its address, and then its CPU time for each line of input.
func serve(ctx context.Context, kind string) error {
	l := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	s := mqtt.New(&mqtt.Options{Tenants: kind != without, Hooks: []any{new(tenantByUsername)}, Listeners: []mqtt.Listener{l}})
	for i := 0; kind != without && i < tenants; i++ {
		var settings mqtt.TenantSettings
		if i == flooder {
			settings.Quota.MessagesPerSecond = floodRate
		}
		if _, err := s.Tenants().Create(ctx, tenantName(i), settings, false); err != nil {
			return err
		}
	}
	if kind == withQuotas { // they are checked, but never reached
		s.Tenants().SetDefaultQuota(mqtt.TenantQuota{MessagesPerSecond: 1e9, BytesPerSecond: 1e12, QueuedBytes: 1e12})
	}
	if err := s.Serve(); err != nil {
		return err
	}
	_, err := fmt.Fprintln(os.Stdout, l.Address())
	for lines := bufio.NewScanner(os.Stdin); err == nil && lines.Scan(); {
		var u syscall.Rusage
		if err = syscall.Getrusage(syscall.RUSAGE_SELF, &u); err == nil {
			_, err = fmt.Fprintln(os.Stdout, u.Utime.Nano()+u.Stime.Nano())
		}
	}
	return err
}

// broker is a running broker, in which each customer has an offline session with a subscription.
type broker struct {
	*brokerproc.Process
	kind, address string
}

func start(ctx context.Context, kind string) (b *broker, err error) {
	b = &broker{kind: kind}
	if b.Process, err = brokerproc.StartSelf(ctx, "-serve", kind); err != nil {
		return nil, err
	}
	_, err = fmt.Fscanln(b.Stdout, &b.address)
	for i := 0; i < tenants && err == nil; i++ {
		var conn *rawclient.Conn
		if conn, err = b.dial(ctx, i, "offline"+tenantName(i), "commands/#"); err == nil {
			err = conn.Close()
		}
	}
	return b, err
}

// topic returns a customer's topic. Without tenants, customers are kept apart by convention.
func (b *broker) topic(customer int, local string) string {
	if b.kind == without {
		return tenantName(customer) + "/" + local
	}
	return local
}

// dial connects a customer's client, and subscribes unless filter is "". With a client ID, the session is durable.
func (b *broker) dial(ctx context.Context, customer int, clientID, filter string) (*rawclient.Conn, error) {
	conn, err := rawclient.Dial(ctx, "tcp", b.address, &packets.Connect{
		Version: packets.V311, ClientID: clientID, CleanStart: clientID == "", Username: tenantName(customer), UsernameFlag: true,
	})
	if err != nil || filter == "" {
		return conn, err
	}
	return conn, conn.Request(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: b.topic(customer, filter), QoS: 1}}})
}

func (b *broker) cpuTime() (d time.Duration, err error) {
	if _, err = fmt.Fprintln(b.Stdin); err == nil {
		_, err = fmt.Fscanln(b.Stdout, (*int64)(&d))
	}
	return d, err
}
