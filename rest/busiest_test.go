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

// The busiest topics are counted from the first question on, and no longer when
// nobody asks.
func TestBusiestTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		h := newGmqtt(t, s)
		synctest.Wait() // the first sample is taken
		<-time.After(500 * time.Millisecond)
		c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
		c.Subscribe("often", 0)
		c.Subscribe("big/+", 0)
		publish := func(topic string, n, size int) {
			for range n {
				if err := s.Publish(topic, make([]byte, size), false, 0); err != nil {
					t.Fatal(err)
				}
			}
		}
		ask := func(query string) (got traffic.BusiestTopics, text string) {
			got = askJSON[traffic.BusiestTopics](t, h, "/api/v1/topics/busiest"+query)
			for _, topic := range got.Topics {
				text += fmt.Sprintf("%s %v %v %v; ", topic.Topic, topic.ReceivedRate, topic.RoutedRate, topic.ReceivedBytes)
			}
			return got, text
		}
		publish("before", 5, 1)
		if got, text := ask(""); got.Seconds != 0 || text != "" || got.SampledOf != 1 {
			t.Errorf("at first: %+v", got)
		}
		publish("unheard", 20, 1)
		publish("often", 10, 2)
		publish("big/1", 1, 1000)
		publish(strings.Repeat("l", traffic.MaximumTopicLength+1), 3, 1)
		<-time.After(400 * time.Millisecond) // before the next sample
		got, text := ask("")
		if text != "unheard 50 0 50; often 25 25 50; big/1 2.5 2.5 2500; " || got.Seconds != 0.4 {
			t.Errorf("%s in %v s", text, got.Seconds)
		}
		if _, text := ask("?limit=1&sort=routed"); text != "often 25 25 50; " {
			t.Errorf("by receivers: %s", text)
		}
		if _, text := ask("?limit=1&sort=bytes"); text != "big/1 2.5 2.5 2500; " {
			t.Errorf("by bytes: %s", text)
		}
		for range 250 {
			synctest.Wait() // a sample is taken at the same moment now and then
			publish("often", 3, 2)
			<-time.After(100 * time.Millisecond)
		}
		synctest.Wait()
		got, _ = ask("?limit=1")
		if len(got.Topics) != 1 || got.Topics[0].ReceivedRate < 29.5 || got.Topics[0].ReceivedRate > 30.5 || got.Seconds < 4 || got.Seconds > 5 {
			t.Errorf("in the long run: %+v", got)
		}
		if _, text := ask(""); strings.Contains(text, "unheard") {
			t.Errorf("long ago: %s", text)
		}
		counting := h.traffic.CountsTopics
		<-time.After(traffic.IdleTimeout - 2*time.Second)
		if !counting() {
			t.Error("it ended while it was asked for")
		}
		<-time.After(4 * time.Second)
		if counting() {
			t.Error("it goes on")
		}
		if got, text := ask(""); got.Seconds != 0 || text != "" {
			t.Errorf("begun anew: %+v", got)
		}
	})
}
