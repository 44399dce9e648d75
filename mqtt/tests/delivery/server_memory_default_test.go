package delivery

import (
	"fmt"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func TestDefaultBudgetIsAQuarterOfTheMemory(t *testing.T) { // not parallel: it sets Go's memory limit
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(8 << 30))
	for want, o := range map[int64]mqtt.Options{
		16 << 20: {AvailableMemory: 64 << 20},
		2 << 30:  {AvailableMemory: 64 << 30},
		5 << 30:  {AvailableMemory: 64 << 20, MemoryBudget: 5 << 30},
	} {
		if got := mqtttest.NewServerWith(t, &o).MemoryBudget(); got != want {
			t.Errorf("the budget is %d, want %d", got, want)
		}
	}
	if got := mqtttest.NewServer(t).MemoryBudget(); got < 16<<20 || got > 2<<30 {
		t.Errorf("the budget on this host is %d", got)
	}
}

// Neither retained messages, nor what a hook has restored, are a reason to refuse anything.
func TestDefaultBudgetCostsNoRetainedMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const budget, count = 1 << 20, 100
		s := mqtttest.NewServerWith(t, &mqtt.Options{AvailableMemory: 4 * budget, SysTopicResendInterval: -1})
		s.CountMemory(2 * budget)
		camera := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V311, "camera"))
		for i := range count {
			camera.Publish(fmt.Sprint("image/", i), strings.Repeat("x", 80<<10), 1, true)
			testkit.Advance(50 * time.Millisecond)
		}
		if st := s.Stats(); st.Retained != count || st.MessagesDropped != 0 {
			t.Fatalf("%d messages are retained; dropped: %v", st.Retained, st.Dropped)
		}
		expectServed(t, s)
	})
}

// The server has been idle, and so has not been checking its memory.
func TestDefaultBudgetLimitsStoppedSubscribers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const budget, subscribers = 8 << 20, 64 // none is large by itself
		s := mqtttest.NewServerWith(t, &mqtt.Options{AvailableMemory: 4 * budget, SysTopicResendInterval: -1})
		for i := range subscribers {
			mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, fmt.Sprint(i)), 1)).Subscribe("t", 1)
		}
		testkit.Advance(time.Hour)
		for range 30 {
			testkit.Publish(t, s, "t", strings.Repeat("x", 8<<10), 1, false)
			testkit.Advance(100 * time.Millisecond)
			if held := s.Stats().HeldBytes; held > budget/8*9 {
				t.Fatalf("%d%% of the budget is held", held*100/budget)
			}
		}
		expectServed(t, s)
	})
}

// A stopped subscriber holds most of the budget without being full, and another one falls a little behind.
func TestLargestBacklogEndsFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const budget, size, behind = 8 << 20, 8 << 10, 250
		s := mqtttest.NewServerWith(t, &mqtt.Options{AvailableMemory: 4 * budget, SysTopicResendInterval: -1})
		send := func(clientID string, count int) *mqtttest.Client {
			c := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, clientID), 1))
			c.Subscribe(clientID, 1)
			for range count {
				testkit.Publish(t, s, clientID, strings.Repeat("x", size), 1, false)
				testkit.Advance(100 * time.Millisecond)
			}
			return c
		}
		send("stopped", budget/size*9/10)
		if _, ok := s.Session("stopped"); !ok {
			t.Fatal("the stopped subscriber was full by itself")
		}
		healthy := send("healthy", behind)
		if _, ok := s.Session("stopped"); ok {
			t.Error("the stopped subscriber still has its session")
		}
		for range behind {
			healthy.Message()
		}
	})
}

// The subscribers do not read until the whole firmware has been published.
func TestBroadcastCountsOnceAgainstTheBudget(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	synctest.Test(t, func(t *testing.T) {
		const budget, size, parts = 8 << 20, 512 << 10, 6
		s := mqtttest.NewServerWith(t, &mqtt.Options{AvailableMemory: 4 * budget, SysTopicResendInterval: -1})
		fleet := make([]*mqtttest.Client, 40)
		for i := range fleet {
			fleet[i] = mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, fmt.Sprint(i)), 1))
			fleet[i].Subscribe("firmware", 1)
		}
		backend := mqtttest.Dial(t, s, mqtttest.Connect("backend"))
		for range parts {
			backend.Publish("firmware", strings.Repeat("x", size), 1, false)
			testkit.Advance(time.Second)
		}
		if held := s.Stats().HeldBytes; held < parts*size || held > (parts+2)*size {
			t.Errorf("%d bytes are held for %d", held, parts*size)
		}
		for _, device := range fleet {
			for range parts {
				device.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](device).PacketID})
			}
		}
		testkit.Advance(time.Second)
		if st := s.Stats(); st.HeldBytes != 0 || st.MessagesDropped != 0 {
			t.Errorf("%d bytes are still held; dropped: %v", st.HeldBytes, st.Dropped)
		}
	})
}
