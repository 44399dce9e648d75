package mqtt_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

var batchingModes = []socket.BatchingMode{socket.BatchingAlways, socket.BatchingAlternating, socket.BatchingNever}

func TestRandomHistoriesWithBatching(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	files := []string{"history_test.go", "history_takeovers_test.go", "will_order_test.go"}
	for i, mode := range batchingModes {
		variables := []string{"LINNET_TEST_STORE=1", socket.BatchingVariable + "=" + string(mode), []string{"GOMAXPROCS=16", "GOMAXPROCS=1"}[i%2]}
		testkit.RunTestsOf(t, files, 4, variables...)
	}
}

func TestRandomHistoriesThroughLinks(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	testkit.RunTestsOf(t, []string{"history_test.go", "will_order_test.go"}, 3, testkit.ThroughLink+"=1")
}

// Devices publish to a durable backend, and some messages also to an offline session, until the server crashes. The disk
// stalls or fails meanwhile, and the server may lose its lease. The promises are:
//
//   - Each device gets its PUBACKs in order.
//   - A message with a PUBACK reaches each session after the crash, unless that session has acknowledged it.
//   - Unless a write has failed, the messages that the backend gets again are its latest ones. So a duplicate never
//     replaces a newer value that has a PUBACK.
//   - A server without its lease skips no write, since only a write finds out that another server has taken over.
func TestBatchedHistoriesSurviveACrash(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 160, 640, 20_000) {
		synctest.Test(t, func(t *testing.T) {
			h := newBatchedHistory(t, seed)
			for range 2 * h.random.IntN(4) {
				h.exchange()
			}
			for range 5 + h.random.IntN(80) {
				h.step()
				h.collect()
			}
			h.crashAndCheck()
		})
	}
}

// batchedHistory numbers its messages. The number is also the packet identifier and the payload.
type batchedHistory struct {
	*testkit.Scenario
	seed    uint64
	random  *rand.Rand
	backend *testkit.RawClient
	devices [6]*testkit.RawClient
	resume  func() // nil unless the disk is stalled
	failed  bool
	deposed atomic.Bool
	skipped int64 // writes, when the lease was lost

	messages []batchedMessage
	pending  [6][]uint16        // by device, the messages without a PUBACK
	inflight []*packets.Publish // at the backend
}

type batchedMessage struct{ archived, accepted, consumed bool }

func newBatchedHistory(t *testing.T, seed uint64) *batchedHistory {
	t.Helper()
	h := &batchedHistory{seed: seed, random: rand.New(rand.NewPCG(seed, 2)), messages: make([]batchedMessage, 1)}
	h.Scenario = testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Lease: func() bool { return !h.deposed.Load() }})
	if mode := h.random.IntN(len(batchingModes) + 1); mode < len(batchingModes) {
		mqtt.ForceHolding(h.Server.Server, batchingModes[mode])
	}
	h.Offline("backend", []string{"t/#", "$share/g/t/#"}[seed%2], 1)
	h.Offline("archive", "t/true", 1)
	h.backend = h.dialLine(testkit.DurableConnect(packets.V5, "backend"))
	for i := range h.devices {
		h.devices[i] = h.dialLine(testkit.CleanConnect(packets.V5, fmt.Sprint(i)))
	}
	return h
}

func (h *batchedHistory) dialLine(pk *packets.Connect) *testkit.RawClient {
	l := &testkit.RawClient{Conn: h.Conn(h.T)}
	go l.Read(packets.V5)
	pk.Properties.ReceiveMaximum = 1000
	h.send(l, pk)
	return l
}

func (h *batchedHistory) send(l *testkit.RawClient, pk packets.Packet) {
	b, _ := pk.Append(nil, packets.V5)
	if _, err := l.Conn.Write(b); err != nil {
		h.T.Errorf("seed %d: %v", h.seed, err)
	}
	synctest.Wait()
}

func (h *batchedHistory) publish(device int, archived bool) {
	id := uint16(len(h.messages))
	h.messages, h.pending[device] = append(h.messages, batchedMessage{archived: archived}), append(h.pending[device], id)
	h.send(h.devices[device], &packets.Publish{Topic: fmt.Sprint("t/", archived), Payload: []byte{byte(id)}, QoS: 1, PacketID: id})
}

func (h *batchedHistory) consume() {
	pk := h.inflight[0]
	h.inflight, h.messages[pk.Payload[0]].consumed = h.inflight[1:], true
	h.send(h.backend, &packets.Puback{PacketID: pk.PacketID})
}

// exchange is a message after a pause, which a quick backend acknowledges with all earlier ones.
func (h *batchedHistory) exchange() {
	testkit.Advance(5 * time.Millisecond)
	h.publish(h.random.IntN(len(h.devices)), false)
	for h.collect(); len(h.inflight) > 0; {
		h.consume()
	}
}

func (h *batchedHistory) step() {
	switch n, i := h.random.IntN(100), h.random.IntN(len(h.devices)); {
	case n < 25:
		h.publish(i, n < 4)
	case n < 35:
		h.exchange()
	case n < 36 && h.seed%5 == 0 && !h.deposed.Swap(true):
		h.skipped = h.Stats().WritesSkipped
	case n < 65 && len(h.inflight) > 0:
		h.consume()
	case n < 85:
		testkit.Advance(time.Duration(1+h.random.IntN(3)) * time.Millisecond)
	case n < 87 && !h.failed && !h.deposed.Load():
		h.devices[i], h.pending[i] = h.dialLine(testkit.CleanConnect(packets.V5, fmt.Sprint(i))), nil
	case n < 88 && h.seed%3 == 0:
		h.failed = true
		h.Fail(errors.New("the disk has failed"))
	case h.resume == nil:
		h.resume = h.Stop()
	case n < 94:
		h.Disk.Step()
	default:
		h.resume()
		h.resume = nil
	}
}

func (h *batchedHistory) collect() {
	synctest.Wait()
	h.inflight = append(h.inflight, packetsOf[*packets.Publish](h.backend)...)
	for i, d := range h.devices {
		for _, ack := range packetsOf[*packets.Puback](d) {
			if slices.Index(h.pending[i], ack.PacketID) != 0 {
				h.T.Errorf("seed %d: PUBACK %d, want the first of %v", h.seed, ack.PacketID, h.pending[i])
				return
			}
			h.pending[i], h.messages[ack.PacketID].accepted = h.pending[i][1:], !ack.Code.Failed()
		}
	}
}

func packetsOf[P packets.Packet](l *testkit.RawClient) (all []P) {
	for _, pk := range l.Take() {
		if pk, ok := pk.(P); ok {
			all = append(all, pk)
		}
	}
	return all
}

// queued returns the messages that a session gets when it connects.
func (h *batchedHistory) queued(clientID string) (numbers []int) {
	for _, pk := range packetsOf[*packets.Publish](h.dialLine(testkit.DurableConnect(packets.V5, clientID))) {
		numbers = append(numbers, int(pk.Payload[0]))
	}
	return numbers
}

func (h *batchedHistory) crashAndCheck() {
	if skipped := h.Stats().WritesSkipped; h.deposed.Load() && skipped != h.skipped {
		h.T.Errorf("seed %d: %d writes were skipped without the lease", h.seed, skipped-h.skipped)
	}
	h.Mu.Lock()
	h.Servers++ // the stalled write is lost too
	h.Mu.Unlock()
	if h.Fail(nil); h.resume != nil {
		h.resume()
	}
	h.deposed.Store(false)
	h.Crash()
	backend, archive := h.queued("backend"), h.queued("archive")
	for n, m := range h.messages {
		followsDuplicate := !h.failed && len(backend) > 0 && backend[0] < n
		if m.accepted && (!m.consumed || followsDuplicate) && !slices.Contains(backend, n) {
			h.T.Errorf("seed %d: the backend gets %v, without message %d: %+v", h.seed, backend, n, m)
		}
		if m.accepted && m.archived && !slices.Contains(archive, n) {
			h.T.Errorf("seed %d: the offline session gets %v, without message %d", h.seed, archive, n)
		}
	}
}
