package features

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Subscribers of an undeclared group come and go, acknowledge slowly, and lose their sessions. ACLs change, the disk fills
// up, and the server crashes. With every strategy:
//
//   - No message is lost, and none is with two subscribers at once. Only a crash repeats an acknowledged one.
//   - No message stays with an offline subscriber while another is idle.
//   - With RoundRobin and Random, none stays queued for a connected one either.
func TestUndeclaredGroupHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 10, 40, 2000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newSharedHistory(t, seed, mqtt.ShareStrategy(seed%5))
				h.Offline("spare", testkit.GroupFilter, 1) // the group ends with its last session
				for range 60 {
					h.step(h.subscribers[h.random.IntN(len(h.subscribers))])
				}
				h.finish()
			})
		})
	}
}

// With a hash strategy, the subscribers that replace offline ones get each key's backlog before its newer messages.
func TestHistoriesOfRedeployingAnUndeclaredGroup(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 5, 20, 1000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newSharedHistory(t, seed, []mqtt.ShareStrategy{mqtt.HashClient, mqtt.HashTopic}[seed%2])
				h.ordered = true
				for i := range 1 + h.random.IntN(3) {
					h.Offline(fmt.Sprint("old", i), testkit.GroupFilter, 1)
				}
				h.publishSome(h.random.IntN(60))
				for range 40 {
					switch w, n := h.subscribers[h.random.IntN(len(h.subscribers))], h.random.IntN(8); {
					case n < 3:
						h.publishSome(1 + n)
					case n < 6:
						h.acknowledgeAll(w)
					case n < 7:
						h.join(w)
					default:
						h.pass(13 * time.Millisecond)
					}
				}
				h.finish()
			})
		})
	}
}

type sharedHistory struct {
	*testkit.Scenario
	random                   *rand.Rand
	stored, ordered, crashed bool
	acl                      *testkit.WorkerACL
	devices                  [4]*mqtttest.Client // message n is from device n%4, which has its own topic
	subscribers              []*sharedSubscriber
	finished                 []bool // by the number of the message
	events                   []string
}

type sharedSubscriber struct {
	id       string
	line     *testkit.RawClient
	inflight []*packets.Publish
	newest   [4]int // by device
}

func newSharedHistory(t *testing.T, seed uint64, strategy mqtt.ShareStrategy) *sharedHistory {
	t.Helper()
	h := &sharedHistory{
		Scenario: &testkit.Scenario{Disk: testkit.NewDisk(), T: t, Version: packets.V5, StartOptions: testkit.QuietOptions()}, random: rand.New(rand.NewPCG(seed, 5)),
		stored: seed%3 != 0, acl: new(testkit.WorkerACL), subscribers: []*sharedSubscriber{{id: "w0"}, {id: "w1"}, {id: "w2"}},
	}
	h.StartOptions.SharedStrategy = strategy
	h.StartOptions.Capabilities.MaximumQueueMessages = 8 // durable sessions are busy from here on, but not full
	h.startServer()
	return h
}

func (h *sharedHistory) startServer() {
	h.Server = h.ServeIf(h.T, h.stored, h.StartOptions, h.acl)
	for i := range h.devices {
		h.devices[i] = h.ConnectClean(fmt.Sprint("d", i))
	}
}

func (h *sharedHistory) logf(format string, args ...any) {
	h.events = append(h.events, fmt.Sprintf(format, args...))
}

func (h *sharedHistory) fault(format string, args ...any) {
	h.T.Helper()
	h.T.Fatalf("%s\nstrategy %d, stored %t, after:\n%s", fmt.Sprintf(format, args...), h.StartOptions.SharedStrategy, h.stored, strings.Join(h.events, "; "))
}

func (h *sharedHistory) step(w *sharedSubscriber) {
	switch n := h.random.IntN(40); {
	case n < 7:
		h.publishSome(1 + h.random.IntN(12))
	case n < 19:
		h.acknowledgeAll(w)
	case n < 26:
		h.join(w)
	case n < 30:
		h.leave(w)
	case n < 31:
		h.leave(w)
		h.logf("its session is deleted")
		_ = h.DeleteSession(w.id) // it may have none
	case n < 32 && h.subscribers[0].line != nil && len(h.subscribers[0].inflight) == 0:
		h.acl.On.Store(!h.acl.On.Load())
		h.logf("the ACL is on: %t", h.acl.On.Load())
		h.RecheckAccess()
	case n < 38 || !h.stored:
		h.drainWith(w)
	case n < 39:
		h.logf("the disk is full")
		h.Fail(kv.ErrNoSpace)
		h.leave(w)
		h.Fail(nil)
		h.pass(time.Minute + 7*time.Second) // the store is repaired
	default:
		h.logf("crash")
		h.Mu.Lock()
		h.Servers++
		h.Mu.Unlock()
		h.Close()
		for _, w := range h.subscribers {
			w.disconnect()
		}
		h.crashed = true
		h.startServer()
	}
	h.settle()
}

func (h *sharedHistory) publishSome(count int) {
	h.logf("publish %d from %d", count, len(h.finished))
	for range count {
		n := len(h.finished)
		h.finished = append(h.finished, false)
		h.devices[n%4].Publish(fmt.Sprint("t/", n%4), strconv.Itoa(n), 1, false)
		h.settle()
	}
}

func (h *sharedHistory) send(w *sharedSubscriber, pk packets.Packet) {
	b, err := pk.Append(nil, packets.V5)
	if err == nil {
		_, err = w.line.Conn.Write(b)
	}
	if err != nil {
		h.fault("%s: %v", w.id, err)
	}
	h.settle()
}

func (h *sharedHistory) join(w *sharedSubscriber) {
	if w.line != nil {
		return
	}
	h.logf("%s joins", w.id)
	w.line = &testkit.RawClient{Conn: h.Conn(h.T)}
	go w.line.Read(packets.V5)
	h.send(w, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, w.id), uint16(1+h.random.IntN(4))))
	h.send(w, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: testkit.GroupFilter, QoS: 1}}})
}

func (w *sharedSubscriber) disconnect() {
	if w.line != nil {
		_ = w.line.Conn.Close() // the server may have closed it first
	}
	w.line, w.inflight = nil, nil
}

func (h *sharedHistory) leave(w *sharedSubscriber) {
	h.logf("%s leaves", w.id)
	w.disconnect()
	h.settle()
}

func (h *sharedHistory) acknowledgeAll(w *sharedSubscriber) {
	for range len(w.inflight) {
		pk := w.inflight[0]
		w.inflight, h.finished[testkit.NumberOfPayload(pk)] = w.inflight[1:], true
		h.logf("%s acknowledges %s", w.id, pk.Payload)
		h.send(w, &packets.Puback{PacketID: pk.PacketID})
	}
}

func (h *sharedHistory) pass(d time.Duration) {
	testkit.Advance(d)
	h.settle()
}

func (h *sharedHistory) isInflight(n int) bool {
	return slices.ContainsFunc(h.subscribers, func(w *sharedSubscriber) bool {
		return slices.ContainsFunc(w.inflight, func(pk *packets.Publish) bool { return testkit.NumberOfPayload(pk) == n })
	})
}

func (h *sharedHistory) settle() {
	synctest.Wait()
	for _, w := range h.subscribers {
		for _, pk := range w.line.Take() {
			if pk, ok := pk.(*packets.Publish); ok {
				h.receive(w, pk)
			}
		}
	}
}

func (h *sharedHistory) receive(w *sharedSubscriber, pk *packets.Publish) {
	n := testkit.NumberOfPayload(pk)
	h.logf("%s gets %d", w.id, n)
	if h.isInflight(n) || h.finished[n] && !h.crashed {
		h.fault("%d was repeated", n)
	}
	if h.ordered && n < w.newest[n%4] {
		h.fault("%s got %d after %d", w.id, n, w.newest[n%4])
	}
	w.inflight, w.newest[n%4] = append(w.inflight, pk), n
}

// drainWith has one subscriber acknowledge until it stays idle, and checks that nothing is left that it should get.
func (h *sharedHistory) drainWith(w *sharedSubscriber) {
	h.join(w)
	for idle := false; !idle; idle = len(w.inflight) == 0 {
		for len(w.inflight) > 0 {
			h.acknowledgeAll(w)
		}
		h.pass(2503 * time.Millisecond)
	}
	var waiting []int
	for n, finished := range h.finished {
		if denied := h.acl.On.Load() && w.id == "w0" && n%4 == 0; !finished && !denied && !h.isInflight(n) {
			waiting = append(waiting, n)
		}
	}
	bound := 0 // to connected subscribers that have no room
	for _, other := range h.subscribers {
		if len(other.inflight) == 0 {
			continue
		}
		info, _ := h.Session(other.id)
		bound += info.Inflight - len(other.inflight) // sent on an earlier connection, which had a larger window [MQTT-4.4.0-1]
		if h.StartOptions.SharedStrategy >= mqtt.Sticky {
			bound += info.Queued
		}
	}
	if len(waiting) > bound {
		h.fault("%s is idle, but %v are queued or lost, and only %d are bound to others", w.id, waiting, bound)
	}
}

func (h *sharedHistory) finish() {
	for slices.Contains(h.finished, false) {
		for _, w := range h.subscribers {
			h.drainWith(w)
		}
	}
}
