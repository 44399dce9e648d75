package crash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
)

// proxySettings is the configuration in docs/guides/proxy.md, without the servers.
const proxySettings = `defaults
    timeout connect 1s
    timeout client 1m
    timeout server 1m
    timeout tunnel 1h

frontend mqtt
    mode tcp
    bind :1884
    default_backend machines

backend machines
    mode tcp
    option redispatch 1
    option httpchk GET /healthz
    timeout check 5s
    default-server send-proxy-v2 check inter 1s fall 2 on-marked-down shutdown-sessions
`

// proxiedDevices is enough for a drain that takes longer than HAProxy's health checks.
const proxiedDevices = 300

// drainBehindProxy shuts down any node while most of HAProxy's clients are connected to it. None of their Wills may be
// published.
func (c *Cluster) drainBehindProxy(ctx context.Context, _ int) (plan, error) {
	if err := c.awaitEveryNode(ctx); err != nil {
		return plan{}, err
	}
	victim := c.random.IntN(len(c.nodes))
	proxy, err := c.startProxy(ctx, victim)
	if err != nil {
		return plan{}, err
	}
	f := &fleet{dial: c.dialOutside(1884), topic: fmt.Sprint("out/will/", c.random.Uint32())}
	running, cancel := context.WithCancel(ctx)
	for i := range proxiedDevices {
		f.wg.Go(func() { f.run(running, fmt.Sprint(f.topic, "/", i)) })
	}
	stop := sync.OnceFunc(func() {
		cancel()
		f.wg.Wait()
		_ = proxy.Kill() // it has no state
	})
	c.release = append(c.release, stop)
	return plan{
		inject: func() error { return c.shutDown(victim) },
		repair: func() error {
			defer stop()
			err := errors.Join(await(ctx, f.allOnline), c.outbound.flush(ctx))
			if n := c.outbound.count(f.topic); n > 0 {
				return fmt.Errorf("stopping node %d has published %d false Wills\n%s\n%s", victim, n, proxy.Log(), c.Log())
			}
			return err
		},
	}, await(ctx, f.allOnline)
}

func (c *Cluster) startProxy(ctx context.Context, preferred int) (*brokerproc.Process, error) {
	text := []byte("global\n    maxconn 1000\n" + proxySettings)
	for i, host := range c.Network.hosts()[:len(c.nodes)] {
		weight := 1
		if i == preferred {
			weight = 100
		}
		text = fmt.Appendf(text, "    server node%d %s:%d port %d weight %d\n", i, host, proxiedPort, websocketPort, weight)
	}
	file := filepath.Join(c.Dir, "haproxy.cfg")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return nil, err
	}
	return brokerproc.Start(ctx, brokerproc.Options{Command: append(c.Network.through(outside), "haproxy", "-db", "-f", file)})
}

// fleet is devices with a Will that reconnect at once.
type fleet struct {
	dial   dialer
	topic  string // of the Wills
	online atomic.Int32
	wg     sync.WaitGroup
}

func (f *fleet) run(ctx context.Context, id string) {
	for retry.Wait(ctx.Done(), 200*time.Millisecond) {
		l, err := openSession(ctx, f.dial, &packets.Connect{ClientID: id, CleanStart: true, WillFlag: true, Will: packets.Will{Topic: f.topic, QoS: 1}})
		if err != nil {
			continue
		}
		f.online.Add(1)
		select {
		case <-l.over:
		case <-ctx.Done():
			_ = l.send(&packets.Disconnect{}) // the Wills have been counted
		}
		f.online.Add(-1)
		l.close()
	}
}

func (f *fleet) allOnline() error {
	if n := f.online.Load(); n < proxiedDevices {
		return fmt.Errorf("only %d of %d devices are connected through HAProxy", n, proxiedDevices)
	}
	return nil
}
