package rest

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/internal/traffic"
)

func TestTopicValues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		h := newGmqtt(t, s)
		synctest.Wait() // the first sample is taken
		<-time.After(500 * time.Millisecond)
		publish := func(topic string, payload []byte) {
			if err := s.Publish(topic, payload, false, 1); err != nil {
				t.Fatal(err)
			}
		}
		ask := func(query string) (got traffic.BusyLevels, text string) {
			got = askJSON[traffic.BusyLevels](t, h, "/api/v1/topics/values"+query)
			for _, l := range got.Levels {
				text += fmt.Sprintf("%s %d %v", l.Path, l.Topics, l.ReceivedRate)
				if l.Value != nil && l.Value.Payload != nil {
					text += " " + *l.Value.Payload
				}
				text += "; "
			}
			return got, text
		}
		publish("before", []byte("1"))
		if got, text := ask(""); got.Seconds != 0 || text != "" {
			t.Errorf("at first: %+v", got)
		}
		for i := range 4 {
			publish("home/kitchen", fmt.Appendf(nil, "%d", i))
		}
		publish("home/kitchen/light", []byte("on"))
		publish("home/hall", []byte{0xff, 1})
		publish("zoo", []byte(strings.Repeat("ä", 256))) // two bytes each, of which the first one is cut at an odd place
		publish("zoo2", []byte("x"+strings.Repeat("ä", 256)))
		<-time.After(400 * time.Millisecond) // before the next sample
		if _, text := ask(""); text != "home 3 15; zoo 1 2.5 "+strings.Repeat("ä", 256/2)+"; zoo2 1 2.5 x"+strings.Repeat("ä", 256/2-1)+"; " {
			t.Errorf("first levels: %s", text)
		}
		if _, text := ask("?prefix=home/"); text != "home/hall 1 2.5; home/kitchen 2 12.5 3; " {
			t.Errorf("below home: %s", text)
		}
		if got, text := ask("?limit=1"); got.LeftOut != 2 || !strings.HasPrefix(text, "home ") {
			t.Errorf("one level: %d left out, %s", got.LeftOut, text)
		}
		<-time.After(traffic.IdleTimeout + 2*time.Second)
		if got, text := ask(""); got.Seconds != 0 || text != "" {
			t.Errorf("after nobody has asked for long: %s", text)
		}
	})
}

func TestMessageLimiter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		x := messageLimiter{perSecond: 2}
		var got []string
		for range 7 {
			skipped, wanted := x.allow(time.Now())
			got = append(got, fmt.Sprint(wanted, skipped))
			<-time.After(250 * time.Millisecond)
		}
		if text := strings.Join(got, ", "); text != "true 0, true 0, false 0, false 0, true 2, true 0, false 0" {
			t.Error(text)
		}
	})
}
