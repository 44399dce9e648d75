// Package repairtest is the table of repairs, with a column for each Fault and a Row for each server. Only tests use it.
//
// Each cell checks one promise behind a real bridge or source: during the fault, the status names its cause and nothing is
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
	"github.com/linnetmq/linnet/hooks/source"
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
	Refusing  Fault = "refusing"  // every message is refused as if it were invalid: HTTP 400, or a row security policy
	NoPlace   Fault = "no_place"  // the place that the messages select is missing: a templated URL, or a partition
)

// Name returns the MQTT topic of a cell's messages. Cells share a server, so it also names their topics, tables and users there.
func Name(t *testing.T) string {
	_, subtest, _ := strings.Cut(t.Name(), "/") //arch:ok the name of a test
	return strings.ReplaceAll(subtest, "/", "_")
}

// Cell is one fault of one server.
type Cell struct {
	Target bridge.Target
	Origin source.Origin // instead of Target
	// Break and Repair return when the server has made the change.
	Break, Repair func()
	// Cause is a part of the last error during the fault.
	Cause string
	// Received reads the payloads from the server, for outbound messages.
	Received func() []string
	// Produce writes a payload to the server, for inbound messages.
	Produce func(payload string)

	inapplicable string
}

// Inapplicable marks a fault that a server cannot have.
func Inapplicable(reason string) func(*testing.T) Cell {
	return func(*testing.T) Cell { return Cell{inapplicable: reason} }
}

// Row creates the cells of a server. Only HTTP and SQL have the last two, and that of a mock may lack others.
type Row map[Fault]func(t *testing.T) Cell

// Run checks the cells of a row: first the faults that affect the whole server, one at a time, and then the others in parallel.
func (row Row) Run(t *testing.T, wholeServer ...Fault) {
	t.Helper()
	for _, fault := range []Fault{Deleted, Forbidden, Password, Full, PartDown, Refusing, NoPlace} {
		if row[fault] == nil {
			continue
		}
		t.Run(string(fault), func(t *testing.T) {
			if !slices.Contains(wholeServer, fault) {
				t.Parallel()
			}
			switch c := row[fault](t); {
			case c.inapplicable != "":
				t.Log("does not apply:", c.inapplicable)
			case c.Produce != nil:
				c.checkInbound(t)
			default:
				c.checkOutbound(t)
			}
		})
	}
}

const (
	before  = 5  // messages before the fault
	backlog = 20 // messages once the fault shows
)

func (c *Cell) checkOutbound(t *testing.T) {
	t.Helper()
	server, status := c.start(t)
	sent := 0
	publish := func(n int) {
		for range n {
			must(t, server.Publish(Name(t), []byte(strconv.Itoa(sent)), false, 1))
			sent++
		}
	}
	hasAll := func(s state) bool { return s.Connected && s.Moved >= int64(sent) }
	publish(before)
	await(t, status, "forwarding", hasAll)
	c.Break()
	repair := sync.OnceFunc(c.Repair)
	defer repair() // the next cell may use the same server
	await(t, status, "the cause "+c.Cause, func(s state) bool {
		if s.Moved >= int64(sent) { // a server may cache a permission
			publish(1)
		}
		return c.showsCause(s)
	})
	publish(backlog)
	repair()
	t.Log("resumed after", await(t, status, "the recovery", hasAll))
	received := c.Received()
	for i := before; i < sent; i++ {
		if !slices.Contains(received, strconv.Itoa(i)) {
			t.Fatalf("message %d is not among %q", i, received)
		}
	}
}

// checkInbound produces nothing during the fault, since most faults stop producers too.
func (c *Cell) checkInbound(t *testing.T) {
	t.Helper()
	_, status := c.start(t)
	produce := func(n int) {
		for i := range n {
			c.Produce(strconv.Itoa(i))
		}
	}
	await(t, status, "the connection", func(s state) bool { return s.Connected })
	produce(before)
	await(t, status, "the first messages", func(s state) bool { return s.Moved == before })
	c.Break()
	repair := sync.OnceFunc(c.Repair)
	defer repair()
	await(t, status, "the cause "+c.Cause, c.showsCause)
	repair()
	if c.Origin == nil { // an MQTT broker stores nothing for a missing subscription
		t.Log("subscribed after", await(t, status, "the subscription", func(s state) bool { return s.Connected }))
	}
	produce(backlog)
	t.Log("resumed after", await(t, status, "the recovery", func(s state) bool { return s.Connected && s.Moved == before+backlog }))
}

// state is what the statuses of a bridge and a source have in common.
type state struct {
	Connected      bool
	LastError      string
	Moved, Refused int64
}

func (c *Cell) showsCause(s state) bool {
	return !s.Connected && strings.Contains(s.LastError, c.Cause)
}

// start starts a broker with the cell's bridge or source.
func (c *Cell) start(t *testing.T) (*mqtttest.Server, func() state) {
	t.Helper()
	if c.Origin != nil {
		from, err := source.New(source.Options{Name: "repairs", Origin: c.Origin, Topic: Name(t), QoS: 1})
		must(t, err)
		return mqtttest.NewServer(t, from), func() state {
			s := from.Status()
			return state{s.Connected, s.LastError, s.Received, s.Refused}
		}
	}
	b, err := bridge.New(bridge.Options{Name: "repairs", Filters: []string{"+"}, Target: c.Target})
	must(t, err)
	return mqtttest.NewServer(t, b), func() state {
		s := b.Status()
		return state{s.Connected, s.LastError, s.Forwarded + s.Received, int64(s.Refused)}
	}
}

// await waits up to a minute for a state, and returns how long that took. It fails at the first dead letter.
func await(t *testing.T, status func() state, what string, reached func(state) bool) time.Duration {
	t.Helper()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for began, lastError := time.Now(), ""; ; <-ticker.C {
		s := status()
		if s.LastError != lastError {
			lastError = s.LastError
			t.Logf("%v into the wait for %s: %.200s", time.Since(began).Round(100*time.Millisecond), what, lastError)
		}
		switch {
		case s.Refused > 0:
			t.Fatalf("dead letters while waiting for %s: %+v", what, s)
		case reached(s):
			return time.Since(began).Round(100 * time.Millisecond)
		case time.Since(began) > time.Minute:
			t.Fatalf("waited a minute for %s: %+v", what, s)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
