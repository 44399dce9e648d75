package bridge_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// pass lets fake time pass, and everything happen that is due.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// refusedOf returns what a bridge has put aside.
func refusedOf(t *testing.T, b *bridge.Bridge) (all []*bridge.Refused) {
	t.Helper()
	if err := b.Refused(0, func(r *bridge.Refused) bool { all = append(all, r); return true }); err != nil {
		t.Fatal(err)
	}
	if st := b.Status(); st.Refused != len(all) || (st.RefusedBytes > 0) != (len(all) > 0) {
		t.Errorf("%d messages are kept, and the bridge says %+v", len(all), st)
	}
	return all
}

func payloadsOf(all []*bridge.Refused) (payloads []string) {
	for _, r := range all {
		payloads = append(payloads, string(r.Message.Payload))
	}
	return payloads
}

func refusing() *target { return &target{refuse: bridge.Refuse(errors.New("too hot"))} }

// What is refused is kept as it was, also over a restart, and arrives so when it is sent again.
func TestDeadLetterIsStoredAndResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, from := bridgetest.NewDisk(), refusing()
		o := bridge.Options{Filters: []string{"#", "$events/#"}, Events: []bridge.Event{bridge.Connected}, Target: from}
		s := mqtttest.NewServerWith(t, d.Options(t), newBridge(t, o))
		c := dial(t, s, "device")
		pk := &packets.Publish{Topic: "a", Payload: []byte("\xff\n"), QoS: 1, PacketID: 1, Retain: true}
		pk.Properties.User, pk.Properties.CorrelationData = []packets.UserProperty{{Key: "k", Value: "v"}}, []byte{0}
		c.Send(pk)
		mqtttest.Expect[*packets.Puback](c)
		if err := s.Publish("$events/connected", []byte("no event"), false, 0); err != nil {
			t.Fatal(err)
		}
		first := from.messages()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		to := &target{away: true}
		o.Target = to
		b := newBridge(t, o)
		s = mqtttest.NewServerWith(t, d.Options(t), b)
		kept := refusedOf(t, b)
		if len(kept) != 3 || len(first) != 3 || kept[1].ID != 2 || kept[1].Reason != "too hot" || kept[1].At.IsZero() {
			t.Fatalf("of %d messages these are kept: %+v", len(first), kept)
		}
		if n, err := b.SendAgain(t.Context()); n != 3 || err != nil {
			t.Fatalf("%d were sent again: %v", n, err)
		}
		if err := s.Shutdown(t.Context()); err != nil { // they are in the queue for good
			t.Fatal(err)
		}
		to = &target{}
		o.Target = to
		b = newBridge(t, o)
		mqtttest.NewServerWith(t, d.Options(t), b)
		again := to.messages()
		if len(again) != 3 || len(refusedOf(t, b)) != 0 {
			t.Fatalf("%d messages came again, want 3, and %d are kept", len(again), len(refusedOf(t, b)))
		}
		for i, m := range again {
			if string(m.JSON()) != string(first[i].JSON()) || !reflect.DeepEqual(m.Properties, first[i].Properties) {
				t.Errorf("came again as %+v, was %+v", m, first[i])
			}
		}
	})
}

func TestSelectedDeadLettersAreResentOrDeleted(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: refusing()})
		c := dial(t, mqtttest.NewServerWith(t, options, b), "device")
		for _, payload := range []string{"a", "b", "c"} {
			c.Publish("t", payload, 1, false)
		}
		pass(time.Second)
		for _, id := range []uint64{0, 9} {
			if n, err := b.DeleteRefused(t.Context(), 1, id); n != 0 || !errors.Is(err, bridge.ErrNotKept) {
				t.Errorf("with the unknown ID %d: %d, %v", id, n, err)
			}
		}
		if n, err := b.DeleteRefused(t.Context(), 2, 2); n != 1 || err != nil {
			t.Errorf("deleted %d: %v", n, err)
		}
		if n, err := b.SendAgain(t.Context(), 1); n != 1 || err != nil {
			t.Errorf("sent %d again: %v", n, err)
		}
		pass(time.Second)
		if kept := refusedOf(t, b); !slices.Equal(payloadsOf(kept), []string{"c", "a"}) || kept[1].ID != 4 {
			t.Errorf("kept: %q", payloadsOf(kept))
		}
	})
}

// Sending again pushes nothing out of a full queue, and revives nothing that has expired.
func TestResendRespectsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := bridge.Options{Filters: []string{"#"}, Target: refusing(), Window: 1, Queue: mqtt.CollectorOptions{MaximumMessages: 2}}
		b := newBridge(t, o)
		c := dial(t, mqtttest.NewServer(t, b), "device")
		pk := &packets.Publish{Topic: "t", Payload: []byte("old")}
		pk.Properties.MessageExpiryInterval = 2
		c.Send(pk)
		for i := range 6 {
			pass(time.Second)
			c.Publish("t", fmt.Sprint(i), 1, false)
		}
		pass(time.Second)
		b.Pause()
		n, err := b.SendAgain(t.Context())
		st := b.Status()
		if !errors.Is(err, bridge.ErrQueueFull) || st.Dropped["expired"] != 1 || st.Dropped["queue_full"] != 0 || st.Waiting != n-1 || st.Refused != 7-n {
			t.Errorf("sent %d again: %v; the bridge says %+v", n, err, st)
		}
	})
}

// A full dead-letter queue evicts nothing. The next refused message waits.
func TestDeadLetterQueueIsBounded(t *testing.T) {
	large := strings.Repeat("x", 1000)
	for _, tt := range []struct {
		name      string
		o         bridge.RefusedOptions
		published []string
		kept      []string
		waits     bool
	}{
		{"by number", bridge.RefusedOptions{MaximumMessages: 2}, []string{"a", "b", "c", "d"}, []string{"a", "b"}, true},
		{"by size", bridge.RefusedOptions{MaximumBytes: 1500}, []string{"a", large, large}, []string{"a", large}, true},
		{"one that is too large", bridge.RefusedOptions{MaximumBytes: 900}, []string{large}, []string{large}, false},
		{"none is wanted", bridge.RefusedOptions{MaximumMessages: -1}, []string{"a"}, nil, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
				b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: refusingAllButGood(), Refused: tt.o})
				c := dial(t, mqtttest.NewServerWith(t, options, b), "device")
				for _, payload := range tt.published {
					c.Publish("t", payload, 1, false)
					c.Publish("t", "good", 1, false)
				}
				pass(time.Minute)
				got, st := payloadsOf(refusedOf(t, b)), b.Status()
				if !slices.Equal(got, tt.kept) || st.Discarded != 0 || (st.Waiting > 0) != tt.waits {
					t.Fatalf("kept %.9q, want %.9q; the bridge says %+v", got, tt.kept, st)
				}
				if _, err := b.DeleteRefused(t.Context()); err != nil {
					t.Fatal(err)
				}
				pass(time.Minute)
				if st = b.Status(); st.Waiting != 0 || st.Dropped["refused"] != int64(len(tt.published)) {
					t.Errorf("after deleting the dead letters: %+v", st)
				}
			})
		})
	}
}

// failingDisk takes nothing while it fails.
type failingDisk struct {
	kv.KV
	fails atomic.Bool
}

func (d *failingDisk) Apply(b *kv.Batch, sync bool) error {
	if d.fails.Load() {
		return errors.New("the disk fails")
	}
	return d.KV.Apply(b, sync)
}

func TestRefusedMessageStaysQueuedUntilItIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, to := &failingDisk{KV: bridgetest.NewDisk()}, refusing()
		to.away = true
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to})
		dial(t, mqtttest.NewServerWith(t, bridgetest.Disk{KV: disk}.Options(t), b), "device").Publish("t", "x", 1, false)
		pass(time.Second)
		disk.fails.Store(true)
		to.comeBack()
		pass(time.Minute)
		if st := b.Status(); st.Waiting != 1 || st.Refused != 0 {
			t.Errorf("while the disk fails the bridge says %+v", st)
		}
		disk.fails.Store(false)
		pass(time.Minute)
		if st := b.Status(); st.Waiting != 0 || len(refusedOf(t, b)) != 1 {
			t.Errorf("afterwards it says %+v", st)
		}
	})
}

// fullDisk only deletes while it is full.
type fullDisk struct {
	kv.KV
	full atomic.Bool
}

func (d *fullDisk) Apply(b *kv.Batch, sync bool) error {
	if d.full.Load() && b.Grows() {
		return kv.ErrNoSpace
	}
	return d.KV.Apply(b, sync)
}

// On a full disk nothing is lost by sending it again, and deleting makes room.
func TestRefusedOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &fullDisk{KV: bridgetest.NewDisk()}
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: refusing()})
		dial(t, mqtttest.NewServerWith(t, bridgetest.Disk{KV: disk}.Options(t), b), "device").Publish("t", "x", 1, false)
		pass(time.Second)
		b.Pause()
		disk.full.Store(true)
		pass(time.Minute)
		if n, err := b.SendAgain(t.Context()); n != 0 || !errors.Is(err, mqtt.ErrStoreFull) || len(refusedOf(t, b)) != 1 || b.Status().Waiting != 0 {
			t.Errorf("sent %d again: %v", n, err)
		}
		if n, err := b.DeleteRefused(t.Context()); n != 1 || err != nil || len(refusedOf(t, b)) != 0 {
			t.Errorf("deleted %d: %v", n, err)
		}
	})
}

// Messages of QoS 0 that wait in no queue do not pile up in memory while the disk is full.
func TestTransientRefusedOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &fullDisk{KV: bridgetest.NewDisk()}
		b := newBridge(t, bridge.Options{
			Filters: []string{"#"}, Target: &target{refuse: bridge.Malformed(bridge.ErrNoJSON)}, Window: 1,
			Queue: mqtt.CollectorOptions{TransientQoS0: true}, Refused: bridge.RefusedOptions{MaximumMessages: 2},
		})
		c := dial(t, mqtttest.NewServerWith(t, bridgetest.Disk{KV: disk}.Options(t), b), "device")
		pass(time.Second)
		disk.full.Store(true)
		for range 10 {
			c.Publish("t", "x", 0, false)
			pass(time.Second)
		}
		if st := b.Status(); st.Discarded != 7 { // one is being stored, and two wait for that
			t.Errorf("the bridge says %+v", st)
		}
		disk.full.Store(false)
		pass(time.Minute)
		if st := b.Status(); st.Discarded != 8 || len(refusedOf(t, b)) != 2 {
			t.Errorf("afterwards it says %+v", st)
		}
	})
}

// Refused messages reach a topic, and by it another bridge. Two that refuse everything come to an end.
func TestRefusedMessageIsPublished(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		o := bridge.Options{Filters: []string{"#"}, Target: refusing(), Refused: bridge.RefusedOptions{Topic: "refused"}}
		b, to := newBridge(t, o), refusing()
		o.Name, o.Target, o.Filters = "other", to, []string{"refused"}
		other, err := bridge.New(o)
		if err != nil {
			t.Fatal(err)
		}
		dial(t, mqtttest.NewServerWith(t, options, b, other), "device").Publish("t", "x", 1, false)
		got := to.messages()
		var told map[string]any
		if len(got) != 1 || json.Unmarshal(got[0].Payload, &told) != nil {
			t.Fatalf("the other bridge got %+v", got)
		}
		for key, want := range map[string]string{"bridge": "test", "refused_because": "too hot", "topic": "t", "payload": "x", "client_id": "device"} {
			if told[key] != want {
				t.Errorf("%s is %v, want %s", key, told[key], want)
			}
		}
		if st := b.Status(); st.Refused != 1 || st.Received != 0 || st.Waiting != 0 {
			t.Errorf("the bridge says %+v", st)
		}
	})
}

// A message that is kept nowhere else stays in the queue until its topic takes it.
func TestRefusedMessageIsPublishedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBridge(t, bridge.Options{Filters: []string{"t"}, Target: refusing(), Refused: bridge.RefusedOptions{MaximumMessages: -1, Topic: "refused"}})
		to := &target{away: true}
		other, err := bridge.New(bridge.Options{
			Name: "other", Filters: []string{"refused"}, Target: to, Window: 1,
			Queue: mqtt.CollectorOptions{MaximumMessages: 1, QueuePolicy: mqtt.RejectPublish},
		})
		if err != nil {
			t.Fatal(err)
		}
		publishEach(t, mqtttest.NewServer(t, b, other), "1 2 3 4 5")
		pass(time.Minute)
		if st := b.Status(); st.Waiting == 0 || !strings.Contains(st.LastError, "until they can be published to refused") {
			t.Errorf("the bridge says %+v", st)
		}
		to.comeBack()
		pass(time.Minute)
		if n, st := len(to.messages()), b.Status(); n != 5 || st.Waiting != 0 {
			t.Errorf("%d of 5 were published; the bridge says %+v", n, st)
		}
	})
}

func TestWrongRefusedOptions(t *testing.T) {
	for _, o := range []bridge.RefusedOptions{{Tries: 1}, {MaximumBytes: -1}, {Topic: "a/#"}, {Topic: "$SYS/a"}} {
		if _, err := bridge.New(bridge.Options{Name: "test", Target: &target{}, Refused: o}); err == nil || !strings.Contains(err.Error(), "Refused.") {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// An error of a function brings the message again, however long it lasts, and Refuse does not.
func TestDeliver(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		var away atomic.Bool
		away.Store(true)
		got := make(chan string, 10)
		o := bridge.Options{Filters: []string{"#"}, Target: bridge.Deliver(func(ctx context.Context, m *bridge.Message) error {
			switch {
			case away.Load():
				return errors.New("away")
			case m.Topic == "refused":
				return fmt.Errorf("insert: %w", bridge.Refuse(errors.New("never")))
			case m.Topic == "suspect":
				return bridge.Suspect(errors.New("odd"))
			case m.Topic == "slow":
				<-ctx.Done()
				return bridge.Refuse(ctx.Err())
			}
			got <- m.Topic
			return nil
		})}
		b := newBridge(t, o)
		c := dial(t, mqtttest.NewServerWith(t, options, b), "device")
		for _, topic := range []string{"a", "refused", "suspect", "b", "slow"} {
			c.Publish(topic, topic, 1, false)
		}
		pass(time.Hour)
		if st := b.Status(); st.Connected || st.LastError != "away" || st.Waiting != 5 {
			t.Errorf("the bridge says %+v", st)
		}
		away.Store(false)
		pass(time.Minute)
		if err := b.Change(o); err != nil { // ends the call that waits, and opens the target again
			t.Fatal(err)
		}
		pass(time.Second)
		if kept := payloadsOf(refusedOf(t, b)); len(got) != 2 || <-got != "a" || !slices.Equal(kept, []string{"refused", "suspect"}) || b.Status().Waiting != 1 {
			t.Errorf("put aside: %q; the bridge says %+v", kept, b.Status())
		}
	})
}

// Refused messages that fill the window stop a bridge on a full disk. It goes on if none is to be kept.
func TestRefusedMessagesFillTheWindowOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &fullDisk{KV: bridgetest.NewDisk()}
		o := bridge.Options{Filters: []string{"#"}, Target: refusing(), Window: 1}
		b := newBridge(t, o)
		b.Pause()
		publishEach(t, mqtttest.NewServerWith(t, bridgetest.Disk{KV: disk}.Options(t), b), "1 2 3")
		pass(time.Second)
		disk.full.Store(true)
		b.Resume()
		pass(time.Minute)
		if st := b.Status(); st.Waiting != 3 {
			t.Errorf("the bridge says %+v", st)
		}
		o.Target, o.Refused.MaximumMessages = refusing(), -1
		if err := b.Change(o); err != nil {
			t.Fatal(err)
		}
		pass(time.Minute)
		if st := b.Status(); st.Waiting != 0 {
			t.Errorf("afterwards it says %+v", st)
		}
	})
}

func TestResentMessageDoesNotReplaceANewerValue(t *testing.T) {
	t.Parallel()
	for name, queue := range map[string]mqtt.CollectorOptions{
		"bridge": {},
		"rule": {Choose: func(pk *packets.Publish, _ *mqtt.Collected) [][]byte {
			return [][]byte{bytes.ToUpper(pk.Payload)}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				to := refusing()
				b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Queue: queue})
				c := dial(t, mqtttest.NewServer(t, b), "device")
				publish := func(all ...string) {
					for _, message := range all {
						topic, payload, _ := strings.Cut(message, "=")
						c.Publish(topic, payload, 1, true)
						pass(time.Second)
					}
				}
				publish("same=a", "changed=a", "deleted=a", "cleared=", "set=")
				to.accept()
				publish("changed=b", "deleted=", "set=b")
				if _, err := b.SendAgain(t.Context()); err != nil {
					t.Fatal(err)
				}
				var retained []string
				for _, m := range to.messages()[8:] {
					if m.Retain {
						retained = append(retained, m.Topic)
					}
				}
				if !slices.Equal(retained, []string{"same", "cleared"}) {
					t.Errorf("resent with Retain: %q", retained)
				}
			})
		})
	}
}
