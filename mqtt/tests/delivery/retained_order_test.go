package delivery

import (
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
