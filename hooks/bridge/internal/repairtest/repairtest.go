// Package repairtest is the table of repairs, with a column for each Fault and a Row for each server. Only tests use it.
//
// Each cell checks one promise behind a real bridge: during the fault, the status names its cause and nothing is
// dead-lettered, and after the repair, all messages arrive within a minute, without an operator.
package repairtest

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtttest"
)

// Fault is what happens to a server, and is then repaired.
type Fault string

// The columns of the table.
const (
	Deleted   Fault = "deleted"   // the topic, queue or table is deleted, and created again
	Forbidden Fault = "forbidden" // a permission is withdrawn, and granted
	Password  Fault = "password"  // the password is changed, and changed back
	Full      Fault = "full"      // there is no room, and then there is
	PartDown  Fault = "part_down" // the server answers, but a part that it needs is down
)

// Topic is the MQTT topic of the messages.
const Topic = "repairs"

// Cell is one fault of one server.
type Cell struct {
	Target        bridge.Target
	Break, Repair func()
	// Cause is a part of the bridge's last error during the fault.
	Cause string
	// Received reads the payloads from the server.
	Received func() []string
}

// Row creates the cells of a server. It lacks the faults that the server cannot have.
type Row map[Fault]func(t *testing.T) Cell

// Run checks the cells of a row, one at a time.
func (row Row) Run(t *testing.T) {
	t.Helper()
	for _, fault := range []Fault{Deleted, Forbidden, Password, Full, PartDown} {
		if create := row[fault]; create != nil {
			t.Run(string(fault), func(t *testing.T) { create(t).check(t) })
		}
	}
}

const (
	before = 5  // messages before the fault
	total  = 25 // including those during the fault
)

func (c Cell) check(t *testing.T) {
	t.Helper()
	b, err := bridge.New(bridge.Options{Name: "repairs", Filters: []string{Topic}, Target: c.Target})
	if err != nil {
		t.Fatal(err)
	}
	server := mqtttest.NewServer(t, b)
	publish := func(from, to int) {
		for i := from; i < to; i++ {
			if err := server.Publish(Topic, []byte(strconv.Itoa(i)), false, 1); err != nil {
				t.Fatal(err)
			}
		}
	}
	publish(0, before)
	await(t, b, "forwarding", func(s *bridge.Status) bool { return s.Forwarded == before })
	c.Break()
	repair := sync.OnceFunc(c.Repair)
	defer repair() // the next cell may use the same server
	publish(before, total)
	await(t, b, "the cause "+c.Cause, func(s *bridge.Status) bool { return !s.Connected && strings.Contains(s.LastError, c.Cause) })
	repair()
	await(t, b, "the recovery", func(s *bridge.Status) bool { return s.Connected && s.Forwarded >= total })
	received := c.Received()
	for i := before; i < total; i++ {
		if !slices.Contains(received, strconv.Itoa(i)) {
			t.Fatalf("message %d is not among %q", i, received)
		}
	}
}

// await waits up to a minute for a status, and fails at the first dead letter.
func await(t *testing.T, b *bridge.Bridge, what string, reached func(*bridge.Status) bool) {
	t.Helper()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	timeout := time.After(time.Minute)
	for {
		s := b.Status()
		if s.Refused > 0 {
			t.Fatalf("dead letters while waiting for %s: %+v", what, s)
		}
		if reached(&s) {
			return
		}
		select {
		case <-ticker.C:
		case <-timeout:
			t.Fatalf("waited a minute for %s: %+v", what, s)
		}
	}
}
