package mqtt_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// The owner revokes one device's permission by mistake, and undoes that later. In addition to the promises of
// TestCommandHistories, which give each discarded command an outcome from which a rule can send it again:
//
//   - While the device is denied, it gets no command, except for retransmissions of earlier ones [MQTT-4.4.0-1].
//   - No command is withheld from another device, or if it is published after the undo, even while the device is offline.
//   - Without faults, the drop reports count each withheld command for its device, name topics, and do not call it lost.
func TestCommandHistoriesWithAnACLMistake(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	for _, seed := range need.Seeds(t, 16, 32, 2000) {
		synctest.Test(t, func(t *testing.T) { runACLHistory(t, seed, seen) })
	}
	if seen["not_authorized"] == 0 && !need.FewSeeds() {
		t.Errorf("no command was withheld: %v", seen)
	}
}

// mistakenACL denies everything to d0 while it is on. Like those of package auth, its checks use the current rules.
type mistakenACL struct {
	on    atomic.Bool
	since int // the first command that was published while it was on
}

func (a *mistakenACL) denies(clientID string) bool {
	return a != nil && a.on.Load() && clientID == "d0"
}

func (a *mistakenACL) OnDeliveryCheck(c *mqtt.Client, _ string) func(string) bool {
	if !a.denies(c.ID()) {
		return nil
	}
	return func(string) bool { return !a.on.Load() }
}

func runACLHistory(t *testing.T, seed uint64, seen map[string]int) {
	h := newCommandHistory(t, seed, func(h *commandHistory) { h.acl, h.faults = new(mistakenACL), seed%2 == 1 })
	d := &h.devices[0]
	h.TakeDropReports()
	h.steps(60)
	h.setMistake(true)
	h.steps(60)
	undone := len(h.commands)
	if h.random.IntN(2) == 0 {
		h.heal()
		h.disconnectDevice(d)
		h.settle()
		// The back end has used the next command's topic before, so its route is cached.
		h.send(h.backend, &packets.Publish{Topic: fmt.Sprint("cmd/d0/", undone)})
	}
	h.setMistake(false)
	h.command(d, "")
	h.steps(40)
	h.finish(seen)

	var withheld []string
	for _, c := range h.commands[1:] {
		if !slices.Contains(c.outcomes, "not_authorized") {
			continue
		}
		withheld = append(withheld, c.packet.Topic)
		if c.device != d.id || int(c.packet.PacketID) >= undone {
			h.errorf("%s was withheld although it was allowed", c.packet.Topic)
		}
	}
	if !h.faults {
		h.checkWithheldReports(d, withheld)
	}
}

func (h *commandHistory) setMistake(on bool) {
	h.collect()
	h.acl.since = len(h.commands)
	h.acl.on.Store(on)
	h.RecheckAccess()
}

func (h *commandHistory) checkAllowed(d *commandDevice, pk *packets.Publish) {
	if h.acl.denies(d.id) && (!pk.Dup || int(h.commandOf(pk).packet.PacketID) >= h.acl.since) {
		h.errorf("%s has arrived while it was denied", pk.Topic)
	}
}

func (h *commandHistory) checkWithheldReports(d *commandDevice, withheld []string) {
	total := 0
	for _, r := range h.TakeDropReports() {
		total += int(r.Withheld)
		hasFalseTopic := slices.ContainsFunc(r.WithheldTopics, func(topic string) bool {
			return r.ClientID != d.id || !slices.Contains(withheld, topic)
		})
		if hasFalseTopic || len(r.WithheldTopics) != min(4, int(r.Withheld)) || r.Lost.ByReason()["not_authorized"] > 0 {
			h.errorf("the report %+v does not match %q", r, withheld)
		}
	}
	if total != len(withheld) {
		h.errorf("%d commands were reported as withheld, want %q", total, withheld)
	}
}
