package bridge_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtttest"
)

func (x *target) accept() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.refuse = nil
}

// A target that refuses everything loses nothing: once the dead-letter queue is full, messages stay
// queued, also across a restart, and flow again by themselves when the target recovers.
func TestTargetRefusesEverything(t *testing.T) {
	t.Parallel()
	for name, limits := range map[string]bridge.RefusedOptions{
		"messages": {MaximumMessages: 12}, "five messages": {MaximumMessages: 5}, "one message": {MaximumMessages: 1},
		"bytes": {MaximumBytes: 4000}, "few bytes": {MaximumBytes: 600}, "too few bytes for one message": {MaximumBytes: 10},
	} {
		for _, asPart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", part ", asPart), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					const sent = 40
					d, to := bridgetest.NewDisk(), refusing()
					o := bridge.Options{Filters: []string{"#"}, Target: to, Refused: limits}
					if asPart {
						o.Target = bridge.Part(to)
					}
					b := newBridge(t, o)
					s := mqtttest.NewServerWith(t, d.Options(t), b)
					c := dial(t, s, "device")
					for i := range sent {
						c.Publish("t", fmt.Sprint(i), 1, false)
					}
					expectWaiting := func() {
						t.Helper()
						pass(time.Minute)
						if st := b.Status(); st.Discarded != 0 || (st.Refused == 0) != (limits.MaximumBytes == 10) || st.Waiting == 0 || st.Refused+st.Waiting != sent ||
							!st.Connected || !st.Refusing || !strings.Contains(st.LastError, "the dead-letter queue is full") || !strings.Contains(st.LastError, "too hot") {
							t.Fatalf("%+v", st)
						}
					}
					expectWaiting()
					if st := b.Status(); st.RefusedInRow != int64(st.Refused) || time.Since(st.RefusingSince) < time.Minute {
						t.Errorf("%+v", st)
					}
					if err := s.Shutdown(t.Context()); err != nil {
						t.Fatal(err)
					}
					b = newBridge(t, o)
					mqtttest.NewServerWith(t, d.Options(t), b)
					expectWaiting()
					to.accept()
					pass(time.Minute)
					if st := b.Status(); st.Discarded != 0 || st.Waiting != 0 || int(st.Forwarded)+st.Refused != sent || !st.Connected || st.Refusing || st.RefusedInRow != 0 {
						t.Errorf("after the target has recovered: %+v", st)
					}
				})
			})
		}
	}
}

// Resending too early loses nothing, although the target refuses messages while the resend is still running.
func TestResendWhileTargetRefuses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const sent, room = 60, 50
		disk := &slowDisk{KV: bridgetest.NewDisk()}
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: refusing(), Refused: bridge.RefusedOptions{MaximumMessages: room}})
		c := dial(t, mqtttest.NewServerWith(t, bridgetest.Disk{KV: disk}.Options(t), b), "device")
		for i := range sent {
			if i == room/2 {
				pass(time.Second)
				if n, err := b.SendAgain(t.Context()); n != i || err != nil {
					t.Fatalf("resent %d: %v", n, err)
				}
			}
			c.Publish("t", fmt.Sprint(i), 1, false)
		}
		pass(time.Minute)
		if st := b.Status(); st.Discarded != 0 || st.Refused+st.Waiting != sent {
			t.Errorf("%+v", st)
		}
	})
}

// slowDisk takes fake time for each write.
type slowDisk struct{ kv.KV }

func (d *slowDisk) Apply(b *kv.Batch, sync bool) error {
	<-time.After(10 * time.Millisecond)
	return d.KV.Apply(b, sync)
}

// Runs of bad messages that are longer than the dead-letter queue do not stop a target that accepts others.
func TestRunsOfRefusalsDoNotBlock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: refusingAllButGood(), Refused: bridge.RefusedOptions{MaximumMessages: 10}})
		publishEach(t, mqtttest.NewServer(t, b), strings.Repeat(strings.Repeat("bad ", 35)+"good ", 3))
		pass(time.Hour)
		if st := b.Status(); st.Forwarded != 3 || st.Waiting != 0 || st.Refused != 10 || st.Discarded != 95 || st.Refusing {
			t.Errorf("%+v", st)
		}
	})
}

func refusingAllButGood() bridge.Target {
	return bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
		if string(m.Payload) == "good" {
			return nil
		}
		return bridge.Refuse(errors.New("too hot"))
	})
}

// Malformed messages neither block others nor evict what the target has refused, however many there are.
func TestMalformedMessagesBlockNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		to := bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
			switch string(m.Payload) {
			case "refused":
				return bridge.Refuse(errors.New("too hot"))
			case "malformed":
				return bridge.Malformed(bridge.ErrNoJSON)
			}
			return nil
		})
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Window: 20, Refused: bridge.RefusedOptions{MaximumMessages: 5}})
		s := mqtttest.NewServerWith(t, nil, b)
		faulty := dial(t, s, "faulty")
		faulty.Publish("t", "refused", 1, false)
		for range 300 {
			faulty.Publish("t", "malformed", 1, false)
		}
		dial(t, s, "healthy").Publish("t", "good", 1, false)
		pass(time.Second)
		if st := b.Status(); st.Forwarded != 1 || st.Waiting != 0 || st.Refused != 5 || st.Discarded != 296 || st.Refusing {
			t.Errorf("%+v", st)
		}
		var oldest string
		if err := b.Refused(0, func(r *bridge.Refused) bool { oldest = string(r.Message.Payload); return false }); err != nil || oldest != "refused" {
			t.Errorf("the oldest dead letter is %q: %v", oldest, err)
		}
	})
}

// A message that is malformed for one of several targets still waits for another that refuses everything.
func TestMalformedForOneTargetOnly(t *testing.T) {
	t.Parallel()
	malformed, refused := bridge.Malformed(bridge.ErrNoJSON), bridge.Refuse(errors.New("too hot"))
	for name, tc := range map[string]struct {
		result  error
		waiting int
	}{
		"malformed first":    {errors.Join(malformed, refused), 3},
		"refused first":      {errors.Join(refused, malformed), 3},
		"malformed for both": {errors.Join(malformed, malformed), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: &target{refuse: tc.result}, Refused: bridge.RefusedOptions{MaximumMessages: 5}})
				publishEach(t, mqtttest.NewServer(t, b), strings.Repeat("bad ", 8))
				pass(time.Minute)
				if st := b.Status(); st.Refused != 5 || st.Waiting != tc.waiting || int(st.Discarded) != 3-tc.waiting {
					t.Errorf("%+v", st)
				}
			})
		})
	}
}

// Resending a full dead-letter queue discards nothing, although the messages fail again before their room is free.
func TestResendOfMalformedMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const sent = 20
		d := bridgetest.Disk{KV: &slowDisk{KV: bridgetest.NewDisk()}}
		to := &target{refuse: bridge.Malformed(bridge.ErrNoJSON)}
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Refused: bridge.RefusedOptions{MaximumMessages: sent}})
		publishEach(t, mqtttest.NewServerWith(t, d.Options(t), b), strings.Repeat("bad ", sent))
		pass(time.Minute)
		if n, err := b.SendAgain(t.Context()); n != sent || err != nil {
			t.Fatalf("resent %d: %v", n, err)
		}
		pass(time.Minute)
		if st := b.Status(); st.Refused != sent || st.Waiting != 0 || st.Discarded != 0 {
			t.Errorf("%+v", st)
		}
	})
}

func TestDeletingDeadLettersEndsTheWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: refusing(), Refused: bridge.RefusedOptions{MaximumMessages: 10}})
		c := dial(t, mqtttest.NewServerWith(t, nil, b), "device")
		for i := range 13 {
			c.Publish("t", fmt.Sprint(i), 1, false)
		}
		pass(time.Minute)
		if n, err := b.DeleteRefused(t.Context()); n != 10 || err != nil {
			t.Fatalf("deleted %d: %v", n, err)
		}
		pass(time.Minute)
		if st := b.Status(); st.Refused != 3 || st.Waiting != 0 || st.Discarded != 0 || !st.Connected {
			t.Errorf("%+v", st)
		}
	})
}

// The status names the current cause when a target that refuses everything goes down and comes back.
func TestRefusingTargetGoesDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		to := refusing()
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Refused: bridge.RefusedOptions{MaximumMessages: 10}})
		c := dial(t, mqtttest.NewServerWith(t, nil, b), "device")
		for i := range 12 {
			c.Publish("t", fmt.Sprint(i), 1, false)
		}
		expect := func(connected, refusing bool, lastError string) {
			t.Helper()
			pass(10 * time.Second)
			if st := b.Status(); st.Connected != connected || st.Refusing != refusing || !strings.HasPrefix(st.LastError, lastError) {
				t.Fatalf("%+v", st)
			}
		}
		expect(true, true, "too hot")
		to.mu.Lock()
		to.away = true
		to.mu.Unlock()
		pass(5 * time.Second) // until the next try is with the target
		to.link.Down(errors.New("no route"))
		expect(false, false, "no route")
		to.comeBack()
		expect(true, true, "too hot")
	})
}
