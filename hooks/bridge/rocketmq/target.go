package rocketmq

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
)

// Target forwards messages to RocketMQ. Make one with New.
type Target struct {
	options  Options
	encoder  *encoder
	clientID string
	host     string        // of this machine, as RocketMQ shows it
	id       [8]byte       // in the message IDs, with the number
	number   atomic.Uint32 // of the last message

	ctx     context.Context // of all connections and goroutines; ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	leaving chan struct{} // closed when nothing more is taken
	news    news

	topics    sync.Map // those that took a message
	lastTopic atomic.Pointer[string]
	flight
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
	t := &Target{options: o, encoder: e, clientID: "linnet@" + rand.Text()[:12], leaving: make(chan struct{})}
	_, _ = rand.Read(t.id[:]) // it never fails
	t.host, _ = os.Hostname() // it is only shown
	t.init()
	return t, nil
}

// Open begins to connect.
func (t *Target) Open(link bridge.Link) error {
	t.news.link = link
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
	select {
	case t.room <- struct{}{}:
		t.add(s)
	case <-t.leaving:
	}
}

// Close waits for what is under way until ctx ends, or there is no connection.
func (t *Target) Close(ctx context.Context) error {
	if t.cancel == nil {
		return nil
	}
	close(t.leaving)
	select {
	case <-t.leave():
	case <-ctx.Done():
	}
	t.cancel()
	t.running.Wait()
	return nil
}

// found notes that a topic is there.
func (t *Target) found(topic string) {
	if last := t.lastTopic.Load(); last == nil || *last != topic {
		t.topics.Store(topic, nil)
		t.lastTopic.Store(&topic)
	}
}

const (
	firstPause   = 100 * time.Millisecond
	longestPause = 5 * time.Second
)

// run keeps a connection to one of the endpoints. It is started by Open and ends with Close.
func (t *Target) run() {
	pauses := retry.Pauses{First: firstPause, Longest: longestPause}
	for i := 0; ; i++ {
		c, err := t.connect(t.options.Endpoints[i%len(t.options.Endpoints)])
		served := err == nil
		if served {
			pauses.Reset()
			t.attach(c)
			err = c.serve()
			t.attach(nil)
			c.close(err)
		}
		if t.ctx.Err() != nil {
			return
		}
		t.news.connection(t.explain("", err))
		if served || (i+1)%len(t.options.Endpoints) == 0 {
			pauses.Wait(t.ctx.Done())
		}
	}
}

// news is what the bridge knows of the other side.
type news struct {
	link bridge.Link

	mu    sync.Mutex
	away  error // why there is no connection, or why it is unusable
	stuck int   // messages that were not taken and are tried again
	why   error // of the last of them
}

// connection records the connection state; nil means that RocketMQ answers.
func (n *news) connection(err error) { n.change(func() { n.away = err }) }

// refused notes that a message was not taken; first says that it was for the first time.
func (n *news) refused(err error, first bool) {
	n.change(func() {
		n.why = err
		if first {
			n.stuck++
		}
	})
}

// settled notes the end of a message that was refused.
func (n *news) settled() { n.change(func() { n.stuck-- }) }

// change tells the link the current state.
func (n *news) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	err := n.away
	if err == nil && n.stuck > 0 {
		err = n.why
	}
	if err == nil {
		n.link.Up()
	} else {
		n.link.Down(err)
	}
}

var _ bridge.Target = (*Target)(nil)
