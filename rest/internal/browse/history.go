package browse

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/traffic"
)

const (
	// A snapshot is replaced after historyMinimumAge, or after historyPause times as long as it took to read.
	historyMinimumAge = 10 * time.Second
	historyPause      = 20
	// historyWait is how long a request waits for the first snapshot.
	historyWait = 500 * time.Millisecond
	// historyBytes limits a snapshot, in which a topic costs historyOverhead besides its name and payload.
	historyBytes    = 32 << 20
	historyOverhead = 160
)

// historySnapshot holds the last message of each topic in the histories. It is immutable.
type historySnapshot struct {
	last    map[string]*TopicPreview
	warning string // why it is incomplete
}

// historyCache reads snapshots in the background while they are in demand. Histories have no index of their
// topics, so each snapshot takes a full scan.
type historyCache struct {
	server  *mqtt.Server
	readers sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	current *historySnapshot   // nil until the first read has finished
	expires time.Time          // when current is due to be replaced
	reading chan struct{}      // closed when the running read ends; nil if there is none
	cancel  context.CancelFunc // cancels that read
	idle    *time.Timer
}

// get returns the current snapshot, and starts replacing it if it is old.
func (c *historyCache) get(ctx context.Context) *historySnapshot {
	filters := historyFilters(c.server)
	if len(filters) == 0 {
		return &historySnapshot{}
	}
	snapshot, reading := c.poll(ctx, filters)
	if snapshot == nil {
		select {
		case <-reading:
			snapshot, _ = c.poll(ctx, filters)
		case <-time.After(historyWait):
		case <-ctx.Done():
		}
	}
	if snapshot == nil {
		return &historySnapshot{warning: "Topics from message histories are still loading."}
	}
	return snapshot
}

func (c *historyCache) poll(ctx context.Context, filters map[string]bool) (snapshot *historySnapshot, reading <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return &historySnapshot{}, nil
	}
	if c.idle == nil {
		c.idle = time.AfterFunc(traffic.IdleTimeout, c.forget)
	}
	c.idle.Reset(traffic.IdleTimeout)
	if c.reading == nil && (c.current == nil || time.Now().After(c.expires)) {
		done := make(chan struct{})
		c.reading = done
		ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx)) // it outlives the request
		c.readers.Go(func() { c.replace(ctx, filters, done) })
	}
	return c.current, c.reading
}

func (c *historyCache) replace(ctx context.Context, filters map[string]bool, done chan struct{}) {
	defer close(done)
	began := time.Now()
	snapshot := readSnapshot(ctx, c.server, filters)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reading == done {
		c.cancel()
		c.current, c.reading = snapshot, nil
		c.expires = time.Now().Add(max(historyMinimumAge, historyPause*time.Since(began)))
	}
}

func (c *historyCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle != nil {
		c.idle.Stop()
		c.cancel()
	}
	c.current, c.reading = nil, nil
}

func (c *historyCache) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.forget()
	c.readers.Wait()
}

// historyFilters returns filters that cover all configured histories.
func historyFilters(server *mqtt.Server) map[string]bool {
	filters := make(map[string]bool)
	for _, info := range server.MessageHistories() {
		for _, filter := range info.Filters {
			if !strings.HasPrefix(filter, "$") {
				filter = "#"
			}
			filters[filter] = true
		}
	}
	return filters
}

func readSnapshot(ctx context.Context, server *mqtt.Server, filters map[string]bool) *historySnapshot {
	snapshot, size := &historySnapshot{last: make(map[string]*TopicPreview)}, 0
	add := func(m *mqtt.HistoryMessage) bool {
		if size += historyOverhead + len(m.Topic) + min(len(m.Payload), traffic.ValueBytes); size > historyBytes {
			snapshot.warning = fmt.Sprintf("Only %d of the topics in message histories are included.", len(snapshot.last))
			return false
		}
		snapshot.last[strings.Clone(m.Topic)] = preview("history", traffic.ValueOf(&m.Message, m.At))
		return true
	}
	for filter := range filters {
		if err := server.ReadMessageHistory(ctx, mqtt.HistoryQuery{Filter: filter, Last: 1}, add); err != nil {
			snapshot.warning = fmt.Sprintf("Topics from message histories are missing: %v.", err)
		}
	}
	return snapshot
}
