package alarms

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestHistoryAlarmComesAtHalf(t *testing.T) {
	t.Parallel()
	store, err := memory.NewStore(storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	o := &mqtt.Options{Store: store, MessageHistories: []mqtt.MessageHistory{
		{Name: "year", Filters: []string{"year"}, MaximumAge: time.Hour}, {Name: "limited", Filters: []string{"limited"}, MaximumBytes: 1 << 20},
	}}
	o.Capabilities.GuaranteedQueueBytes = 10_000 // the space is four times that
	s := mqtttest.NewServerWith(t, o)
	for want := range 2 {
		for _, topic := range []string{"year", "limited"} {
			if err := s.Publish(topic, make([]byte, 15_000), false, 1); err != nil {
				t.Fatal(err)
			}
		}
		if got := Histories(s.Server)(); len(got) != want || (want == 1 && got[0].Subject != "year") {
			t.Errorf("after %d messages: %+v", want+1, got)
		}
	}
}
