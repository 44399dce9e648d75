package rabbitmq

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"sync"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Target forwards messages to RabbitMQ. Create one with New.
type Target struct {
	options Options
	encoder *encoder

	link     bridge.Link
	ctx      context.Context // for run; canceled by Close
	cancel   context.CancelFunc
	running  sync.WaitGroup
	inbox    chan *outbound // to run; unbuffered, so that Send blocks when much is in flight
	stopping chan struct{}  // closed when no more messages are accepted
	id       string         // the prefix of this target's message IDs

	recovery retry.Recovery
	inflight // owned by run
}

// New returns a Target, or an error naming the invalid option.
func New(o Options) (*Target, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("rabbitmq: %w", err)
	}
	e, err := o.encoder()
	if err != nil {
		return nil, fmt.Errorf("rabbitmq: %w", err)
	}
	o.VirtualHost = cmp.Or(o.VirtualHost, "/") //arch:ok RabbitMQ's name for its first one
	t := &Target{options: o, encoder: e, inbox: make(chan *outbound), stopping: make(chan struct{}), id: rand.Text()[:12]}
	t.refusedKeys, t.refusedSize = map[string]struct{}{}, math.MaxInt
	return t, nil
}

// Open starts connecting.
func (t *Target) Open(link bridge.Link) error {
	t.link, t.recovery.Report = link, link.Down
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.running.Go(t.run)
	return nil
}

// Send sends a message. It blocks while many are in flight, and while there is no connection.
func (t *Target) Send(m *bridge.Message, done func(error)) {
	s, err := t.encoder.encode(m)
	if err != nil {
		done(bridge.Malformed(err))
		return
	}
	s.done = done
	m.SetDestination(s.key)
	select {
	case t.inbox <- s:
	case <-t.stopping:
	}
}

// Close waits for in-flight messages until ctx is done.
func (t *Target) Close(ctx context.Context) error {
	if t.cancel == nil {
		return nil
	}
	close(t.stopping)
	stop := context.AfterFunc(ctx, t.cancel)
	defer stop()
	t.running.Wait()
	t.cancel()
	return nil
}

// run maintains a connection to one of the addresses and publishes on it. It is started by Open and stopped
// by Close.
func (t *Target) run() {
	for i := 0; ; i++ {
		c, err := t.connect(t.options.Addresses[i%len(t.options.Addresses)])
		served := err == nil
		if served {
			err = t.serve(c)
			c.close()
		}
		if wakeup.IsClosed(t.stopping) {
			return
		}
		if served && (t.isolate(err) || t.suspect(err)) {
			i--                 // the same node
			t.unverified = true // so that the next messages are published one at a time
			continue
		}
		t.unverified = true
		if served || (i+1)%len(t.options.Addresses) == 0 {
			t.recovery.Failed(t.stopping, t.explain(err))
		} else {
			t.link.Down(t.explain(err)) // the next address may work
		}
	}
}

var _ bridge.Target = (*Target)(nil)
