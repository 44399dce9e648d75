package rocketmq

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
)

// Target forwards messages to RocketMQ. Create one with New.
type Target struct {
	options  Options
	encoder  *encoder
	clientID string
	host     string        // the local host name, which RocketMQ displays
	id       [8]byte       // identifies this producer in message IDs
	number   atomic.Uint32 // of the last message

	ctx      context.Context // for all connections and goroutines; canceled by Close
	cancel   context.CancelFunc
	running  sync.WaitGroup
	stopping chan struct{} // closed when no more messages are accepted
	health   health
	recovery retry.Recovery

	inflight
}

// New returns a Target, or an error naming the invalid option.
func New(o Options) (*Target, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("rocketmq: %w", err)
	}
	e, err := o.encoder()
	if err != nil {
		return nil, fmt.Errorf("rocketmq: %w", err)
	}
	t := &Target{options: o, encoder: e, clientID: "linnet@" + rand.Text()[:12], stopping: make(chan struct{})}
	_, _ = rand.Read(t.id[:]) // it never fails
	t.host, _ = os.Hostname() // informational only
	t.init()
	return t, nil
}

// Open starts connecting.
func (t *Target) Open(link bridge.Link) error {
	t.health.link, t.recovery.Report = link, t.health.connection
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.running.Go(t.run)
	for range maxRequests {
		t.running.Go(t.work)
	}
	return nil
}

// Send sends a message. It blocks while many are in flight.
func (t *Target) Send(m *bridge.Message, done func(error)) {
	e := t.encoder
	if err := bridge.CheckPayload(m, e.topic, e.group, e.tag, e.keys, e.payload); err != nil {
		done(bridge.Malformed(err))
		return
	}
	s := t.encode(m)
	s.done = done
	m.SetDestination(s.topic)
	select {
	case t.slots <- struct{}{}:
		t.add(s)
	case <-t.stopping:
	}
}

// Close waits for in-flight messages until ctx is done or there is no connection.
func (t *Target) Close(ctx context.Context) error {
	if t.cancel == nil {
		return nil
	}
	close(t.stopping)
	select {
	case <-t.shutdown():
	case <-ctx.Done():
	}
	t.cancel()
	t.running.Wait()
	return nil
}

// run maintains a connection to one of the endpoints. It is started by Open and stopped by Close.
func (t *Target) run() {
	for i := 0; ; i++ {
		c, err := t.connect(t.options.Endpoints[i%len(t.options.Endpoints)])
		served := err == nil
		if !served {
			err = t.explain("", err)
		} else {
			t.attach(c)
			err = c.serve()
			t.attach(nil)
			c.sending.Wait() // a canceled request might store its message, too
			c.close(err)
		}
		if t.ctx.Err() != nil {
			return
		}
		if served || (i+1)%len(t.options.Endpoints) == 0 {
			t.recovery.Failed(t.ctx.Done(), err)
		} else {
			t.health.connection(err) // the next endpoint may work
		}
	}
}

// health tracks the state of RocketMQ and reports it to the bridge.
type health struct {
	link bridge.Link

	mu      sync.Mutex
	connErr error // why there is no connection, or why it is unusable
	stuck   int   // the number of failed messages that are being retried
	lastErr error // the most recent error of such a message
}

// connection records the connection state; nil means that RocketMQ answers.
func (n *health) connection(err error) { n.change(func() { n.connErr = err }) }

// refused records a failed attempt; first is set for a message's first failure.
func (n *health) refused(err error, first bool) {
	n.change(func() {
		n.lastErr = err
		if first {
			n.stuck++
		}
	})
}

// finished records that a message that had failed is done.
func (n *health) finished() { n.change(func() { n.stuck-- }) }

// change applies f and reports the resulting state to the link.
func (n *health) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	err := n.connErr
	if err == nil && n.stuck > 0 {
		err = n.lastErr
	}
	retry.Report(n.link, err)
}

var _ bridge.Target = (*Target)(nil)
