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
						if st := b.Status(); st.Discarded != 0 || st.Refused == 0 || st.Waiting == 0 || st.Refused+st.Waiting != sent ||
							!st.Degraded || !strings.Contains(st.LastError, "the dead-letter queue is full") || !strings.Contains(st.LastError, "too hot") {
							t.Fatalf("%+v", st)
						}
					}
					expectWaiting()
					if st := b.Status(); st.Refusing != (st.Refused >= 3) {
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
					if st := b.Status(); st.Discarded != 0 || st.Waiting != 0 || int(st.Forwarded)+st.Refused != sent || !st.Connected || st.Refusing {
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

// By default, no number of bad messages stops a target that accepts others, and none is lost.
func TestLargeDeadLetterQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const large = 10_000
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
			switch string(m.Payload) {
			case "good":
				return nil
			case "malformed":
				return bridge.Malformed(bridge.ErrNoJSON)
			}
			return bridge.Refuse(errors.New("too hot"))
		})})
		s := mqtttest.NewServer(t, b)
		expect := func(payload string, qos byte, n int, want string) {
			t.Helper()
			for range n {
				if err := s.Publish("t", []byte(payload), false, qos); err != nil {
					t.Fatal(err)
				}
			}
			pass(10 * time.Second)
			st := b.Status()
			if got := fmt.Sprintf("%d forwarded, %d more dead, %d discarded, %d queued", st.Forwarded, st.Refused-large, st.Discarded, st.Waiting); got != want {
				t.Fatalf("after %d times %s: %s; want %s", n, payload, got, want)
			}
		}
		expect("malformed", 1, large+200, "0 forwarded, 200 more dead, 0 discarded, 0 queued")
		expect("malformed", 0, 7, "0 forwarded, 200 more dead, 7 discarded, 0 queued")
		expect("good", 1, 1, "1 forwarded, 200 more dead, 7 discarded, 0 queued")
		expect("bad", 1, 130, "1 forwarded, 330 more dead, 7 discarded, 0 queued")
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

// A message is discarded only if it has QoS 0, and is malformed for all of several targets.
func TestMalformedForOneTargetOnly(t *testing.T) {
	t.Parallel()
	malformed, refused := bridge.Malformed(bridge.ErrNoJSON), bridge.Refuse(errors.New("too hot"))
	for name, tc := range map[string]struct {
		result  error
		qos     byte
		waiting int
	}{
		"malformed first":    {errors.Join(malformed, refused), 0, 3},
		"refused first":      {errors.Join(refused, malformed), 0, 3},
		"malformed for both": {errors.Join(malformed, malformed), 0, 0},
		"acknowledged":       {errors.Join(malformed, malformed), 1, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: &target{refuse: tc.result}, Refused: bridge.RefusedOptions{MaximumMessages: 5}})
				c := dial(t, mqtttest.NewServer(t, b), "device")
				for range 8 {
					c.Publish("t", "bad", tc.qos, false)
				}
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
		expect := func(degraded bool, lastError string) {
			t.Helper()
			pass(10 * time.Second)
			if st := b.Status(); st.Connected || st.Degraded != degraded || !strings.HasPrefix(st.LastError, lastError) {
				t.Fatalf("%+v", st)
			}
		}
		expect(true, "too hot")
		to.mu.Lock()
		to.away = true
		to.mu.Unlock()
		pass(5 * time.Second) // until the next try is with the target
		to.link.Down(errors.New("no route"))
		expect(false, "no route")
		to.comeBack()
		expect(true, "too hot")
	})
}
