package testkit

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// WorkerStyle is what a worker does with a reading that it cannot store.
type WorkerStyle string

const (
	Crashes WorkerStyle = "crashes"
	Hangs   WorkerStyle = "hangs"   // until it is disconnected
	skips   WorkerStyle = "skips"   // it leaves the reading unacknowledged, and continues
	Batches WorkerStyle = "batches" // it waits for the database, and a malformed reading crashes it with its whole batch
	threads WorkerStyle = "threads" // it waits for the database, skips a malformed reading, and keeps its work across connections
	// rollsBack waits for the database, leaves a whole batch with a malformed reading unacknowledged, and continues.
	// It thereby reorders readings itself.
	rollsBack WorkerStyle = "rolls back"
)

// BackEnd runs in rounds of one second. In each, a worker handles all that it has received.
type BackEnd struct {
	sc        *GroupScenario
	Random    *rand.Rand
	Style     WorkerStyle
	Window    int
	connect   func(clientID string) *packets.Connect
	Workers   []*BackEndWorker
	Readings  []*Reading // by payload
	open      []*Reading // see pending
	down      bool
	tolerant  bool // the workers can store malformed readings
	BadKeys   int  // how many devices send the malformed readings
	Now       int
	RoundTime time.Duration // default 1 s
	Summary   string
}

type Reading struct {
	Topic           string
	Round           int
	Malformed, Done bool
	heartbeat       bool
}

type BackEndWorker struct {
	id       string
	broken   bool // it crashes at every reading
	Line     *RawClient
	work     []*packets.Publish
	inflight map[uint16]int // on this connection
}

func NewBackEnd(sc *GroupScenario, seed uint64) *BackEnd {
	b := &BackEnd{sc: sc, Random: rand.New(rand.NewPCG(seed, 5)), Style: []WorkerStyle{Crashes, Hangs, skips, Batches, threads, rollsBack}[seed%6]}
	b.Window = []int{10, 50, 200}[b.Random.IntN(3)]
	session := []string{"anonymous", "clean", "durable", "clean start"}[b.Random.IntN(4)]
	b.connect = func(clientID string) *packets.Connect {
		switch session {
		case "anonymous":
			return CleanConnect(packets.V5, "")
		case "clean":
			return CleanConnect(packets.V5, clientID)
		}
		pk := DurableConnect(packets.V5, clientID)
		pk.CleanStart = session == "clean start"
		return pk
	}
	for i := range 1 + b.Random.IntN(3) {
		b.Workers = append(b.Workers, &BackEndWorker{id: fmt.Sprint("w", i), broken: i == 2 && b.Random.IntN(2) == 0})
	}
	b.Summary = fmt.Sprintf("%d workers (%s, %s, window %d)", len(b.Workers), b.Style, session, b.Window)
	return b
}

func (b *BackEnd) Fault(format string, args ...any) {
	b.sc.T.Helper()
	b.sc.T.Fatalf("round %d with %s: %s\n%+v", b.Now, b.Summary, fmt.Sprintf(format, args...), b.sc.Info())
}

func (b *BackEnd) Publish(n int, malformed bool) {
	for range n {
		r := &Reading{Topic: fmt.Sprint("t/", b.Random.IntN(20)), Round: b.Now, Malformed: malformed}
		if malformed {
			r.Topic = fmt.Sprint("t/broken", len(b.Readings)%b.BadKeys)
		}
		b.PublishReading(r)
	}
}

func (b *BackEnd) PublishReading(r *Reading) {
	b.sc.MustPublish(r.Topic, strconv.Itoa(len(b.Readings)), 1)
	b.Readings, b.open = append(b.Readings, r), append(b.open, r)
}

// Pending returns the readings that are neither stored nor dead letters.
func (b *BackEnd) Pending() []*Reading {
	b.open = slices.DeleteFunc(b.open, func(r *Reading) bool { return r.Done })
	return b.open
}

// timeoutRounds is how long it takes to disconnect a stalled worker and to have it back.
const timeoutRounds = 6

func (b *BackEnd) Outage() {
	b.Publish(10, false)
	b.Round()
	b.down = true
	b.Publish([]int{1, 30, 150}[b.Random.IntN(3)], false)
	perRound := b.Random.IntN(2)
	for range []int{2, 12, 50}[b.Random.IntN(3)] {
		b.Publish(perRound, false)
		b.Round()
	}
	b.down = false
	b.expectRecovery(fewRounds)
}

const (
	// fewRounds is how long a window may take to grow after an outage.
	fewRounds = 6
	// doublingRounds is how long it may take to clear readings that have been blamed. Their batches double up to 1,024.
	doublingRounds = 10
	// retryRounds is the longest failure, with a probe, the new readings and the retry.
	retryRounds = timeoutRounds + 3
	// SearchRounds is how long it takes to find a malformed reading: two tries, five splits of a window, and one try alone.
	SearchRounds = 8 * retryRounds
)

// expectRecovery checks that the backlog takes at most some rounds more than it would at the full rate.
func (b *BackEnd) expectRecovery(extraRounds int) {
	b.sc.T.Helper()
	backlog := len(b.Pending())
	for i := range timeoutRounds + extraRounds + backlog/b.Window {
		b.Round()
		if w := b.Workers[0]; i == 0 && w.Line != nil && b.Random.IntN(2) == 0 {
			w.exit() // a deployment
		}
	}
	if left := len(b.Pending()); left > 0 {
		b.Fault("%d of %d readings are left after the outage", left, backlog)
	}
}

// OutageWithHeartbeats is an outage during which a quarter of the messages succeed.
func (b *BackEnd) OutageWithHeartbeats() {
	Advance(6 * time.Minute) // the group no longer expects random failures
	b.down = true
	devices := []int{3, 6}[b.Random.IntN(2)]
	for i := range 100 {
		for j := range 3 {
			b.PublishReading(&Reading{Topic: fmt.Sprint("t/", (3*i+j)%devices), Round: b.Now})
		}
		b.PublishReading(&Reading{Topic: fmt.Sprint("t/status", i%devices), Round: b.Now, heartbeat: true})
		b.Round()
	}
	b.down = false
	b.expectRecovery(fewRounds + doublingRounds)
}

// UnreliableDatabase is an outage after which half of all commits fail for a while.
func (b *BackEnd) UnreliableDatabase() {
	for i := range 80 {
		b.down = i < 4*timeoutRounds || b.Random.IntN(2) == 0
		b.Publish(2, false)
		b.Round()
	}
	b.down = false
	b.expectRecovery(fewRounds + doublingRounds)
}

// FaultyDevice sends malformed readings faster than they can be dead-lettered, until the workers learn to store them.
func (b *BackEnd) FaultyDevice() {
	b.BadKeys = 1
	interval := []int{1, 5}[b.Random.IntN(2)]
	isLate := func(r *Reading) bool { return !r.Malformed && b.Now-r.Round > 2*retryRounds }
	for i := range SearchRounds + 3*retryRounds {
		b.Publish(2, false)
		if i%interval == 0 {
			b.Publish(1, true)
		}
		b.Round()
		if i >= SearchRounds && slices.ContainsFunc(b.Pending(), isLate) {
			b.Fault("a malformed reading every %d rounds holds up other devices", interval)
		}
	}
	b.tolerant = true
	b.expectRecovery(fewRounds + doublingRounds)
	b.tolerant = false
}

func (b *BackEnd) MalformedRun() {
	n := []int{1, 2, 12, 30}[b.Random.IntN(4)]
	b.BadKeys = []int{1, n}[b.Random.IntN(2)]
	b.Publish(b.Random.IntN(30), false)
	b.Publish(n, true)
	b.Publish(b.Random.IntN(60), false)
	failureRounds := timeoutRounds
	if b.Style == Crashes {
		failureRounds = 2 // the probe, and the crash
	}
	if b.Style == Batches {
		failureRounds = 3 // also a batch of new readings, which must not crash with the retried ones
	}
	longestWait := 5*timeoutRounds + 90/b.Window + 2*(b.BadKeys-1)*failureRounds
	if b.Style == rollsBack { // the others of its batch wait for a search by timeouts
		longestWait += SearchRounds
	}
	for start := b.Now; len(b.Pending()) > 0; b.Round() {
		left := b.Pending()
		if slices.ContainsFunc(left, func(r *Reading) bool { return !r.Malformed && b.Now-r.Round > longestWait }) {
			b.Fault("%d malformed readings of %d keys hold up other keys", n, b.BadKeys)
		}
		if b.Now-start > n*180 {
			b.Fault("%d readings are still queued after %d malformed ones", len(left), n)
		}
		if slices.ContainsFunc(left, func(r *Reading) bool { return r.Malformed }) {
			b.Publish(1, false)
		}
	}
}

func (b *BackEnd) Round() {
	b.Now++
	for _, w := range b.Workers {
		if w.Line == nil {
			w.Line, w.inflight = &RawClient{Conn: b.sc.Conn(b.sc.T)}, map[uint16]int{}
			go w.Line.Read(packets.V5)
			w.send(WithReceiveMaximum(b.connect(w.id), uint16(b.Window)),
				&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: GroupFilter, QoS: 1}}})
		}
	}
	Advance(cmp.Or(b.RoundTime, time.Second))
	synctest.Wait()
	for _, w := range b.Workers {
		b.collectDeadLetters()
		if b.receive(w) {
			b.process(w)
		}
	}
	b.collectDeadLetters()
}

func (b *BackEnd) collectDeadLetters() {
	b.sc.LettersMu.Lock()
	letters := b.sc.Letters
	b.sc.Letters = nil
	b.sc.LettersMu.Unlock()
	for _, l := range letters {
		r := b.Readings[NumberOfPayload(l.Packet)]
		r.Done = true
		if !r.Malformed {
			b.Fault("the valid reading %s is a dead letter: %s", l.Packet.Payload, l.Reason)
		}
	}
}

func (b *BackEnd) receive(w *BackEndWorker) (connected bool) {
	for _, pk := range w.Line.Take() {
		switch pk := pk.(type) {
		case *packets.Publish:
			w.work, w.inflight[pk.PacketID] = append(w.work, pk), NumberOfPayload(pk)
		case *packets.Disconnect:
			work := w.work
			w.exit()
			if b.Style == threads {
				w.work = work
			}
		}
	}
	return w.Line != nil
}

func (b *BackEnd) process(w *BackEndWorker) {
	isMalformed := func(pk *packets.Publish) bool { return b.Readings[NumberOfPayload(pk)].Malformed && !b.tolerant }
	mustWait := func(pk *packets.Publish) bool { return b.down && !b.Readings[NumberOfPayload(pk)].heartbeat }
	switch {
	case len(w.work) == 0:
		return
	case w.broken, b.Style == Batches && slices.ContainsFunc(w.work, isMalformed):
		w.exit()
		return
	case b.Style != Crashes && slices.ContainsFunc(w.work, mustWait):
		return
	case b.Style == rollsBack && slices.ContainsFunc(w.work, isMalformed):
		w.work = nil
		return
	}
	var acks []packets.Packet
	for ; len(w.work) > 0; w.work = w.work[1:] {
		if pk := w.work[0]; !mustWait(pk) && !isMalformed(pk) {
			acks = append(acks, b.store(w, pk))
		} else if b.Style == Crashes || b.Style == Hangs {
			break
		}
	}
	w.send(acks...)
	if len(w.work) > 0 && b.Style == Crashes {
		w.exit()
	}
}

func (b *BackEnd) store(w *BackEndWorker, pk *packets.Publish) *packets.Puback {
	n := NumberOfPayload(pk)
	r := b.Readings[n]
	isOvertaken := func(earlier *Reading) bool { return !earlier.Done && earlier.Topic == r.Topic }
	keepsOrder := b.sc.GroupDeclaration.Options.Order != mqtt.Unordered && b.Style != rollsBack
	if keepsOrder && slices.ContainsFunc(b.Readings[:n], isOvertaken) {
		b.Fault("reading %d is out of order", n)
	}
	if other, found := w.inflight[pk.PacketID]; found && other != n {
		b.Fault("the PUBACK for %d completes %d", n, other)
	}
	delete(w.inflight, pk.PacketID)
	r.Done = true
	return &packets.Puback{PacketID: pk.PacketID}
}

func (w *BackEndWorker) send(all ...packets.Packet) {
	var out []byte
	for _, pk := range all {
		out, _ = pk.Append(out, packets.V5)
	}
	if len(out) > 0 {
		w.Line.Conn.Write(out)
		synctest.Wait()
	}
}

func (w *BackEndWorker) exit() {
	w.Line.Conn.Close()
	w.Line, w.work = nil, nil
	synctest.Wait()
}
