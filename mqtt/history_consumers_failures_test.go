package mqtt_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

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
			withGroup(t, quiet(), o, func(_ *testing.T, sc *groupScenario) {
				b := newBackEnd(sc, seed)
				events := []func(){b.outage, b.outage, b.malformedRun, b.unreliableDatabase, b.faultyDevice}
				for _, i := range b.random.Perm(len(events)) {
					events[i]()
				}
				b.outageWithHeartbeats()
			})
		})
	}
}

// workerStyle is what a worker does with a reading that it cannot store.
type workerStyle string

const (
	crashes workerStyle = "crashes"
	hangs   workerStyle = "hangs"   // until it is disconnected
	skips   workerStyle = "skips"   // it leaves the reading unacknowledged, and continues
	batches workerStyle = "batches" // it waits for the database, and a malformed reading crashes it with its whole batch
	threads workerStyle = "threads" // it waits for the database, skips a malformed reading, and keeps its work across connections
	// rollsBack waits for the database, leaves a whole batch with a malformed reading unacknowledged, and continues.
	// It thereby reorders readings itself.
	rollsBack workerStyle = "rolls back"
)

// backEnd runs in rounds of one second. In each, a worker handles all that it has received.
type backEnd struct {
	sc        *groupScenario
	random    *rand.Rand
	style     workerStyle
	window    int
	connect   func(clientID string) *packets.Connect
	workers   []*backEndWorker
	readings  []*reading // by payload
	open      []*reading // see pending
	down      bool
	tolerant  bool // the workers can store malformed readings
	badKeys   int  // how many devices send the malformed readings
	now       int
	roundTime time.Duration // default 1 s
	summary   string
}

type reading struct {
	topic           string
	round           int
	malformed, done bool
	heartbeat       bool
}

type backEndWorker struct {
	id       string
	broken   bool // it crashes at every reading
	line     *line
	work     []*packets.Publish
	inflight map[uint16]int // on this connection
}

func newBackEnd(sc *groupScenario, seed uint64) *backEnd {
	b := &backEnd{sc: sc, random: rand.New(rand.NewPCG(seed, 5)), style: []workerStyle{crashes, hangs, skips, batches, threads, rollsBack}[seed%6]}
	b.window = []int{10, 50, 200}[b.random.IntN(3)]
	session := []string{"anonymous", "clean", "durable", "clean start"}[b.random.IntN(4)]
	b.connect = func(clientID string) *packets.Connect {
		switch session {
		case "anonymous":
			return cleanConnect(packets.V5, "")
		case "clean":
			return cleanConnect(packets.V5, clientID)
		}
		pk := durableConnect(packets.V5, clientID)
		pk.CleanStart = session == "clean start"
		return pk
	}
	for i := range 1 + b.random.IntN(3) {
		b.workers = append(b.workers, &backEndWorker{id: fmt.Sprint("w", i), broken: i == 2 && b.random.IntN(2) == 0})
	}
	b.summary = fmt.Sprintf("%d workers (%s, %s, window %d)", len(b.workers), b.style, session, b.window)
	return b
}

func (b *backEnd) fault(format string, args ...any) {
	b.sc.t.Helper()
	b.sc.t.Fatalf("round %d with %s: %s\n%+v", b.now, b.summary, fmt.Sprintf(format, args...), b.sc.info())
}

func (b *backEnd) publish(n int, malformed bool) {
	for range n {
		r := &reading{topic: fmt.Sprint("t/", b.random.IntN(20)), round: b.now, malformed: malformed}
		if malformed {
			r.topic = fmt.Sprint("t/broken", len(b.readings)%b.badKeys)
		}
		b.publishReading(r)
	}
}

func (b *backEnd) publishReading(r *reading) {
	b.sc.publish(r.topic, strconv.Itoa(len(b.readings)), 1)
	b.readings, b.open = append(b.readings, r), append(b.open, r)
}

// pending returns the readings that are neither stored nor dead letters.
func (b *backEnd) pending() []*reading {
	b.open = slices.DeleteFunc(b.open, func(r *reading) bool { return r.done })
	return b.open
}

// timeoutRounds is how long it takes to disconnect a stalled worker and to have it back.
const timeoutRounds = 6

func (b *backEnd) outage() {
	b.publish(10, false)
	b.round()
	b.down = true
	b.publish([]int{1, 30, 150}[b.random.IntN(3)], false)
	perRound := b.random.IntN(2)
	for range []int{2, 12, 50}[b.random.IntN(3)] {
		b.publish(perRound, false)
		b.round()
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
	// searchRounds is how long it takes to find a malformed reading: two tries, five splits of a window, and one try alone.
	searchRounds = 8 * retryRounds
)

// expectRecovery checks that the backlog takes at most some rounds more than it would at the full rate.
func (b *backEnd) expectRecovery(extraRounds int) {
	b.sc.t.Helper()
	backlog := len(b.pending())
	for i := range timeoutRounds + extraRounds + backlog/b.window {
		b.round()
		if w := b.workers[0]; i == 0 && w.line != nil && b.random.IntN(2) == 0 {
			w.exit() // a deployment
		}
	}
	if left := len(b.pending()); left > 0 {
		b.fault("%d of %d readings are left after the outage", left, backlog)
	}
}

// outageWithHeartbeats is an outage during which a quarter of the messages succeed.
func (b *backEnd) outageWithHeartbeats() {
	advance(6 * time.Minute) // the group no longer expects random failures
	b.down = true
	devices := []int{3, 6}[b.random.IntN(2)]
	for i := range 100 {
		for j := range 3 {
			b.publishReading(&reading{topic: fmt.Sprint("t/", (3*i+j)%devices), round: b.now})
		}
		b.publishReading(&reading{topic: fmt.Sprint("t/status", i%devices), round: b.now, heartbeat: true})
		b.round()
	}
	b.down = false
	b.expectRecovery(fewRounds + doublingRounds)
}

// unreliableDatabase is an outage after which half of all commits fail for a while.
func (b *backEnd) unreliableDatabase() {
	for i := range 80 {
		b.down = i < 4*timeoutRounds || b.random.IntN(2) == 0
		b.publish(2, false)
		b.round()
	}
	b.down = false
	b.expectRecovery(fewRounds + doublingRounds)
}

// faultyDevice sends malformed readings faster than they can be dead-lettered, until the workers learn to store them.
func (b *backEnd) faultyDevice() {
	b.badKeys = 1
	interval := []int{1, 5}[b.random.IntN(2)]
	isLate := func(r *reading) bool { return !r.malformed && b.now-r.round > 2*retryRounds }
	for i := range searchRounds + 3*retryRounds {
		b.publish(2, false)
		if i%interval == 0 {
			b.publish(1, true)
		}
		b.round()
		if i >= searchRounds && slices.ContainsFunc(b.pending(), isLate) {
			b.fault("a malformed reading every %d rounds holds up other devices", interval)
		}
	}
	b.tolerant = true
	b.expectRecovery(fewRounds + doublingRounds)
	b.tolerant = false
}

func (b *backEnd) malformedRun() {
	n := []int{1, 2, 12, 30}[b.random.IntN(4)]
	b.badKeys = []int{1, n}[b.random.IntN(2)]
	b.publish(b.random.IntN(30), false)
	b.publish(n, true)
	b.publish(b.random.IntN(60), false)
	failureRounds := timeoutRounds
	if b.style == crashes {
		failureRounds = 2 // the probe, and the crash
	}
	if b.style == batches {
		failureRounds = 3 // also a batch of new readings, which must not crash with the retried ones
	}
	longestWait := 5*timeoutRounds + 90/b.window + 2*(b.badKeys-1)*failureRounds
	if b.style == rollsBack { // the others of its batch wait for a search by timeouts
		longestWait += searchRounds
	}
	for start := b.now; len(b.pending()) > 0; b.round() {
		left := b.pending()
		if slices.ContainsFunc(left, func(r *reading) bool { return !r.malformed && b.now-r.round > longestWait }) {
			b.fault("%d malformed readings of %d keys hold up other keys", n, b.badKeys)
		}
		if b.now-start > n*180 {
			b.fault("%d readings are still queued after %d malformed ones", len(left), n)
		}
		if slices.ContainsFunc(left, func(r *reading) bool { return r.malformed }) {
			b.publish(1, false)
		}
	}
}

func (b *backEnd) round() {
	b.now++
	for _, w := range b.workers {
		if w.line == nil {
			w.line, w.inflight = &line{conn: b.sc.Conn(b.sc.t)}, map[uint16]int{}
			go w.line.read(packets.V5)
			w.send(withReceiveMaximum(b.connect(w.id), uint16(b.window)),
				&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: groupFilter, QoS: 1}}})
		}
	}
	advance(cmp.Or(b.roundTime, time.Second))
	synctest.Wait()
	for _, w := range b.workers {
		b.collectDeadLetters()
		if b.receive(w) {
			b.process(w)
		}
	}
	b.collectDeadLetters()
}

func (b *backEnd) collectDeadLetters() {
	b.sc.lettersMu.Lock()
	letters := b.sc.letters
	b.sc.letters = nil
	b.sc.lettersMu.Unlock()
	for _, l := range letters {
		r := b.readings[numberOfPayload(l.Packet)]
		r.done = true
		if !r.malformed {
			b.fault("the valid reading %s is a dead letter: %s", l.Packet.Payload, l.Reason)
		}
	}
}

func (b *backEnd) receive(w *backEndWorker) (connected bool) {
	for _, pk := range w.line.take() {
		switch pk := pk.(type) {
		case *packets.Publish:
			w.work, w.inflight[pk.PacketID] = append(w.work, pk), numberOfPayload(pk)
		case *packets.Disconnect:
			work := w.work
			w.exit()
			if b.style == threads {
				w.work = work
			}
		}
	}
	return w.line != nil
}

func (b *backEnd) process(w *backEndWorker) {
	isMalformed := func(pk *packets.Publish) bool { return b.readings[numberOfPayload(pk)].malformed && !b.tolerant }
	mustWait := func(pk *packets.Publish) bool { return b.down && !b.readings[numberOfPayload(pk)].heartbeat }
	switch {
	case len(w.work) == 0:
		return
	case w.broken, b.style == batches && slices.ContainsFunc(w.work, isMalformed):
		w.exit()
		return
	case b.style != crashes && slices.ContainsFunc(w.work, mustWait):
		return
	case b.style == rollsBack && slices.ContainsFunc(w.work, isMalformed):
		w.work = nil
		return
	}
	var acks []packets.Packet
	for ; len(w.work) > 0; w.work = w.work[1:] {
		if pk := w.work[0]; !mustWait(pk) && !isMalformed(pk) {
			acks = append(acks, b.store(w, pk))
		} else if b.style == crashes || b.style == hangs {
			break
		}
	}
	w.send(acks...)
	if len(w.work) > 0 && b.style == crashes {
		w.exit()
	}
}

func (b *backEnd) store(w *backEndWorker, pk *packets.Publish) *packets.Puback {
	n := numberOfPayload(pk)
	r := b.readings[n]
	isOvertaken := func(earlier *reading) bool { return !earlier.done && earlier.topic == r.topic }
	keepsOrder := b.sc.declaration.options.Order != mqtt.Unordered && b.style != rollsBack
	if keepsOrder && slices.ContainsFunc(b.readings[:n], isOvertaken) {
		b.fault("reading %d is out of order", n)
	}
	if other, found := w.inflight[pk.PacketID]; found && other != n {
		b.fault("the PUBACK for %d completes %d", n, other)
	}
	delete(w.inflight, pk.PacketID)
	r.done = true
	return &packets.Puback{PacketID: pk.PacketID}
}

func (w *backEndWorker) send(all ...packets.Packet) {
	var out []byte
	for _, pk := range all {
		out, _ = pk.Append(out, packets.V5)
	}
	if len(out) > 0 {
		w.line.conn.Write(out)
		synctest.Wait()
	}
}

func (w *backEndWorker) exit() {
	w.line.conn.Close()
	w.line, w.work = nil, nil
	synctest.Wait()
}
