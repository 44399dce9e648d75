package mqtt_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Devices publish to a consumer group. Workers of all kinds come and go, and acknowledge late, out of order, negatively or
// never. The disk stalls, fills up and fails, ACLs change, the group is declared again, and the server crashes. The
// promises are:
//
//   - Every acknowledged message ends up acknowledged by a worker, or as a dead letter.
//   - With an order, a key's unacknowledged messages are with one worker, and none is sent before an earlier one.
//   - A QoS 0 message keeps its key with its worker until that acknowledges a later message or leaves, or for a second
//     after another worker has joined. No other message is sent at QoS 0.
//   - A message is with one worker at a time. Only a crash or a failed write repeats one that is finished.
//   - A message that was sent at QoS 2 never goes to another session.
//   - A PUBACK from an earlier connection of a session removes no other message, whatever else that session subscribes to.
//   - A worker gets only what its ACL allows, and is not idle while there is a message that it could get.
func TestConsumerGroupHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 25, 100, 10_000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newGroupHistory(t, seed)
				defer h.resumeDisk()
				for i := 0; i < 200 && !t.Failed(); i++ {
					h.step()
					h.settle()
				}
				if !t.Failed() {
					h.drainAndCheck()
				}
			})
		})
	}
}

type groupHistory struct {
	*testkit.Scenario
	random   *rand.Rand
	stored   bool
	lowest   byte // QoS of the messages
	order    mqtt.ConsumerOrder
	declared *testkit.GroupDeclaration
	acl      *testkit.WorkerACL
	devices  [3]*testkit.RawClient
	workers  []*groupWorker
	messages []*groupMessage // by number, which is also the payload and the publisher's packet identifier

	resume   func() // nil unless the disk is stalled
	failing  bool
	mayPause bool // the group may be waiting for a backlog from before its declaration
	repeats  bool // there was a crash or a failed write
	sessions int
	joinedAt time.Time // of the last worker
	events   []string

	lettersMu sync.Mutex
	letters   []int
}

type groupMessage struct {
	topic, key         string
	qos                byte
	accepted, finished bool
	returns            int
	boundTo            int    // the session that has got it at QoS 2
	overtaken          string // describes a later message of its key that was sent first
}

type groupWorker struct {
	id       string
	version  packets.Version
	qos      byte
	line     *testkit.RawClient
	session  int // 0 if it has none
	durable  bool
	joined   bool
	inflight []*packets.Publish
	own      []*packets.Publish // in flight for its other subscription
	late     []*packets.Publish // at QoS 1, left unacknowledged by earlier connections of its session
	returned []*packets.Publish // in flight when its last connection ended
	qos0     []*qos0Delivery    // on this connection
}

// qos0Delivery is a message that the server cannot know to have arrived.
type qos0Delivery struct {
	key   string
	after []*packets.Publish // what the worker had in flight
	until time.Time          // when its key is free to move; zero if that is not known yet
}

// releaseKeys frees the keys of the workers' QoS 0 messages after a delay.
func releaseKeys(delay time.Duration, workers ...*groupWorker) {
	for _, w := range workers {
		for _, d := range w.qos0 {
			if d.until.IsZero() || delay == 0 {
				d.until = time.Now().Add(delay)
			}
		}
	}
}

func (w *groupWorker) mayStillGet(key string) bool {
	return slices.ContainsFunc(w.qos0, func(d *qos0Delivery) bool { return d.key == key && (d.until.IsZero() || time.Now().Before(d.until)) })
}

func (h *groupHistory) recordJoin() {
	h.joinedAt = time.Now()
	releaseKeys(time.Second, h.workers...)
}

func newGroupHistory(t *testing.T, seed uint64) *groupHistory {
	t.Helper()
	h := &groupHistory{
		Scenario: &testkit.Scenario{Disk: testkit.NewDisk(), T: t, Version: packets.V5, StartOptions: testkit.QuietOptions()}, random: rand.New(rand.NewPCG(seed, 3)),
		order: mqtt.ConsumerOrder(seed % 3), stored: seed%7 != 0, lowest: byte(seed % 2), acl: new(testkit.WorkerACL), messages: []*groupMessage{{finished: true}},
	}
	for i := range 4 {
		h.workers = append(h.workers, &groupWorker{id: fmt.Sprint("w", i), version: []packets.Version{packets.V5, packets.V5, packets.V311, packets.V31}[i]})
	}
	h.startServer()
	return h
}

func (h *groupHistory) logf(format string, args ...any) {
	h.events = append(h.events, fmt.Sprintf(format, args...))
}

func (h *groupHistory) fault(format string, args ...any) {
	h.T.Helper()
	if !h.T.Failed() {
		h.T.Errorf("%s\norder %v, stored %t, after:\n%s", fmt.Sprintf(format, args...), h.order, h.stored, strings.Join(h.events, "; "))
	}
}

func (h *groupHistory) startServer() {
	d := &testkit.GroupDeclaration{Name: "g"}
	d.Options = mqtt.ConsumerGroupOptions{Filter: "t/#", Order: h.order, MaximumAttempts: 3, DeadLetter: func(_ context.Context, all []mqtt.DeadLetter) error {
		h.lettersMu.Lock()
		defer h.lettersMu.Unlock()
		if h.declared != d {
			return testkit.ErrCrashed
		}
		for _, l := range all {
			h.letters = append(h.letters, testkit.NumberOfPayload(l.Packet))
		}
		return nil
	}}
	h.setDeclared(d)
	h.Server = h.ServeIf(h.T, h.stored, h.StartOptions, d, h.acl)
	if h.stored && h.random.IntN(2) == 0 {
		mqtt.ForceHolding(h.Server.Server, batchingModes[h.random.IntN(len(batchingModes))])
	}
	for i := range h.devices {
		h.devices[i] = h.dial(testkit.CleanConnect(packets.V5, fmt.Sprint("d", i)))
	}
}

func (h *groupHistory) setDeclared(d *testkit.GroupDeclaration) {
	h.lettersMu.Lock()
	defer h.lettersMu.Unlock()
	h.declared = d
}

func (h *groupHistory) dial(pk *packets.Connect) *testkit.RawClient {
	l := &testkit.RawClient{Conn: h.Conn(h.T)}
	go l.Read(pk.Version)
	h.send(l, pk.Version, pk)
	return l
}

func (h *groupHistory) send(l *testkit.RawClient, v packets.Version, pk packets.Packet) {
	b, err := pk.Append(nil, v)
	if err != nil {
		h.T.Fatal(err)
	}
	_, _ = l.Conn.Write(b) // settle finds out if the server has closed it
	synctest.Wait()
}

func (h *groupHistory) step() {
	w, healthy := h.workers[h.random.IntN(len(h.workers))], h.resume == nil && !h.failing
	switch n := h.random.IntN(100); {
	case n < 3:
		h.logf("publish to %s", w.id)
		h.send(h.devices[0], packets.V5, &packets.Publish{Topic: w.id, Payload: fmt.Append(nil, "own ", len(h.events)), QoS: 1, PacketID: ownPacketID})
	case n < 32:
		h.publishOne()
	case n < 38 && w.line != nil && len(w.late) > 0:
		h.acknowledge(w, w.late[0])
		w.late = w.late[1:]
	case n < 50 && len(w.own) > 0:
		h.acknowledge(w, w.own[0])
	case n < 62:
		h.answer(w, n == 32)
	case n < 74 && healthy && (w.line == nil || n == 62):
		h.connectWorker(w)
	case n < 74:
		testkit.Advance(2 * time.Millisecond)
	case n < 80 && w.line != nil:
		h.logf("%s closes", w.id)
		h.lose(w)
	case n < 82 && healthy && w.line != nil:
		h.setJoined(w, !w.joined)
	case n < 84 && healthy && w.line == nil && w.session != 0:
		h.logf("the session of %s is deleted", w.id)
		_ = h.DeleteSession(w.id) // it may have ended with its connection
		w.session = 0
	case n < 85:
		h.logf("the ACL is on: %t", !h.acl.On.Load())
		h.acl.On.Store(!h.acl.On.Load())
		releaseKeys(0, h.workers...)
		h.RecheckAccess()
	case n < 86 && healthy:
		h.redeclare()
	case n < 88 && h.resume == nil:
		h.logf("time passes")
		for range []int{2, 33}[n%2] {
			testkit.Advance(time.Second)
			h.settle()
		}
	case n < 97 && h.stored:
		h.disturbDisk(n)
	case n < 99 && h.stored:
		h.crashServer()
	}
}

// ownPacketID is the publisher's packet identifier for a message that is not for the group.
const ownPacketID = 60_000

// acknowledge sends a PUBACK that must not affect the group.
func (h *groupHistory) acknowledge(w *groupWorker, pk *packets.Publish) {
	h.logf("%s sends PUBACK %d for %s", w.id, pk.PacketID, pk.Payload)
	for _, other := range slices.Concat(w.inflight, w.own) {
		if other.QoS == 1 && other.PacketID == pk.PacketID && !slices.Equal(other.Payload, pk.Payload) {
			h.fault("the PUBACK of %s for %s removes %s", w.id, pk.Payload, other.Payload)
		}
	}
	w.own = slices.DeleteFunc(w.own, func(other *packets.Publish) bool { return other.PacketID == pk.PacketID })
	h.send(w.line, w.version, &packets.Puback{PacketID: pk.PacketID})
}

// redeclare removes the group and adds it again, with nothing published in between.
func (h *groupHistory) redeclare() {
	if slices.ContainsFunc(h.workers, func(w *groupWorker) bool { return w.qos == 2 }) {
		return // what a session has at QoS 2 is not the group's while that is removed
	}
	h.logf("the group is declared again")
	h.recordJoin()
	releaseKeys(0, h.workers...)
	h.declared.Group.Remove()
	synctest.Wait()
	if err := h.declared.Attach(h.Server.Server); err != nil {
		h.T.Fatal(err)
	}
}

func (h *groupHistory) disturbDisk(n int) {
	switch {
	case h.resume != nil || h.failing:
		h.heal()
	case n < 92:
		h.logf("the disk stalls")
		h.resume = h.Stop()
	case n < 95:
		h.logf("the disk fails (%d)", n)
		h.failing, h.repeats = true, true
		[]func(){func() { h.Fail(testkit.ErrDisk) }, func() { h.FailUnsure(testkit.ErrDisk) }, func() { h.Fail(kv.ErrNoSpace) }}[n-92]()
	}
}

func (h *groupHistory) resumeDisk() {
	if h.resume != nil {
		h.resume()
		h.resume = nil
	}
}

func (h *groupHistory) heal() {
	h.logf("the disk works")
	if h.resumeDisk(); h.failing {
		h.Fail(nil)
		for range 70 { // the store is reopened and repaired
			testkit.Advance(time.Second)
			h.settle()
		}
		h.failing = false
	}
}

func (h *groupHistory) crashServer() {
	h.logf("crash")
	h.Mu.Lock()
	h.Servers++ // a stalled write is lost too
	h.Mu.Unlock()
	h.setDeclared(nil)
	h.settle()
	for _, w := range h.workers {
		if w.line != nil {
			h.lose(w)
		}
	}
	h.Fail(nil)
	h.resumeDisk()
	h.failing, h.repeats = false, true
	h.Close()
	h.startServer()
}

func (h *groupHistory) publishOne() {
	n, device := len(h.messages), h.random.IntN(len(h.devices))
	m := &groupMessage{topic: fmt.Sprint("t/", h.random.IntN(4)), qos: []byte{h.lowest, 1, 1, 1, 2, 2}[h.random.IntN(6)]}
	m.key = []string{fmt.Sprint("message ", n), m.topic, fmt.Sprint("d", device)}[h.order]
	h.messages = append(h.messages, m)
	if _, connected := h.Client(fmt.Sprint("d", device)); !connected {
		h.devices[device] = h.dial(testkit.CleanConnect(packets.V5, fmt.Sprint("d", device)))
	}
	h.logf("publish %d (%s, QoS %d)", n, m.key, m.qos)
	pk := &packets.Publish{Topic: m.topic, Payload: []byte(strconv.Itoa(n)), QoS: m.qos}
	if m.qos > 0 {
		pk.PacketID = uint16(n)
	}
	h.send(h.devices[device], packets.V5, pk)
}

func (h *groupHistory) connectWorker(w *groupWorker) {
	if w.line != nil && h.random.IntN(2) == 0 {
		h.lose(w)
	}
	pk, wasDurable := testkit.CleanConnect(w.version, w.id), w.durable
	if w.durable = h.random.IntN(3) > 0; w.durable {
		pk = testkit.DurableConnect(w.version, w.id)
	}
	if w.version == packets.V5 {
		pk.Properties.ReceiveMaximum = uint16(1 + h.random.IntN(4))
	}
	h.logf("%s connects (durable %t, window %d)", w.id, w.durable, pk.Properties.ReceiveMaximum)
	h.forget(w)
	h.recordJoin()
	w.line = h.dial(pk)
	testkit.Advance(5 * time.Millisecond) // for held commits
	synctest.Wait()
	w.line.Mu.Lock()
	connack := w.line.In[0].(*packets.Connack)
	w.line.Mu.Unlock()
	if w.session == 0 || !w.durable || !wasDurable || !connack.SessionPresent && w.version != packets.V31 {
		h.sessions++
		w.session, w.joined, w.late = h.sessions, false, nil
	}
	if h.random.IntN(2) == 0 {
		h.logf("%s subscribes to its own topic", w.id)
		h.send(w.line, w.version, &packets.Subscribe{PacketID: 2, Subscriptions: []packets.Subscription{{Filter: w.id, QoS: 1}}})
	}
	h.settle()
	if !w.joined || h.repeats {
		h.setJoined(w, true)
	}
}

func (h *groupHistory) setJoined(w *groupWorker, joined bool) {
	if w.joined = joined; !joined {
		h.logf("%s unsubscribes", w.id)
		releaseKeys(0, w)
		h.send(w.line, w.version, &packets.Unsubscribe{PacketID: 1, Filters: []string{testkit.GroupFilter}})
		return
	}
	if h.random.IntN(8) == 0 { // it is refused
		h.send(w.line, w.version, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: testkit.GroupFilter}}})
	}
	h.recordJoin()
	w.qos = []byte{1, 1, 1, 2, 2}[h.random.IntN(5)]
	h.logf("%s subscribes at QoS %d", w.id, w.qos)
	h.send(w.line, w.version, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: testkit.GroupFilter, QoS: w.qos}}})
}

func (h *groupHistory) lose(w *groupWorker) {
	_ = w.line.Conn.Close() // the server may have closed it first
	h.forget(w)
	synctest.Wait()
}

// forget records that the worker's connection has ended.
func (h *groupHistory) forget(w *groupWorker) {
	for _, pk := range w.inflight {
		h.messages[testkit.NumberOfPayload(pk)].returns++
	}
	w.late = slices.DeleteFunc(slices.Concat(w.late, w.inflight, w.own), func(pk *packets.Publish) bool { return pk.QoS != 1 })
	w.line, w.returned, w.inflight, w.own, w.qos0 = nil, w.inflight, nil, nil, nil
}

// answer acknowledges one of the worker's messages, usually the oldest.
func (h *groupHistory) answer(w *groupWorker, rejects bool) {
	if len(w.inflight) == 0 {
		return
	}
	i, code := 0, packets.CodeSuccess
	if h.random.IntN(5) == 0 {
		i = h.random.IntN(len(w.inflight))
	}
	pk := w.inflight[i]
	w.inflight = slices.Delete(w.inflight, i, i+1)
	if m := h.messages[testkit.NumberOfPayload(pk)]; (rejects || h.random.IntN(15) == 0) && w.version == packets.V5 {
		code, m.returns, m.overtaken = packets.ErrUnspecified, rejected, ""
	} else {
		m.finished = true
	}
	for _, d := range w.qos0 {
		if !slices.Contains(d.after, pk) {
			d.until = time.Now()
		}
	}
	h.logf("%s answers %s with 0x%02X", w.id, pk.Payload, byte(code))
	if pk.QoS == 1 {
		h.send(w.line, w.version, &packets.Puback{PacketID: pk.PacketID, Code: code})
	} else {
		h.send(w.line, w.version, &packets.Pubrec{PacketID: pk.PacketID, Code: code})
	}
}

// rejected is the value of groupMessage.returns from a negative acknowledgment on.
const rejected = 1000

func (h *groupHistory) settle() {
	for busy := true; busy; {
		synctest.Wait()
		busy = false
		h.lettersMu.Lock()
		for _, n := range h.letters {
			h.logf("dead letter %d", n)
			h.messages[n].finished = true
		}
		h.letters = nil
		h.lettersMu.Unlock()
		for _, d := range h.devices {
			for _, pk := range d.Take() {
				h.handleAtDevice(d, pk)
				busy = true
			}
		}
		busy = h.settleWorkers() || busy
	}
	if h.declared == nil {
		return
	}
	if h.resume == nil && !h.failing && !mqtt.HoldsCommits(h.Server.Server) {
		if !h.mayPause {
			h.checkIdleWorkers()
		}
		if n := h.Stats().Deliveries.Unaccounted(); n != 0 && !h.repeats {
			h.fault("%d deliveries are unaccounted for: %+v", n, h.Stats().Deliveries)
		}
	}
}

func (h *groupHistory) handleAtDevice(d *testkit.RawClient, pk packets.Packet) {
	switch pk := pk.(type) {
	case *packets.Puback:
		if pk.PacketID != ownPacketID {
			h.messages[pk.PacketID].accepted = !pk.Code.Failed()
		}
	case *packets.Pubrec:
		if h.messages[pk.PacketID].accepted = !pk.Code.Failed(); !pk.Code.Failed() {
			h.send(d, packets.V5, &packets.Pubrel{PacketID: pk.PacketID})
		}
	}
}

// settleWorkers handles what the workers have received, in the order of publication.
func (h *groupHistory) settleWorkers() (busy bool) {
	received := map[*groupWorker][]*packets.Publish{}
	var releases []func()
	for _, w := range h.workers {
		_, connected := h.Client(w.id)
		for _, pk := range w.line.Take() {
			switch busy = true; pk := pk.(type) {
			case *packets.Publish:
				if pk.Topic == w.id {
					w.own = append(w.own, pk)
				} else if connected || pk.QoS != 1 {
					received[w] = append(received[w], pk)
				}
			case *packets.Pubrel:
				l := w.line
				releases = append(releases, func() { h.send(l, w.version, &packets.Pubcomp{PacketID: pk.PacketID}) })
			}
		}
		if w.line != nil && !connected {
			h.logf("%s was disconnected", w.id)
			h.forget(w)
		}
	}
	for len(received) > 0 {
		w := h.nextReceiver(received)
		h.receive(w, received[w][0])
		if received[w] = received[w][1:]; len(received[w]) == 0 {
			delete(received, w)
		}
	}
	for _, release := range releases {
		release()
	}
	return busy
}

// nextReceiver picks a worker whose next message follows none that another worker has received in the same instant.
func (h *groupHistory) nextReceiver(received map[*groupWorker][]*packets.Publish) (next *groupWorker) {
	for _, w := range h.workers {
		if len(received[w]) == 0 {
			continue
		}
		next = w
		n := testkit.NumberOfPayload(received[w][0])
		precedes := func(pk *packets.Publish) bool {
			return testkit.NumberOfPayload(pk) < n && h.messages[testkit.NumberOfPayload(pk)].key == h.messages[n].key
		}
		if !slices.ContainsFunc(h.workers, func(other *groupWorker) bool { return other != w && slices.ContainsFunc(received[other], precedes) }) {
			break
		}
	}
	return next
}

// holder returns the worker that has a message for which f is true, or nil.
func (h *groupHistory) holder(f func(n int) bool) *groupWorker {
	for _, w := range h.workers {
		if slices.ContainsFunc(w.inflight, func(pk *packets.Publish) bool { return f(testkit.NumberOfPayload(pk)) }) {
			return w
		}
	}
	return nil
}

func (h *groupHistory) isDenied(w *groupWorker, m *groupMessage) bool {
	return h.acl.On.Load() && w.id == "w0" && m.topic == "t/0"
}

func (h *groupHistory) receive(w *groupWorker, pk *packets.Publish) {
	n := testkit.NumberOfPayload(pk)
	m := h.messages[n]
	h.logf("%s gets %d at QoS %d", w.id, n, pk.QoS)
	switch other := h.holder(func(i int) bool { return h.messages[i].key == m.key }); {
	case other != nil && (other != w || h.holder(func(i int) bool { return i == n }) != nil):
		h.fault("%s got %d while %s has its key", w.id, n, other.id)
	case (m.finished || m.returns >= rejected) && !h.repeats:
		h.fault("%s got %d, which is finished", w.id, n)
	case m.boundTo != 0 && m.boundTo != w.session:
		h.fault("%s got %d, which another session had at QoS 2", w.id, n)
	case h.isDenied(w, m) && !pk.Dup:
		h.fault("%s got %d against its ACL", w.id, n)
	case !h.acl.On.Load() && slices.ContainsFunc(h.workers, func(other *groupWorker) bool { return other != w && other.mayStillGet(m.key) }):
		h.fault("%s got %d, which may overtake a QoS 0 message", w.id, n)
	case pk.QoS > m.qos || pk.QoS == 0 && m.qos > 0 || pk.QoS == 2 && h.order != mqtt.Unordered:
		h.fault("%s got %d at QoS %d", w.id, n, pk.QoS)
	}
	for i, earlier := range h.messages[:n] {
		if w.line == nil && slices.ContainsFunc(w.returned, func(had *packets.Publish) bool { return testkit.NumberOfPayload(had) == i }) {
			continue // both came on the connection that has just ended
		}
		if earlier.key == m.key && !earlier.finished && earlier.returns < rejected && h.holder(func(j int) bool { return i == j }) == nil {
			earlier.overtaken = fmt.Sprintf("%s got %d before %d", w.id, n, i)
		}
	}
	if pk.QoS == 2 {
		m.boundTo = w.session
	}
	if pk.QoS == 0 && w.line != nil && h.order != mqtt.Unordered {
		w.qos0 = append(w.qos0, &qos0Delivery{key: m.key, after: slices.Clone(w.inflight)})
	}
	if pk.QoS == 0 {
		m.finished = true
	} else if w.line != nil {
		w.inflight = append(w.inflight, pk)
	}
}

func (h *groupHistory) checkIdleWorkers() {
	var keys []string // those whose next message has been checked
	for n, m := range h.messages {
		if m.finished && !h.repeats || m.returns >= rejected || slices.Contains(keys, m.key) {
			continue
		}
		if !m.finished {
			keys = append(keys, m.key)
		}
		mayBeBound := m.boundTo != 0 || m.qos == 2 && h.order == mqtt.Unordered && (h.repeats || slices.ContainsFunc(h.workers, func(w *groupWorker) bool { return w.qos == 2 }))
		if m.finished || !m.accepted || mayBeBound || h.holder(func(i int) bool { return h.messages[i].key == m.key }) != nil {
			continue
		}
		for _, w := range h.workers {
			repeatsUnderACL := h.repeats && h.acl.On.Load()
			if w.line != nil && w.joined && len(w.inflight)+len(w.own) == 0 && !h.isDenied(w, m) && !repeatsUnderACL && !h.waitsForHash() {
				h.fault("%s is idle, although %d waits", w.id, n)
			}
		}
	}
}

// waitsForHash reports whether a message may be for one particular worker, because of messages at QoS 0.
func (h *groupHistory) waitsForHash() bool {
	isBusy := func(w *groupWorker) bool { return len(w.qos0) > 0 && len(w.inflight)+len(w.own) > 0 }
	return h.order != mqtt.Unordered && h.lowest == 0 && (h.repeats || time.Since(h.joinedAt) < 3*time.Second || slices.ContainsFunc(h.workers, isBusy))
}

// drainAndCheck replaces all workers by a new one, as a deployment does.
func (h *groupHistory) drainAndCheck() {
	h.heal()
	for _, w := range h.workers {
		if w.line != nil {
			h.lose(w)
		}
		_ = h.DeleteSession(w.id) // it may have none
		h.settle()
	}
	w := &groupWorker{id: "last", version: packets.V5, qos: 1, session: -1, joined: true}
	h.workers = []*groupWorker{w}
	w.line = h.dial(testkit.CleanConnect(w.version, w.id))
	h.send(w.line, w.version, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: testkit.GroupFilter, QoS: 1}}})
	for range 3 {
		testkit.Advance(time.Second)
		for h.settle(); len(w.inflight) > 0; h.settle() {
			h.answer(w, false)
		}
	}
	var errs []error
	for n, m := range h.messages {
		if m.accepted && !m.finished {
			errs = append(errs, fmt.Errorf("message %d is lost", n))
		}
		if m.accepted && m.overtaken != "" {
			errs = append(errs, errors.New(m.overtaken))
		}
	}
	if info := h.declared.Group.Info(); info.Messages != 0 || info.Bytes != 0 {
		errs = append(errs, fmt.Errorf("the queue is not empty: %+v", info))
	}
	if err := errors.Join(errs...); err != nil {
		h.fault("%v", err)
	}
}

// Workers as people write them store readings in a database, with timeouts and dead letters on. The database goes down
// several times or fails at random, workers are redeployed, one may be broken throughout, and one device or many send
// malformed readings. The promises are:
//
//   - Every valid reading is stored, each key's in order, and none becomes a dead letter. That also holds if the workers
//     acknowledge heartbeats during an outage, which need no database.
//   - After an outage, the backlog takes only a few more rounds of acknowledgments than it would at the full rate.
//   - Other keys are served while malformed readings are queued, and those become dead letters if other traffic continues.
//     Only a failure reveals a malformed reading, so others may wait for two failures per affected key, but not for the retries.
//     Without an order, a device's topic counts as its key. Once a device is known to send only malformed readings, others
//     wait for at most two failures, however long it continues.
//   - A PUBACK from an earlier connection matches no other message, whatever the session and the ClientID are.
func TestHistoriesOfFailingGroupWorkers(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 3, 15, 1500) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			o := mqtt.ConsumerGroupOptions{Order: mqtt.OrderByTopic, AckTimeout: 3 * time.Second}
			if seed%5 < 2 {
				o.Order = mqtt.Unordered
			}
			testkit.WithGroup(t, testkit.QuietOptions(), o, func(_ *testing.T, sc *testkit.GroupScenario) {
				b := testkit.NewBackEnd(sc, seed)
				events := []func(){b.Outage, b.Outage, b.MalformedRun, b.UnreliableDatabase, b.FaultyDevice}
				for _, i := range b.Random.Perm(len(events)) {
					events[i]()
				}
				b.OutageWithHeartbeats()
			})
		})
	}
}
