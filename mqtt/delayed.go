package mqtt

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/delayed"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Delayed messages are scheduled by package internal/delayed, which has the overview. This file has their public
// API and accepts them from publishers; delayed_host.go publishes them when they are due.

const delayedNotebook = "delayed"

// MaximumDelay is the longest delay that a message to $delayed/ may have.
const MaximumDelay = 4_294_967 * time.Second

// DelayedMessage is a pending message that was published to $delayed/.
type DelayedMessage struct {
	// ID identifies the message for DeleteDelayed.
	ID int64
	// Due is when it will be published.
	Due time.Time
	// Publish holds the message, with its target topic: without $delayed/ and the time.
	Publish packets.Publish
	// ClientID, Username, Listener and Remote describe the publisher.
	ClientID, Username, Listener string
	Remote                       Remote
}

// DelayedStats are the statistics of delayed messages.
type DelayedStats struct {
	// Messages and Bytes are the number and size of the pending messages.
	Messages, Bytes int64
	// Published counts the messages that were published when due, since the server started. Dropped counts
	// those that an ACL, a ban or a hook rejected at that point. Refused counts those that exceeded a limit
	// or could not be stored.
	Published, Dropped, Refused int64
	// Postponed is the number of messages that are due but blocked, for example by a full queue or store.
	Postponed int64
}

func (s *Server) isDelayed(topic string) bool {
	return topic != "" && topic[0] == '$' && s.hasNamePrefix(topic)
}

// hasNamePrefix is separate so that isDelayed is inlined.
func (s *Server) hasNamePrefix(topic string) bool { return s.Prefixes().ParseName(topic).Kind != 0 }

// delay replaces distribute for a message to $delayed/. It checks the ACL for the target topic, unless a hook
// has rewritten the topic to $delayed/. In that case sentTo is the original topic, which the ACL has already
// allowed.
func (p *publisher) delay(set *hookSet, pub *publication, pk *packets.Publish, sentTo string) error {
	s, c := p.server, p.client
	later := *pk
	parsed := topics.DelayedPrefix.ParseName(pk.Topic)
	when, topic := parsed.Argument, parsed.Topic
	later.Topic = topic
	due, date, err := s.dueAt(when)
	if err == nil && (topic == "" || s.isDelayed(topic)) {
		err = errors.New("use a topic such as $delayed/60/a/b")
	}
	switch {
	case err != nil:
		if sentTo == "" {
			p.traffic.unchecked++
		}
		return protocolErrorf(packets.ErrTopicNameInvalid, "delayed message: %v", err)
	case sentTo == "":
		if err := p.authorize(set, &later, pub.sampled); err != nil {
			return err
		}
		later.Topic, _ = c.ns.Local(later.Topic) //arch:ok not a time
		for _, hook := range set.onDelay {
			if err := hook(c, &later); err != nil {
				return err
			}
		}
		later.Topic = c.ns.FullTopic(later.Topic)
	case isSystemTopic(topic):
		return errSystemTopic(topic)
	}
	if pub.storeFull {
		return errDueNeedsStore
	}
	if err := c.tenantOf(later.Topic).checkDelayed(c, &later); err != nil {
		return err
	}
	m := &delayed.Message{
		Due: date, Publish: later, SentTo: sentTo, Repeat: pub.mayQueueRepeat(),
		ClientID: c.clientID, Username: c.username, Listener: c.listener, Remote: c.Remote().String(), Version: c.version, Inline: c.inline,
	}
	key, value, err := s.delayed.Admit(m, due, c.detachedValues())
	if errors.Is(err, packets.ErrQuotaExceeded) && s.tenantOfDelayed(m) != "" {
		return &tenantLimitError{err}
	}
	if err != nil {
		return err
	}
	if memory := s.delayedRecords.memory; memory != nil {
		memory.Apply(func(w bucket.Writer) { w.Put(key, value) })
		s.delayed.Committed(key, 0, true)
		return nil
	}
	pub.durability = s.durabilityOf(c, topic)
	p.putRecord(commitRecord{notebook: delayedNotebook, key: key, owner: s.delayed}, value)
	return nil
}

// dueAt parses a delay in seconds or, as EMQX does, a ten-digit Unix time.
func (s *Server) dueAt(when string) (due instant, date time.Time, err error) {
	seconds, err := strconv.ParseUint(when, 10, 34)
	if err != nil || len(when) > 10 {
		return 0, date, fmt.Errorf("%.20q is not a valid delay; use a number of seconds or a ten-digit Unix time", when)
	}
	now := s.clock.WallNow()
	if date = clock.FromUnix(int64(seconds), 0); len(when) < 10 {
		date = now.Add(time.Duration(seconds) * time.Second)
	}
	switch {
	case date.Sub(now) > MaximumDelay:
		return 0, date, fmt.Errorf("the delay exceeds the maximum of %d seconds", MaximumDelay/time.Second)
	case len(when) < 10 || !date.After(now):
		return s.clock.After(max(0, date.Sub(now))), date, nil
	}
	return s.clock.Restored(clock.Nanoseconds(date)), date, nil // identical for all messages with this date, which preserves their order
}

// DelayOf returns the topic that a message to $delayed/ is published on later, and when, if it were sent now. ok is false for
// any other topic.
func (s *Server) DelayOf(topic string) (later string, due time.Time, ok bool) {
	if !s.isDelayed(topic) {
		return "", due, false
	}
	parsed := topics.DelayedPrefix.ParseName(topic)
	_, due, err := s.dueAt(parsed.Argument)
	return parsed.Topic, due, err == nil
}

// DelayedStats returns the statistics of delayed messages.
func (s *Server) DelayedStats() DelayedStats {
	s.loadOrLog()
	return DelayedStats(s.delayed.Stats())
}

// DelayedMessages calls f for the pending messages, ordered by due time, until f returns false. It starts
// after the message with the given Due and ID, or at the first if due is zero. f may keep the message, but
// must not block.
func (s *Server) DelayedMessages(due time.Time, id int64, f func(*DelayedMessage) bool) error {
	if err := s.loadForAccess(); err != nil {
		return err
	}
	return s.delayed.List(due, id, func(m *delayed.Message) bool { return f(exportDelayed(m)) })
}

// DelayedMessages is [Server.DelayedMessages] for the messages to the tenant's topics. They have full names.
func (t *Tenant) DelayedMessages(due time.Time, id int64, f func(*DelayedMessage) bool) error {
	return t.ns.server.delayed.ListLevel(t.name, due, id, func(m *delayed.Message) bool { return f(exportDelayed(m)) })
}

// DelayedIDs returns the IDs of the tenant's delayed messages, in any order, without reading the store.
func (t *Tenant) DelayedIDs() []int64 { return t.ns.server.delayed.IDs(t.name) }

func exportDelayed(m *delayed.Message) *DelayedMessage {
	return &DelayedMessage{ID: m.ID, Due: m.Due, Publish: m.Publish, ClientID: m.ClientID, Username: m.Username, Listener: m.Listener, Remote: remoteOf(m)}
}

func remoteOf(m *delayed.Message) Remote {
	remote, _ := ParseRemote(m.Remote) // an unparsable address matches no address rule
	return remote
}

// DeleteDelayed deletes delayed messages by ID, and returns how many of them were still pending. After an
// error they stay scheduled.
func (s *Server) DeleteDelayed(ctx context.Context, ids ...int64) (deleted int, err error) {
	if err := s.loadForAccess(); err != nil {
		return 0, err
	}
	return s.delayed.Delete(ctx, ids)
}
