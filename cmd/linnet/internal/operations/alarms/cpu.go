package alarms

import (
	"context"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// CPU detects a shortage of CPU time by how late a timer is served. That covers the broker's own load, other programs,
// a container's limit and a throttled virtual machine.
type CPU struct {
	late      atomic.Uint32 // a bit for each of the last 32 samples
	lastPause atomic.Pointer[hostPause]
}

// hostPause is a time in which the process did not run at all.
type hostPause struct {
	ended  time.Time
	length time.Duration
}

const (
	lateTimer   = 40 * time.Millisecond
	lateSamples = 16
	longPause   = 30 * time.Second // clients with a short Keep Alive give up by then
)

// Watch takes a sample about once a second, and also calls sample, until stop is called.
func (c *CPU) Watch(sample func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for {
			pause := c.nextPause()
			due := time.Now().Add(pause)
			if !retry.Wait(ctx.Done(), pause) {
				return
			}
			c.record(time.Since(due))
			sample()
		}
	})
	return func() { cancel(); watcher.Wait() }
}

// nextPause returns the time until the next sample. The shared tick costs no wake-up, but can follow the period of a CPU
// limit, and then never be late. So some samples have a random phase, and all do while any is late.
func (c *CPU) nextPause() time.Duration {
	if c.late.Load() == 0 && rand.N(4) > 0 {
		return retry.UntilTick(time.Second)
	}
	return 800*time.Millisecond + rand.N(400*time.Millisecond)
}

func (c *CPU) record(delay time.Duration) {
	late := c.late.Load() << 1
	if delay >= lateTimer {
		late |= 1
	}
	c.late.Store(late)
	if delay >= longPause {
		c.lastPause.Store(&hostPause{time.Now(), delay})
	}
}

// Alarms is a Source.
func (c *CPU) Alarms() []apitypes.Alarm {
	if bits.OnesCount32(c.late.Load()) < lateSamples || slowness.IsIgnored() {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "cpu_shortage", Text: "the broker is short of CPU time, which delays all clients",
		Help: "check the CPU limit of its container or virtual machine, other programs on the host, and the load in linnet stats",
	}}
}

// PauseAlarms is a Source that reports a recent long pause.
func (c *CPU) PauseAlarms() []apitypes.Alarm {
	p := c.lastPause.Load()
	if p == nil || time.Since(p.ended) >= recentPeriod || slowness.IsIgnored() {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "host_paused",
		Text: fmt.Sprintf("the broker did not run for %v until %s, so clients may have reconnected and their Wills may have been published",
			p.length.Round(time.Second), p.ended.UTC().Format(time.DateTime+" MST")),
		Help: "check the host for swapping, a snapshot or migration of its virtual machine, or a paused container or process",
	}}
}
