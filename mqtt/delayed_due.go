package mqtt

import (
	"container/heap"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// So much is published in one commit.
const (
	dueMessages = 256
	dueBytes    = 1 << 20
)

// dueRetry is the longest pause before a message that could not be published is tried again.
const dueRetry = 10 * time.Second

// delayedStream identifies messages that must stay in order: those of one client to one topic or, with
// topic 0, all of that client's. Both are hashes; a collision only makes a message wait with others.
type delayedStream struct{ client, topic uint64 }

func streamOf(clientID, topic string) delayedStream {
	return delayedStream{maphash.String(hashSeed, clientID), maphash.String(hashSeed, topic) | 1}
}

// Why a message that is due waits, and later ones to its topic with it. A client would be refused and try again.
var (
	errDueNeedsRoom  = errors.New("the queue of a receiver is full, and its policy is reject_publish")
	errDueNeedsStore = errors.New("the message has to be stored, and the store is full")
)

// run is started by Serve and ends when the server begins to stop. It publishes what is due.
func (dm *delayedMessages) run() {
	if m := dm.server.members; m != nil { // QoS 0 would not wait for their links
		select {
		case <-m.ready:
		case <-dm.server.stopping:
			return
		}
	}
	for {
		due, wait := dm.takeDue()
		if len(due) > 0 && !dm.publishAll(due) {
			return
		}
		var timeout <-chan time.Time
		if len(due) > 0 || wait > 0 {
			timeout = time.After(wait)
		}
		select {
		case <-dm.server.stopping:
			return
		case <-dm.wake:
		case <-timeout:
		}
	}
}

// takeDue takes what is due from the schedule. If nothing is, wait is the time until something will be, 0 if nothing waits.
func (dm *delayedMessages) takeDue() (due []*delayedEntry, wait time.Duration) {
	now := dm.server.clock.Now()
	dm.mu.Lock()
	defer dm.mu.Unlock()
	for bytes := int64(0); len(dm.schedule) > 0 && dm.schedule[0].due <= now && len(due) < dueMessages && bytes < dueBytes; {
		due, bytes = append(due, dm.schedule[0]), bytes+dm.schedule[0].size
		heap.Pop(&dm.schedule)
	}
	if len(due) == 0 && len(dm.schedule) > 0 {
		wait = time.Duration(dm.schedule[0].due - now)
	}
	return due, wait
}

// publishAll publishes messages and removes their records. It returns false if the server stops first.
func (dm *delayedMessages) publishAll(due []*delayedEntry) bool {
	var done []*delayedEntry
	return dm.retry(len(due), func() (err error) {
		done, err = dm.publish(due)
		return err
	}) && dm.retry(len(done), func() error { return dm.remove(done) })
}

// retry calls step until it succeeds, and returns false if the server stops first.
func (dm *delayedMessages) retry(messages int, step func() error) bool {
	for s, pause := dm.server, time.Second; ; pause = min(2*pause, time.Minute) {
		err := step()
		if err == nil || errors.Is(err, ErrServerClosed) {
			return err == nil
		}
		s.log.Warn("delayed messages are due and wait for the store", "messages", messages, "err", err)
		if !s.wait(pause) {
			return false
		}
	}
}

// read returns the messages of entries; nil for one that is published, was deleted, or has to wait.
func (dm *delayedMessages) read(due []*delayedEntry) ([]*DelayedMessage, error) {
	messages := make([]*DelayedMessage, len(due))
	for i, entry := range due {
		if entry.published || dm.blockedUntil(entry) != 0 {
			continue
		}
		value, err := dm.bucket.Get(entry.key)
		if err != nil {
			return nil, err
		}
		if m, found := parseDelayed(entry.key, value); found {
			messages[i] = m
		}
	}
	return messages, nil
}

// blockedUntil returns when the earlier messages that an entry must not overtake are tried again, 0 if there are none.
func (dm *delayedMessages) blockedUntil(entry *delayedEntry) instant {
	if until := max(dm.postponed[entry.stream], dm.postponed[delayedStream{client: entry.stream.client}]); entry.due < until {
		return until
	}
	return 0
}

// publish publishes messages and notes that, in one commit. Those that are postponed go back into the schedule,
// and it returns the others. A full store takes no such notes, so only messages that need no store are
// published then.
func (dm *delayedMessages) publish(due []*delayedEntry) (done []*delayedEntry, err error) {
	s := dm.server
	err = s.Ready(context.Background())
	storeFull := errors.Is(err, ErrStoreFull) && !s.repair.rollingBack.Load()
	if storeFull {
		err = nil
	}
	if err := errors.Join(err, s.options.checkLease()); err != nil {
		return nil, err
	}
	maps.DeleteFunc(dm.postponed, func(_ delayedStream, until instant) bool { return until <= due[0].due })
	messages, err := dm.read(due)
	if err != nil {
		return nil, err
	}
	var published, dropped int64
	again := make([]instant, len(due)) // 0: it is done with
	fill := func(b *Batch) (notes []Note) {
		for i, m := range messages {
			if again[i] = dm.blockedUntil(due[i]); again[i] != 0 || m == nil {
				continue
			}
			err := dm.try(b, due[i], m, storeFull)
			switch again[i] = dm.blockedUntil(due[i]); {
			case again[i] != 0:
				continue
			case err != nil:
				dropped++
			default:
				published++
			}
			if dm.bucket.Durable() {
				notes = append(notes, Note{Key: due[i].key + publishedSuffix, Value: []byte{}})
			}
		}
		return notes
	}
	if storeFull || !slices.ContainsFunc(messages, func(m *DelayedMessage) bool { return m != nil }) {
		in := s.newPublisher(s.inline)
		fill(&Batch{in})
		in.finish()
	} else if err := dm.bucket.Publish(s.inline, fill); err != nil {
		dm.markDelivered(due)
		return nil, err
	}
	dm.mu.Lock()
	defer dm.mu.Unlock()
	for i, entry := range due {
		if again[i] == 0 {
			done = append(done, entry)
			continue
		}
		if entry.postponements == 0 {
			dm.stats.Postponed++
		}
		entry.due, entry.postponements = again[i], min(entry.postponements, math.MaxUint8-1)+1
		dm.scheduleLocked(entry)
	}
	dm.stats.Published += published
	dm.stats.Dropped += dropped
	return done, nil
}

// markDelivered follows a failed commit. Messages that needed no store have reached all their receivers,
// and must not be published again.
func (dm *delayedMessages) markDelivered(due []*delayedEntry) {
	dm.mu.Lock()
	defer dm.mu.Unlock()
	for _, entry := range due {
		if entry.delivered && !entry.published {
			entry.published = true
			dm.stats.Published++
		}
	}
}

// remove removes messages that are done with.
func (dm *delayedMessages) remove(done []*delayedEntry) error {
	if len(done) == 0 {
		return nil
	}
	var notes []Note
	for _, entry := range done {
		notes = append(notes, entry.removal()...)
	}
	if err := dm.bucket.Write(context.Background(), notes...); err != nil {
		return err
	}
	dm.mu.Lock()
	defer dm.mu.Unlock()
	for _, entry := range done {
		dm.removeLocked(entry)
	}
	return nil
}

// try publishes a message that is due. One that may pass later is postponed, and so are those that must not overtake it.
func (dm *delayedMessages) try(b *Batch, entry *delayedEntry, m *DelayedMessage, storeFull bool) error {
	s, topic := dm.server, m.Publish.Topic
	err := b.publishDelayed(m, entry, storeFull)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errDueNeedsRoom), errors.Is(err, errDueNeedsStore):
		dm.postponed[entry.stream] = s.clock.After(min(time.Second*time.Duration(1+int(entry.postponements)/4), dueRetry))
	case errors.Is(err, packets.ErrServerUnavailable), errors.Is(err, errQueueClosed): // such as an access source that is down
		dm.postponed[delayedStream{client: entry.stream.client}] = s.clock.After(dueRetry)
	default:
		b.p.countRefused(b.p.lookup(topic).watched)
		s.stats.drop(refusalReason(err), nil)
		if s.limitedInfo.allows() {
			s.log.Info("delayed message refused when it was due", "client_id", m.ClientID, "username", m.Username, "topic", topic, "err", err)
		}
		return err
	}
	if entry.postponements == 0 && s.limitedWarnings.allows() {
		s.log.Warn("delayed message postponed", "client_id", m.ClientID, "topic", topic, "err", err)
	}
	return err
}

// publishDelayed publishes a due message as if its client had just sent it. All checks of a due message
// happen here: its publisher must not be banned or deleted, the ACL applies, and OnPublish hooks run unless
// they delayed the message themselves.
func (b *Batch) publishDelayed(m *DelayedMessage, entry *delayedEntry, storeFull bool) error {
	in, s := b.p, b.p.server
	in.client = m.publisher(s, entry.values)
	if self := s.registry.find(m.ClientID); self != in.self { // No Local is based on the ClientID [MQTT-3.8.3-3]
		in.self, in.routes, in.last = self, nil, nil
	}
	set, rt := in.client.hooks(), in.lookup(m.Publish.Topic)
	pub := publication{router: &in.router, from: in.client, due: true, storeFull: storeFull}
	err := errHookPanic
	s.guard(func() {
		if revoked := set.checkRevocation(in.client); revoked != nil {
			err = revoked
			return
		}
		if m.sentTo == "" {
			_, err = in.distribute(set, &pub, rt, &m.Publish, nil)
			return
		}
		sent := m.Publish
		sent.Topic = m.sentTo
		if denied := in.authorize(set, &sent, false); denied != nil {
			err = denied
			return
		}
		_, err = in.fanOut(set, &pub, rt, &m.Publish, nil)
	})
	entry.delivered = err == nil && pub.needsNoStore
	return err
}

// admitDue replaces admit for a delayed message. Conditions that would reject a client's message postpone
// this one instead.
func (p *publisher) admitDue(to *route, pub *publication) error {
	s := p.server
	if pub.needsNoStore = !s.needsStore(to, pub); pub.storeFull && !pub.needsNoStore {
		return errDueNeedsStore
	}
	if pub.qos == 0 {
		return nil
	}
	if err := s.openQueuesForDue(to); err != nil {
		return err
	}
	err := p.admitByPolicy(to, pub)
	if errors.Is(err, packets.ErrQuotaExceeded) {
		return errDueNeedsRoom
	}
	return err
}

// needsStore reports whether publishing a message may write to the store.
func (s *Server) needsStore(to *route, pub *publication) bool {
	if pub.retain || to.collectors != nil || s.histories.match(pub.topic) != nil {
		return true
	}
	return pub.qos > 0 && (s.members != nil || slices.ContainsFunc(to.receivers, func(rc receiver) bool {
		return rc.group != nil || rc.session != nil && rc.qos > 0 && rc.session.backlog != nil
	}))
}

// openQueuesForDue opens the queues of the route's receivers and of all peers. If one of those failed during
// routing, the commit would be retried and the other receivers would get the message twice.
func (s *Server) openQueuesForDue(to *route) error {
	if s.members != nil {
		for _, p := range *s.members.peers.Load() {
			if p.session.openQueue() != nil {
				return errQueueClosed
			}
		}
	}
	return to.openQueues()
}
