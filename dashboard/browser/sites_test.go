package browser

import (
	"testing"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

func TestSites(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	site, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: "north", Version: packets.V5})
	if err != nil {
		t.Fatal(err)
	}
	defer site.Close()
	state := &packets.Publish{Topic: "$SYS/broker/connection/north/state", Payload: []byte("1"), QoS: 1}
	for key, value := range map[string]string{"queued": "900", "rate": "45", "remaining": "20", "alarms": "disk_space"} {
		state.Properties.User = append(state.Properties.User, packets.UserProperty{Key: "linnet-" + key, Value: value})
	}
	if err := site.Publish(t.Context(), state); err != nil {
		t.Fatal(err)
	}
	p := logIn(t, b)
	p.click("Sites")
	p.see("main", "900 (45/s, 20")
	p.see("main", "disk_space")
	site.Close()
	p.see("main", "1 site, 1 offline")
	p.readable("the sites")
	p.click("Retire")
	p.see("dialog", "its alarm ends")
	p.click("Retire site")
	p.see("main", "No other broker has connected")
}
