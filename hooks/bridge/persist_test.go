package bridge_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtttest"
)

// copyDisk returns what a crash would leave.
func copyDisk(t *testing.T, disk bridgetest.Disk) bridgetest.Disk {
	t.Helper()
	synctest.Wait()
	copied := bridgetest.NewDisk()
	if _, err := storage.Salvage(disk, copied, "copy", func(p *storage.Problem) { t.Error(p) }); err != nil {
		t.Fatal(err)
	}
	return copied
}

func TestPauseAndCountsSurvive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s *mqtttest.Server
		var b *bridge.Bridge
		var x *target
		disk := bridgetest.NewDisk()
		restart := func(crash bool) {
			if crash {
				disk = copyDisk(t, disk)
			}
			if s != nil {
				s.Close()
			}
			x = &target{refuse: bridge.Malformed(errors.New("no"))}
			b = newBridge(t, bridge.Options{Filters: []string{"#"}, Target: x, Refused: bridge.RefusedOptions{MaximumMessages: 1}})
			s = mqtttest.NewServerWith(t, disk.Options(t), b)
		}
		setPaused := func(paused bool) {
			if err := b.SetPaused(t.Context(), paused); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(want string) {
			t.Helper()
			sent, st := len(x.messages()), b.Status()
			if got := fmt.Sprint(st.Paused, " sent ", sent, " dropped ", st.Dropped["refused"], "/", st.TotalDropped["refused"], " discarded ", st.TotalDiscarded); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		restart(false)
		setPaused(true)
		for range 3 {
			dial(t, s, "c").Publish("t", "m", 0, false)
		}
		pass(time.Second)
		restart(true)
		expect("true sent 0 dropped 0/0 discarded 0")
		setPaused(false)
		<-time.After(6 * time.Second)
		restart(true)
		expect("false sent 0 dropped 0/3 discarded 2")
		dial(t, s, "c").Publish("t", "m", 0, false)
		expect("false sent 1 dropped 1/4 discarded 3")
		b.Pause() // not stored
		restart(false)
		expect("false sent 0 dropped 0/4 discarded 3")
		setPaused(true)
		if err := s.RemoveHook(b); err != nil {
			t.Fatal(err)
		}
		restart(false)
		expect("false sent 0 dropped 0/0 discarded 0")
	})
}

func TestTotalsSurvive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := bridgetest.NewDisk()
		start := func(x *target) (*bridge.Bridge, *mqtttest.Server) {
			b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: x})
			return b, mqtttest.NewServerWith(t, disk.Options(t), b)
		}
		_, s := start(&target{refuse: errors.New("no")})
		dial(t, s, "c").Publish("t", "m", 0, false)
		synctest.Wait()
		s.Close()
		b, s := start(new(target))
		if _, err := b.SendAgain(t.Context()); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Minute + time.Second)
		disk = copyDisk(t, disk)
		s.Close()
		_, s = start(new(target))
		dial(t, s, "c").Publish("t", "m", 0, false)
		synctest.Wait()
		s.Close()
		b, _ = start(new(target))
		if st := b.Status(); st.TotalForwarded != 2 || st.TotalResent != 1 || st.TotalDropped["refused"] != 1 || st.Forwarded != 0 {
			t.Errorf("%+v", st)
		}
	})
}
