package rest

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/internal/traffic"
)

// The busiest clients are found among all, however many there are, by what came
// since the question before.
func TestBusiestClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		h := newGmqtt(t, s)
		clients := make([]*mqtttest.Client, 12*traffic.MaximumBusyClients)
		for i := range clients {
			clients[i] = mqtttest.Dial(t, s, mqtttest.Connect(fmt.Sprint("client", i)))
			clients[i].Publish("t", "", 0, false)
			clients[i].Ping()
		}
		reader := mqtttest.Dial(t, s, mqtttest.Connect("reader"))
		publish := func(c *mqtttest.Client, n int) {
			for range n {
				c.Publish("t", "", 0, false)
			}
			c.Ping()
		}
		publish(clients[0], 100) // before anybody asks
		question := func(query string) (text string) {
			got := askJSON[busiestClients](t, h, "/api/v1/stats/clients"+query)
			for _, c := range got.Clients {
				text += fmt.Sprintf("%s %v %v; ", c.Client.ClientID, c.ReceivedRate, c.SentRate)
			}
			return fmt.Sprintf("%v s: %s", got.Seconds, text)
		}
		expect := func(query, want string) {
			t.Helper()
			if got := question(query); got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		expect("", "0 s: ")
		for _, c := range clients {
			publish(c, 1)
		}
		publish(clients[700], 8)
		publish(clients[3], 3)
		reader.Subscribe("t", 0)
		publish(clients[3], 2)
		for range 2 {
			reader.Message()
		}
		expect("", "0 s: ") // within the same second
		<-time.After(2 * time.Second)
		expect("?limit=3", "2 s: client700 4.5 0; client3 3 0; reader 0 1; ")
		if got := askJSON[busiestClients](t, h, "/api/v1/stats/clients?limit=100"); len(got.Clients) != traffic.MaximumBusyClients {
			t.Errorf("%d clients", len(got.Clients))
		}
		<-time.After(2 * time.Second)
		expect("", "2 s: ")
		<-time.After(traffic.IdleTimeout + 2*time.Second)
		expect("", "0 s: ")
	})
}
