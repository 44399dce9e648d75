package mqtt

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/mqtt/internal/history"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Message histories are stored and read by package internal/history, which has the overview. The core's part is:
//
//	messagehistory.go          options, and appending in the publisher's commit
//	messagehistory_space.go    what a history without a size limit accepts
//	messagehistory_query.go    reading and deleting from Go
//	messagehistory_replay.go   subscriptions that get old messages, then live ones

const messagesNotebook = "messages"

type seqTime = history.Time

// MessageHistory makes the server record the messages of some topics in its Store, in the publisher's commit.
// Subscribers request them with the User Property "history" or with a filter that begins with $history/.
// Programs use [Server.ReadMessageHistory].
type MessageHistory struct {
	// Name identifies the history in the Store.
	Name string
	// Filters select the topics. A message is recorded once, by the first history with a matching filter.
	Filters []string
	// MaximumAge is the retention time; 0 means no limit.
	MaximumAge time.Duration
	// MaximumBytes limits the size of the records before the Store compresses them. The oldest are deleted first, at
	// most a sixteenth of the limit at a time. The default is 1 GiB if no other limit is set. Otherwise nothing is deleted
	// for its size: like a queue without limits (see CollectorOptions), the history rejects publishers when it is full.
	MaximumBytes int64
	// MaximumMessages is how many messages are kept per topic; 0 means no limit. Older ones are deleted in
	// the background, and can be read until then.
	MaximumMessages int
}

// SizeLimit returns MaximumBytes with its default applied; 0 means no limit.
func (h MessageHistory) SizeLimit() int64 {
	if h.MaximumBytes == 0 && h.MaximumAge == 0 && h.MaximumMessages == 0 {
		return 1 << 30
	}
	return h.MaximumBytes
}

// MessageHistoryInfo is a snapshot of a MessageHistory.
type MessageHistoryInfo struct {
	// MessageHistory has no Filters if the history exists only in the Store and not in the options. Such a
	// history is not read, and stays until it is deleted.
	MessageHistory
	// Messages and Bytes are the number and size of its records.
	Messages, Bytes int64
	// Oldest is a lower bound on the time of its messages; zero if it is empty.
	Oldest time.Time
	// Kept counts the messages stored since the server started.
	Kept int64
	// Space is the size at which it rejects publishers; 0 if it has MaximumBytes or is not configured.
	Space int64
}

func (o *Options) validateMessageHistories() error {
	if _, ok := o.Store.(NoteStore); !ok && len(o.MessageHistories) > 0 {
		return errors.New("options: MessageHistories requires a Store from package hooks/storage, such as memory.NewStore")
	}
	for i, h := range o.MessageHistories {
		switch {
		case h.Name == "" || len(h.Name) > 255 || strings.Contains(h.Name, "\x00"):
			return fmt.Errorf("options: MessageHistory %q: the name must be 1 to 255 bytes long and must not contain U+0000", h.Name)
		case slices.ContainsFunc(o.MessageHistories[:i], func(other MessageHistory) bool { return other.Name == h.Name }):
			return fmt.Errorf("options: two MessageHistories are named %q", h.Name)
		case len(h.Filters) == 0:
			return fmt.Errorf("options: MessageHistory %q has no Filters", h.Name)
		case h.MaximumAge < 0 || h.MaximumBytes < 0 || h.MaximumMessages < 0:
			return fmt.Errorf("options: MessageHistory %q: limits must not be negative", h.Name)
		}
		for _, filter := range h.Filters {
			if err := validPlainFilter(filter); err != nil {
				return fmt.Errorf("options: MessageHistory %q: filter %q: %w", h.Name, filter, err)
			}
		}
	}
	return nil
}

func validPlainFilter(filter string) error {
	if _, _, shared := topics.SplitShare(filter); shared {
		return errors.New("a shared subscription is not allowed here")
	}
	return topics.ValidFilter(filter)
}

// messageHistories holds the server's histories.
type messageHistories struct {
	*history.Set
	// enabled is set once a history has been configured. It is never cleared, because subscriptions may use $history/.
	enabled  atomic.Bool
	refused  atomic.Int64 // see MessageHistoryStats
	reserves sync.Map     // a *reserve for each *history.History
}

func (hs *messageHistories) init(s *Server) {
	hs.Set = history.New(history.Options{
		Bucket: s.internalNotebook(messagesNotebook).bucket(), Clock: s.clock,
		Flush: func() { _ = s.await(new(storeChanges), DurabilityOS) }, // a failed commit has finished too
		Done:  s.done, ErrClosed: ErrServerClosed, ErrFull: ErrStoreFull, Log: s.log, AllowWarning: s.limitedWarnings.allows,
		MaximumTopics: func() int { return s.current.Load().Capabilities.MaximumHistoryTopics },
		MemoryBudget:  s.memory.limit,
		CountUsage:    s.options.Tenants,
	}, nil)
	hs.configure(s.options.MessageHistories)
}

// configure applies a list of histories, and reports whether it has the server's first one.
func (hs *messageHistories) configure(list []MessageHistory) (first bool) {
	var configs []history.Config
	for _, h := range list {
		h.Filters = slices.Clone(h.Filters)
		h.MaximumBytes = h.SizeLimit()
		configs = append(configs, history.Config(h))
	}
	hs.Configure(configs)
	return len(list) > 0 && !hs.enabled.Swap(true)
}

// SetMessageHistories replaces Options.MessageHistories, for the messages that are published after it returns. A history
// that is left out keeps its stored messages, and lower limits delete messages soon. After an error nothing has changed.
func (s *Server) SetMessageHistories(list []MessageHistory) error {
	s.currentMu.Lock()
	defer s.currentMu.Unlock()
	next := s.current.Load().Options
	next.MessageHistories = slices.Clone(list)
	for i := range list {
		next.MessageHistories[i].Filters = slices.Clone(list[i].Filters)
	}
	if err := next.validateMessageHistories(); err != nil {
		return err
	}
	s.storeOptions(next)
	s.mu.Lock()
	if s.histories.configure(list) && s.state == stateServing {
		s.goroutines.Go(s.histories.Run)
	}
	s.mu.Unlock()
	s.index.Outdate()
	return nil
}

// appendToHistory adds the publication to its commit if a history records its topic, and returns its
// receivers. Nothing may reject the message after this. A history subscription created before the message got
// its seqTime expects it from the publisher, so such subscriptions are added if to predates them.
func (p *publisher) appendToHistory(pub *publication, rt, to *route) *route {
	if !p.appendRecord(rt.history, pub) || rt.generation == p.server.index.Generation(rt.topic) {
		return to
	}
	return to.withReplays(p.lookup(rt.topic))
}

// appendRecord adds the publication's history record to its commit. h is the topic's history; if it is nil,
// appendRecord does nothing and returns false.
func (p *publisher) appendRecord(h *history.History, pub *publication) bool {
	if h == nil {
		return false
	}
	const overhead = 128 // a typical upper bound on a record's size apart from payload and properties
	record := h.Append(buffer.Borrow(len(pub.payload)+len(pub.properties)+overhead), &history.Message{
		Topic: pub.topic, Payload: pub.payload, Properties: pub.properties,
		QoS: pub.qos, Retain: pub.retain, Publisher: pub.originID, Expires: pub.expires,
	})
	pub.historyTime = record.At
	entry := commitRecord{notebook: messagesNotebook, key: record.Key, size: int64(len(record.Key) + len(record.Value)), owner: h, sender: p.client}
	p.putRecord(entry, record.Value)
	buffer.Release(record.Value)
	if pub.isSparkplug() {
		pub.recordAppended(record.Published)
	}
	return true
}

// withReplays returns a copy of the route plus the history subscriptions that only the newer route has.
func (rt *route) withReplays(newer *route) *route {
	joined := &route{topic: rt.topic, receivers: slices.Clip(rt.receivers), collectors: rt.collectors, denied: rt.denied}
	for _, rc := range newer.receivers {
		if rc.replay != nil && !slices.ContainsFunc(rt.receivers, func(old receiver) bool { return old.replay == rc.replay }) {
			joined.receivers = append(joined.receivers, rc)
		}
	}
	return joined
}

// MessageHistories describes the configured histories, followed by those that exist only in the Store.
func (s *Server) MessageHistories() []MessageHistoryInfo {
	s.loadOrLog()
	var list []MessageHistoryInfo
	for _, h := range s.histories.Infos() {
		info := MessageHistoryInfo{MessageHistory: MessageHistory(h.Config), Messages: h.Messages, Bytes: h.Bytes, Oldest: h.Oldest, Kept: h.Appended}
		if h.MaximumBytes == 0 && len(h.Filters) > 0 {
			info.Space = s.queueSpace().limit()
		}
		list = append(list, info)
	}
	return list
}

// MessageHistoryStats are the counters shared by all histories.
type MessageHistoryStats struct {
	// Refused counts the requests and subscriptions that failed with ErrHistoryTopics.
	Refused int64
	// ClockLead is how far the timestamps of new messages are ahead of the wall clock, after the clock was
	// set back.
	ClockLead time.Duration
}

// MessageHistoryStats returns the current counters.
func (s *Server) MessageHistoryStats() MessageHistoryStats {
	return MessageHistoryStats{Refused: s.histories.refused.Load(), ClockLead: s.histories.ClockLead()}
}

// HistoryProperty is the User Property with which a SUBSCRIBE requests earlier messages. HistoryTimeProperty
// is the first User Property of each such message, and holds its publication time in RFC 3339 format.
const (
	HistoryProperty     = "history"
	HistoryTimeProperty = "at"
)

// HistoryTimeLayout is the format of a recorded message's time. Times in UTC sort correctly as strings.
const HistoryTimeLayout = "2006-01-02T15:04:05.000000Z07:00"

// withTime prepends HistoryTimeProperty to encoded properties.
func withTime(properties []byte, at seqTime) []byte {
	text := at.Wall().Format(HistoryTimeLayout)
	b := make([]byte, 0, 5+len(HistoryTimeProperty)+len(text)+len(properties))
	b = append(append(b, byte(packets.PropUser), 0, byte(len(HistoryTimeProperty))), HistoryTimeProperty...)
	b = append(append(b, 0, byte(len(text))), text...)
	return append(b, properties...)
}
