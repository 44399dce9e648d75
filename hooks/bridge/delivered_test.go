package bridge_test

import (
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A resent message goes only to the parts that lack it: after restarts, after a second refusal, and in
// any order of the parts.
func TestResendSkipsPartsThatAccepted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk, healthy, broken := bridgetest.NewDisk(), &target{}, refusing()
		o := bridge.Options{Filters: []string{"#"}, Target: both{bridge.NamedPart("healthy", healthy), bridge.NamedPart("broken", broken)}}
		b := newBridge(t, o)
		s := mqtttest.NewServerWith(t, disk.Options(t), b)
		restart := func() {
			t.Helper()
			pass(time.Second)
			if err := s.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			b = newBridge(t, o)
			s = mqtttest.NewServerWith(t, disk.Options(t), b)
		}
		resend := func() {
			t.Helper()
			if n, err := b.SendAgain(t.Context()); n != 1 || err != nil {
				t.Fatalf("resent %d: %v", n, err)
			}
		}
		dial(t, s, "device").Publish("t", "open", 1, false)
		restart()
		resend() // it is refused again
		restart()
		b.Pause()
		resend()
		fixed := &target{}
		o.Target = both{bridge.NamedPart("broken", fixed), bridge.NamedPart("healthy", healthy)}
		restart()
		got := fixed.messages()
		if len(got) != 1 || string(got[0].Payload) != "open" || got[0].Properties.User != nil {
			t.Errorf("the repaired target got %+v", got)
		}
		if n, st := len(healthy.messages()), b.Status(); n != 1 || st.Forwarded != 1 || st.Refused != 0 || st.Waiting != 0 {
			t.Errorf("the healthy target got %d messages; the status is %+v", n, st)
		}
	})
}

// Parts without a name leave a dead letter as release 0.3.0 stored it, which goes to all parts.
func TestResendWithoutListOfParts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		healthy, broken := &target{}, refusing()
		o := bridge.Options{Filters: []string{"#"}, Target: both{bridge.Part(healthy), bridge.Part(broken)}}
		b := newBridge(t, o)
		publishEach(t, mqtttest.NewServer(t, b), "open")
		pass(time.Second)
		broken.accept()
		o.Target = both{bridge.NamedPart("healthy", healthy), bridge.NamedPart("broken", broken)}
		if err := b.Change(o); err != nil {
			t.Fatal(err)
		}
		if n, err := b.SendAgain(t.Context()); n != 1 || err != nil || len(healthy.messages()) != 2 || len(broken.messages()) != 2 {
			t.Errorf("resent %d: %v; the targets got %q and %q", n, err, healthy.topics(), broken.topics())
		}
	})
}

// A publisher's own property named linnet-delivered arrives unchanged, and makes no part skip the message.
func TestPublisherCannotSkipParts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		to := refusing()
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: bridge.NamedPart("abc", to)})
		user := []packets.UserProperty{{Key: "linnet-delivered", Value: "ba7816bf8f01cfea"}} // the start of the SHA-256 of "abc"
		pk := &packets.Publish{Topic: "t"}
		pk.Properties.User = slices.Clone(user)
		dial(t, mqtttest.NewServer(t, b), "device").Send(pk)
		pass(time.Second)
		to.accept()
		if n, err := b.SendAgain(t.Context()); n != 1 || err != nil {
			t.Fatalf("resent %d: %v", n, err)
		}
		got := to.messages()
		if len(got) != 2 || !reflect.DeepEqual(got[0].Properties.User, user) || !reflect.DeepEqual(got[1].Properties.User, user) {
			t.Errorf("the target got %+v", got)
		}
	})
}
