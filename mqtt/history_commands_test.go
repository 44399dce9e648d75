package mqtt_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// A back end sends commands to devices that come and go, acknowledge late, refuse, and lose their sessions. An operator
// purges. The disk stalls and fails, and the server crashes. The promises are:
//
//   - A command that a purge or an outcome reports as removed never reaches the device, before or afterward. That requires
//     that its publisher does not send it again after the purge.
//   - A command that a purge reports as "may have arrived" is never sent afterward. Without faults, such a purge leaves an
//     offline device no QoS 1 command.
//   - A command with a PUBACK has at least one outcome, once all sessions have ended.
//   - Ten seconds after its expiry, a command has left its queue, unless it is in flight or the disk is failing. One without
//     an expiry is never reported as expired.
//   - No outcome says "acknowledged" or "refused" unless the device did that, or names another device.
//   - Without faults, a command has exactly one outcome, and a purge leaves nothing that the device has not been sent.
//   - A collector that never reads its full queue changes none of this. Nor does a monitor that is listed as an observer.
//   - A subscriber with QoS 0 has an outcome of its own for each command.
func TestCommandHistories(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	for _, seed := range need.Seeds(t, 40, 80, 5000) {
		synctest.Test(t, func(t *testing.T) {
			h := newCommandHistory(t, seed, func(h *commandHistory) { h.hasListener = seed%5 == 0 })
			for range 30 + h.random.IntN(150) {
				h.step()
				h.collect()
			}
			h.finish(seen)
		})
	}
	t.Log(seen)
	for _, reason := range []string{"", "purged", "purged_sent", "expired", "queue_full", "refused", "session_ended", "no_subscriber"} {
		if seen[reason] == 0 && !need.FewSeeds() {
			t.Errorf("no history had an outcome with the reason %q", reason)
		}
	}
}

type commandHistory struct {
	*testkit.Scenario
	seed     uint64
	random   *rand.Rand
	faults   bool
	resume   func() // nil unless the disk is stalled
	dialed   bool   // a client has connected since it stalled
	rule     *testkit.OutcomeRule
	backend  *testkit.RawClient
	receipts *testkit.RawClient // nil while nobody reads the outcomes
	devices  [2]commandDevice
	commands []*trackedCommand // the index is the payload and the packet identifier
	calls    sync.WaitGroup

	hasListener bool // a client has subscribed to all commands with QoS 0

	// For TestCommandHistoriesWithLostWrites.
	node         *keepingNode // nil if the devices connect directly
	hasRule      bool
	lostOutcomes int64 // counted as dropped by a full store

	acl *mistakenACL // nil except in TestCommandHistoriesWithAnACLMistake
}

type commandDevice struct {
	id      string
	line    *testkit.RawClient
	unacked []*packets.Publish
}

type trackedCommand struct {
	packet                         packets.Publish
	device                         string
	answered, purgeBegan           bool
	hadSession                     bool // when it was published
	arrived, acknowledged, refused bool
	commandResults

	mu sync.Mutex // for removed and withdrawn
}

// commandResults is what the server has reported about a command.
type commandResults struct {
	accepted, removed, withdrawn bool
	outcomes                     []string
	listenerOutcomes             int
}

// forcedBatching is a hook that selects one of batchingModes before a rule can connect.
type forcedBatching int

func (mode forcedBatching) Attach(s *mqtt.Server) error {
	mqtt.ForceHolding(s, batchingModes[mode])
	return nil
}

func (forcedBatching) OnStarting() {}

func newCommandHistory(t *testing.T, seed uint64, configure func(*commandHistory)) *commandHistory {
	t.Helper()
	h := &commandHistory{seed: seed, random: rand.New(rand.NewPCG(seed, 3)), faults: seed%4 != 0, commands: []*trackedCommand{nil}}
	o := &mqtt.Options{}
	o.Capabilities.MaximumDurableQueueMessages = 3 + h.random.IntN(8)
	o.Capabilities.QueuePolicy = []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest}[h.random.IntN(2)]
	o.Capabilities.DropExpiredResends = seed%3 == 1
	h.Scenario = &testkit.Scenario{Disk: testkit.NewDisk(), T: t, Version: packets.V5, StartOptions: o}
	configure(h)
	h.boot()
	if seed%3 == 0 {
		h.Offline("monitor", "cmd/#", 1)
	}
	if h.hasListener {
		h.Offline("listener", "cmd/#", 0)
	}
	for i := range h.devices {
		h.devices[i].id = fmt.Sprint("d", i)
		h.connectDevice(&h.devices[i], false)
	}
	return h
}

func (h *commandHistory) errorf(format string, args ...any) {
	h.T.Helper()
	h.T.Errorf("seed %d: %s", h.seed, fmt.Sprintf(format, args...))
}

// send ignores errors: the server closes connections after faults, and stops reading while its disk is stalled.
func (h *commandHistory) send(l *testkit.RawClient, pks ...packets.Packet) {
	if l == nil {
		return
	}
	l.Conn.SetWriteDeadline(time.Now().Add(time.Millisecond))
	if _, err := l.Conn.Write(testkit.Encode(h.T, packets.V5, pks...)); err != nil {
		l.Conn.Close()
	}
	synctest.Wait()
}

func (h *commandHistory) dial(conn net.Conn, pks ...packets.Packet) *testkit.RawClient {
	l := &testkit.RawClient{Conn: conn}
	go l.Read(packets.V5)
	h.send(l, pks...)
	return l
}

func (h *commandHistory) heal() {
	h.Fail(nil)
	if h.resume != nil {
		h.resume()
		h.resume = nil
	}
}

func (h *commandHistory) restart() {
	h.kill()
	h.boot()
}

// kill crashes the server.
func (h *commandHistory) kill() {
	h.Mu.Lock()
	h.Servers++ // a stalled write is lost too
	h.Mu.Unlock()
	if h.node != nil {
		h.node.cut()
	}
	h.heal()
	h.Close()
	h.collect()
}

// boot starts a server. The back end then retransmits what has no answer.
func (h *commandHistory) boot() {
	h.rule, h.receipts = new(testkit.OutcomeRule), nil
	hooks := []any{h.rule}
	if h.acl != nil {
		hooks = append(hooks, h.acl)
	}
	if h.hasRule {
		hooks = append(hooks, testkit.CommandRule(h.T))
	}
	if h.node != nil {
		h.StartOptions.Lease = func() bool { return true } // the disk refuses a former leader
	}
	if mode := h.random.IntN(len(batchingModes) + 1); mode < len(batchingModes) {
		hooks = append([]any{forcedBatching(mode)}, hooks...)
	}
	h.StartServer(hooks...)
	if h.node != nil {
		h.node.follow(h.T, h.Server.Server)
	} else {
		for i := range h.devices {
			h.devices[i].line, h.devices[i].unacked = nil, nil
		}
	}
	h.backend = h.dial(h.Conn(h.T), testkit.CleanConnect(packets.V5, "backend"))
	for _, c := range h.commands[1:] {
		if !c.answered && !c.purgeBegan {
			c.packet.Dup = true
			h.send(h.backend, &c.packet)
		}
	}
}

func (h *commandHistory) disconnectDevice(d *commandDevice) {
	if d.line != nil {
		d.line.Conn.Close()
		h.collect()
	}
	d.line, d.unacked = nil, nil
}

func (h *commandHistory) connectDevice(d *commandDevice, clean bool) {
	h.disconnectDevice(d)
	pk := testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, d.id), uint16(1+h.random.IntN(3)))
	pk.CleanStart, pk.Properties.SessionExpiryInterval = clean, []uint32{4, 3600, 3600}[h.random.IntN(3)]
	h.dialDevice(d, pk)
}

func (h *commandHistory) dialDevice(d *commandDevice, pk *packets.Connect) {
	subscription := packets.Subscription{Filter: "cmd/" + d.id + "/#", QoS: byte(1 + h.random.IntN(2))}
	d.line = h.dial(h.deviceConn(), pk, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{subscription}})
}

// mayDial allows one connection for each stall. A second takeover would wait for a mutex, which stops the fake clock.
func (h *commandHistory) mayDial() (ok bool) {
	ok, h.dialed = h.resume == nil || !h.dialed, true
	return ok
}

func (h *commandHistory) step() {
	d, server := &h.devices[h.random.IntN(len(h.devices))], h.Server
	switch n := h.random.IntN(100); {
	case n < 32:
		prefix := ""
		if h.hasRule {
			prefix = []string{"", "", "rule/", "$delayed/1/"}[n%4]
		}
		h.command(d, prefix)
	case n < 50:
		h.answer(d)
	case n < 57:
		if h.mayDial() {
			h.connectDevice(d, n == 50)
		}
	case n < 61:
		h.disconnectDevice(d)
	case n < 70:
		h.purge(d)
	case n < 71:
		h.calls.Go(func() { server.DeleteSession(d.id) })
	case n < 72 && !h.faults:
		h.checkExpiredOnTime()
	case n < 79:
		testkit.Advance([]time.Duration{time.Millisecond, 5 * time.Millisecond, 3 * time.Second}[h.random.IntN(3)])
	case n < 81:
		if h.mayDial() {
			h.readOutcomes()
			testkit.Advance(50 * time.Millisecond) // a takeover takes 30 ms, and would otherwise count for the next stall; see mayDial
		}
	case !h.faults:
	case n < 85:
		h.restart()
	case n < 87:
		[]func(error){h.Fail, h.FailUnsure}[n%2](errors.New("the disk has failed"))
	case n < 94 && h.resume == nil:
		h.resume, h.dialed = h.Stop(), false
	case n < 94:
		h.Disk.Step()
	default:
		h.heal()
	}
}

func (h *commandHistory) command(d *commandDevice, prefix string) {
	n := len(h.commands)
	c := &trackedCommand{device: d.id, packet: packets.Publish{
		Topic: fmt.Sprint(prefix, "cmd/", d.id, "/", n), Payload: fmt.Append(nil, n), QoS: byte(1 + h.random.IntN(2)), PacketID: uint16(n),
	}}
	if h.random.IntN(4) == 0 && prefix == "" { // it could expire before it becomes a command
		c.packet.Properties.MessageExpiryInterval = 2
	}
	_, c.hadSession = h.Session(d.id)
	h.commands = append(h.commands, c)
	h.send(h.backend, &c.packet)
}

func (h *commandHistory) commandOf(pk *packets.Publish) *trackedCommand {
	n, _ := strconv.Atoi(string(pk.Payload))
	return h.commands[n]
}

func (h *commandHistory) answer(d *commandDevice) {
	if len(d.unacked) == 0 {
		return
	}
	pk, code := d.unacked[0], packets.CodeSuccess
	d.unacked = d.unacked[1:]
	if c := h.commandOf(pk); h.random.IntN(6) == 0 {
		c.refused, code = true, packets.ErrUnspecified
	} else {
		c.acknowledged = true
	}
	if pk.QoS == 1 {
		h.send(d.line, &packets.Puback{PacketID: pk.PacketID, Code: code})
	} else {
		h.send(d.line, &packets.Pubrec{PacketID: pk.PacketID, Code: code})
	}
}

// purge withdraws one recent command, or all of a device.
func (h *commandHistory) purge(d *commandDevice) {
	server, c := h.Server, h.commands[max(0, len(h.commands)-1-h.random.IntN(5))]
	if c != nil && h.random.IntN(4) > 0 {
		c.purgeBegan = true
		o := mqtt.PurgeOptions{ClientID: []string{c.device, ""}[h.random.IntN(2)], Filter: c.topic(), Sent: h.random.IntN(2) == 0}
		h.calls.Go(func() {
			result, _ := server.Purge(context.Background(), o)
			if _, hasMonitor := server.Session("monitor"); hasMonitor && o.ClientID == "" { // the result may count its copy
				return
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			c.removed = c.removed || result.Removed > 0
			c.withdrawn = c.withdrawn || (result.MayHaveArrived > 0 && result.Sent == 0)
		})
		return
	}
	h.purgeAll(d)
}

func (h *commandHistory) purgeAll(d *commandDevice) {
	server := h.Server
	for _, c := range h.commands[1:] {
		c.purgeBegan = true
	}
	o := mqtt.PurgeOptions{ClientID: d.id, Sent: h.random.IntN(2) == 0}
	if o.Sent && h.random.IntN(2) == 0 {
		h.disconnectDevice(d)
	}
	h.calls.Go(func() { server.Purge(context.Background(), o) })
	if h.faults {
		return
	}
	h.calls.Wait()
	h.collect()
	page, _ := server.QueuedMessages(context.Background(), d.id, "", 0)
	for _, m := range page.Messages {
		if !m.Sent || (o.Sent && d.line == nil && m.Packet.QoS == 1) {
			h.errorf("a purge has left %s", m.Packet.Topic)
		}
	}
}

// checkExpiredOnTime requires a working disk.
func (h *commandHistory) checkExpiredOnTime() {
	testkit.Advance(12 * time.Second) // commands expire after two
	h.collect()
	for i := range h.devices {
		id, expired := h.devices[i].id, 0
		page, _ := h.QueuedMessages(context.Background(), id, "", 0)
		for _, m := range page.Messages {
			if h.commandOf(m.Packet).packet.Properties.MessageExpiryInterval > 0 {
				expired++
			}
		}
		if info, _ := h.Session(id); expired > info.Inflight {
			h.errorf("%s has %d expired commands, and only %d in flight", id, expired, info.Inflight)
		}
	}
}

func (h *commandHistory) readOutcomes() {
	conn, err := h.rule.Connect(context.Background())
	if err != nil {
		h.T.Fatal(err)
	}
	h.receipts = &testkit.RawClient{Conn: conn}
	go h.receipts.Read(packets.V5)
	h.send(h.receipts, mqtttest.Connect("rule"))
}

func (h *commandHistory) collect() {
	synctest.Wait()
	for _, pk := range h.backend.Take() {
		switch pk := pk.(type) {
		case *packets.Puback:
			h.commands[pk.PacketID].answered, h.commands[pk.PacketID].accepted = true, !pk.Code.Failed()
		case *packets.Pubrec:
			h.commands[pk.PacketID].answered, h.commands[pk.PacketID].accepted = true, !pk.Code.Failed()
			h.send(h.backend, &packets.Pubrel{PacketID: pk.PacketID})
		}
	}
	for i := range h.devices {
		d := &h.devices[i]
		for _, pk := range d.line.Take() {
			switch pk := pk.(type) {
			case *packets.Publish:
				h.checkAllowed(d, pk)
				h.checkNotWithdrawn(h.commandOf(pk))
				h.commandOf(pk).arrived, d.unacked = true, append(d.unacked, pk)
			case *packets.Pubrel:
				h.send(d.line, &packets.Pubcomp{PacketID: pk.PacketID})
			}
		}
	}
	for _, pk := range packetsOf[*packets.Publish](h.receipts) {
		c, receiver, reason := h.commandOf(pk), pk.Properties.User[2].Value, pk.Properties.User[3].Value
		h.send(h.receipts, &packets.Puback{PacketID: pk.PacketID})
		if receiver == "listener" && reason == "qos0_subscriber" {
			c.listenerOutcomes++
			continue
		}
		c.outcomes = append(c.outcomes, reason)
		isUnfounded := (reason == "" && !c.acknowledged) || (reason == "refused" && !c.refused) ||
			(reason == "expired" && c.packet.Properties.MessageExpiryInterval == 0)
		if isUnfounded || (receiver != c.device) != (reason == "no_subscriber") {
			h.errorf("%s has the false outcome %v", pk.Topic, pk.Properties.User[1:])
		}
	}
}

func (h *commandHistory) checkNotWithdrawn(c *trackedCommand) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.withdrawn {
		h.errorf("%s was sent after it was withdrawn", c.packet.Topic)
	}
}

func (h *commandHistory) checkRemoval(c *trackedCommand) {
	if (c.removed || slices.Contains(c.outcomes, "purged")) && c.arrived {
		h.errorf("%s was reported as removed, and has arrived: %q", c.packet.Topic, c.outcomes)
	}
}

// finish lets the devices fetch what is left, ends their sessions, and checks the promises.
func (h *commandHistory) finish(seen map[string]int) {
	if h.faults && h.random.IntN(2) == 0 {
		h.restart()
	}
	h.heal()
	testkit.Advance(time.Minute)
	h.calls.Wait()
	h.checkExpiredOnTime()
	for i := range h.devices {
		d := &h.devices[i]
		h.connectDevice(d, false)
		for range 40 {
			testkit.Advance(20 * time.Millisecond)
			h.collect()
			h.answer(d)
		}
		if info, _ := h.Session(d.id); info.Queued+info.Inflight > 0 {
			h.errorf("%s is stuck with %d queued and %d in flight", d.id, info.Queued, info.Inflight)
		}
		h.MustEndSession(d.id)
	}
	h.readOutcomes()
	for range 3 {
		testkit.Advance(time.Second)
		h.collect()
	}
	for _, c := range h.commands[1:] {
		purged := slices.Contains(c.outcomes, "purged")
		h.checkRemoval(c)
		switch {
		case h.hasListener && c.accepted && (c.listenerOutcomes == 0 || (!h.faults && c.listenerOutcomes > 1)):
			h.errorf("%s has %d outcomes for the QoS 0 subscriber", c.packet.Topic, c.listenerOutcomes)
		case h.hasListener && len(c.outcomes) == 0 && (h.faults || !c.hadSession): // the listener may be its only receiver
		case c.accepted && len(c.outcomes) == 0 && h.lostOutcomes > 0:
			h.lostOutcomes--
		case c.removed && !purged, c.withdrawn && !slices.Contains(c.outcomes, "purged_sent"),
			c.accepted && len(c.outcomes) == 0, !h.faults && len(c.outcomes) != 1:
			h.errorf("%s has the outcomes %q; removed: %t, acknowledged: %t", c.packet.Topic, c.outcomes, c.removed, c.acknowledged)
		}
		for _, reason := range c.outcomes {
			seen[reason]++
		}
	}
	if st := h.Stats(); !h.faults && st.Deliveries.Unaccounted() != 0 {
		h.errorf("deliveries are unaccounted for: %+v", st.Deliveries)
	}
}
