package rest

import (
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestClientsByAddress(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	a.lasting("in-memory")
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	if err := a.server.AddListener(tcp); err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", tcp.Address())
	if err != nil {
		t.Fatal(err)
	}
	c := mqtttest.NewClient(t, conn, packets.V5)
	c.Send(mqtttest.Connect("near"))
	mqtttest.Expect[*packets.Connack](c)
	for address, n := range map[string]int{"127.0.0.1": 1, "::ffff:127.0.0.1": 1, "127.1.2.3/8": 1, "127.0.0.10": 0, "::/0": 0} {
		found := want[clientPage](a, 200, "GET", "/api/v1/clients?address="+url.QueryEscape(address), "").Clients
		if len(found) != n || n == 1 && found[0].ClientID != "near" {
			t.Errorf("from %s: %v, want %d", address, found, n)
		}
	}
	for _, method := range []string{"GET", "DELETE"} {
		if status, text := a.text(method, "/api/v1/clients?address=127.0.0", ""); status != 422 || !strings.Contains(text, "not a valid IP address") {
			t.Errorf("%s with half an address: %d %s", method, status, text)
		}
	}
	if done := want[apitypes.DeletedPage](a, 200, "DELETE", "/api/v1/clients?address=127.0.0.1", ""); done.Deleted != 1 {
		t.Errorf("%d deleted, want 1", done.Deleted)
	}
}

func TestSearchSubscriptions(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	lamp := a.lasting("Lamp")
	lamp.Subscribe("home/light", 1)
	lamp.Subscribe("home/Door", 1)
	a.lasting("door").Subscribe("bell", 1)
	for query, n := range map[string]int{"search=DOOR": 2, "search=lamp": 2, "search=door&topic=bell": 1, "search=cellar": 0} {
		if page := want[subscriptionPage](a, 200, "GET", "/api/v1/subscriptions?sort=at&"+query, ""); len(page.Subscriptions) != n || *page.Total != n {
			t.Errorf("%s: %v of %d, want %d", query, page.Subscriptions, *page.Total, n)
		}
	}
}
