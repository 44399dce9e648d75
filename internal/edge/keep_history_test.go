package edge_test

import (
	"context"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/steady"
)

// presence is the table of connected clients that the manual describes. It ignores the events of a former leader.
type presence struct {
	mu        sync.Mutex
	connected map[string]*mqtt.Client
}

func (p *presence) OnStarting() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.connected = map[string]*mqtt.Client{}
}

func (p *presence) OnSessionEstablished(c *mqtt.Client, _ *packets.Connect) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.connected[c.ID()] = c
}

func (p *presence) OnDisconnect(c *mqtt.Client, _ error, _ bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.connected[c.ID()] == c {
		delete(p.connected, c.ID())
	}
}

func (p *presence) has(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.connected[id] != nil
}

// resumeTime is how long a resume may take, including slowResume's delay for each subscription.
const resumeTime = 100 * time.Millisecond

// TestKeptConnectionHistories replaces the leader after a random frame, several times, and often again while connections
// are being resumed. Package steady checks the promise. Only a large packet in transit may close a connection,
// or a QoS 1 message that a consumer group has in flight, or a retained QoS 0 message that was not stored.
func TestKeptConnectionHistories(t *testing.T) {
	var kept uint64
	for _, seed := range need.Seeds(t, 7, 30, 1000) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { kept += runKeepHistory(t, seed) })
		})
	}
	t.Logf("%d resumes", kept)
}

func runKeepHistory(t *testing.T, seed uint64) (kept uint64) {
	r, table := rand.New(rand.NewPCG(seed, 0)), new(presence)
	o := steady.Options{Name: "f", Random: r, Clean: seed%3 == 1}
	c := newCluster(t, map[bool]resume.Mode{false: resume.Durable, true: resume.All}[o.Clean], table)
	if seed%7 >= 4 {
		c.hooks = append(c.hooks, slowResume(20*time.Millisecond))
	}
	if seed%5 == 4 {
		o.MaxPayload = 100 << 10
	}
	c.latency, c.group, o.Dial = time.Duration(r.IntN(3))*time.Millisecond, seed%4 == 3, c.dial
	c.options.Capabilities.InitialInflight = 65535
	c.elect()
	fleet, err := steady.Start(o)
	if err != nil {
		fleet.Close()
		t.Fatal(err)
	}
	defer fleet.Close()
	for range 2 + r.IntN(4) {
		c.replaceLeaderAfter(1+r.IntN([]int{40, 150, 600}[r.IntN(3)]), r, fleet)
		if r.IntN(4) == 0 {
			if err := fleet.Roam(); err != nil {
				t.Fatal(err)
			}
		}
	}
	faketime.Wait(time.Duration(r.IntN(2)) * (willDelay + 5*time.Second))
	if err := fleet.Check(); err != nil {
		t.Error(err)
	}
	faketime.Wait(resumeTime) // Check does not wait for a client that already has all its messages
	kept, closed := c.results()
	excused := closed[resume.PartialPacket] + closed[resume.Unrecorded]
	for _, client := range fleet.Clients() {
		switch {
		case client.IsOpen() != table.has(client.ID()):
			t.Errorf("%s: open is %t, but the presence table disagrees", client.ID(), client.IsOpen())
		case client.IsOpen(), c.group && strings.Contains(client.ID(), "worker") && closed[resume.NotEligible] > 0:
		case fleet.IsExposed(client) && closed[resume.Unstored] > 0:
			closed[resume.Unstored]--
		case o.MaxPayload == 0 || excused == 0:
			t.Errorf("%s was closed; the reasons are %v", client.ID(), closed)
		default:
			excused--
		}
	}
	return kept
}

// replaceLeaderAfter runs the workload until a number of frames have crossed the links, and on through an election.
func (c *cluster) replaceLeaderAfter(frames int, r *rand.Rand, fleet *steady.Fleet) {
	old, stopped := c.leader, make(chan struct{})
	stop := []func(){
		func() { old.crash(); close(stopped) },
		func() { old.hang(); close(stopped) },
		func() { old.fence(); close(stopped) },
		func() { c.wg.Go(func() { _ = old.Shutdown(context.Background()); old.fence(); close(stopped) }) },
	}[r.IntN(4)]
	var left atomic.Int64
	left.Store(int64(frames))
	c.onFrame.Store(new(func() {
		if left.Add(-1) == 0 {
			stop()
		}
	}))
	step := func() {
		fleet.Step()
		faketime.Wait([]time.Duration{0, 0, time.Millisecond, 3 * time.Millisecond, 10 * time.Millisecond, 200 * time.Millisecond}[r.IntN(5+r.IntN(8)/7)])
	}
	for running := true; running; {
		select {
		case <-stopped:
			running = false
		default:
			step()
		}
	}
	for range r.IntN(10) {
		step()
	}
	for _, n := range c.nodes {
		if old.silent.Load() && r.IntN(2) == 0 {
			<-n.link.Done()
		}
	}
	c.elect()
	<-time.After(c.latency + time.Millisecond) // the last frames of a leader that has stopped
	old.crash()
}
