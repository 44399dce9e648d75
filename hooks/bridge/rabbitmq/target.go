package rabbitmq

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
)

// Target forwards messages to RabbitMQ. Make one with New.
type Target struct {
	options Options
	encoder *encoder

	link    bridge.Link
	ctx     context.Context // of run; ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	inbox   chan *sending // to run; unbuffered, so that Send blocks when much is in flight
	leaving chan struct{} // closed when nothing more is taken
	id      string        // of this target, in the message IDs

	flight // owned by run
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
	t := &Target{options: o, encoder: e, inbox: make(chan *sending), leaving: make(chan struct{}), id: rand.Text()[:12]}
	t.failures = retry.Pauses{First: firstPause, Longest: longestPause}
	t.refusals = t.failures
	return t, nil
}

// Open begins to connect.
func (t *Target) Open(link bridge.Link) error {
	t.link = link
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
	select {
	case t.inbox <- s:
	case <-t.leaving:
	}
}

// Close waits for what is under way until ctx ends.
func (t *Target) Close(ctx context.Context) error {
	if t.cancel == nil {
		return nil
	}
	close(t.leaving)
	stop := context.AfterFunc(ctx, t.cancel)
	defer stop()
	t.running.Wait()
	t.cancel()
	return nil
}

const (
	firstPause   = 100 * time.Millisecond
	longestPause = 5 * time.Second
)

// run keeps a connection to one of the addresses and publishes. It is started by Open and
// ends with Close.
func (t *Target) run() {
	for i := 0; ; i++ {
		c, err := t.connect(t.options.Addresses[i%len(t.options.Addresses)])
		served := err == nil
		if served {
			err = t.serve(c)
			c.close()
		}
		select {
		case <-t.leaving:
			return
		default:
		}
		if served && (t.aboutMessage(err) && t.isolate(err) || t.suspect(err)) {
			i--               // the same node
			t.doubtful = true // so that the next are published one by one
			continue
		}
		t.tell(t.explain(err))
		t.doubtful = true
		if (i+1)%len(t.options.Addresses) == 0 {
			t.failures.Wait(t.leaving)
		}
	}
}

// tell reports the connection state to the bridge: nil means that RabbitMQ takes messages.
func (t *Target) tell(err error) {
	if err == nil {
		t.link.Up()
	} else {
		t.link.Down(err)
	}
}

var _ bridge.Target = (*Target)(nil)
