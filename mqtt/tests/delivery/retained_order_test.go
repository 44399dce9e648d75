package delivery

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// firstDeliveryCheck is a hook that calls a function during the first check of a delivery.
type firstDeliveryCheck struct {
	called atomic.Bool
	during func()
}

func (h *firstDeliveryCheck) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(string) bool {
		if h.called.CompareAndSwap(false, true) {
			h.during()
		}
		return true
	}
}

// A retained message that is about to be sent for a new subscription must not arrive after its replacement.
func TestReplacementDoesNotOvertakeRetainedMessage(t *testing.T) {
	t.Parallel()
	hook := new(firstDeliveryCheck)
	s := mqtttest.NewServerWith(t, &mqtt.Options{}, hook)
	publish := func(payload string) {
		if err := s.Publish("t", []byte(payload), true, 0); err != nil {
			t.Error(err)
		}
	}
	replaced := make(chan struct{})
	hook.during = func() {
		go func() {
			defer close(replaced)
			publish("new")
		}()
		select {
		case <-replaced:
		case <-time.After(100 * time.Millisecond): // the publisher waits for a mutex, which fake time cannot detect
		}
	}
	publish("old")
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	c.Subscribe("#", 0)
	if first, second := string(c.Message().Payload), string(c.Message().Payload); first != "old" || second != "new" {
		t.Errorf("received %q and then %q", first, second)
	}
	<-replaced
}

// A client that stops at the first live message, like mosquitto_sub --retained-only, gets every topic while devices update them.
func TestDownloadIsCompleteWhileValuesAreReplaced(t *testing.T) {
	t.Parallel()
	const topics = 400 // their updates do not fill half of the queue
	s := mqtttest.NewServer(t)
	update := func(first, step int) {
		for i := first; i < topics; i += step {
			if err := s.Publish(fmt.Sprint("t/", topics-i), []byte("x"), true, byte(i%3/2)); err != nil {
				t.Error(err)
			}
		}
	}
	update(0, 1)
	for round := range 20 {
		c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
		var devices sync.WaitGroup
		for i := range 4 {
			devices.Go(func() { update(i, 4) })
		}
		c.Subscribe("t/#", byte(round%2))
		for seen := map[string]bool{}; len(seen) < topics; {
			pk := c.Message()
			if !pk.Retain || seen[pk.Topic] {
				t.Fatalf("round %d: got %s, RETAIN %t, after %d topics", round, pk.Topic, pk.Retain, len(seen))
			}
			seen[pk.Topic] = true
		}
		devices.Wait()
		c.Close()
	}
}
