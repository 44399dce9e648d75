package rest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// Whatever the mix of clients with and without a session, paging lists each once.
func TestRecentClientsArePaged(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			s, random := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}), rand.New(rand.NewPCG(seed, 1))
			h := newGmqtt(t, s)
			var all, connected, gone []string
			mqtttest.Dial(t, s, mqtttest.Login(TryPrefix+"1", "admin", "")).Close() // not a device
			for i := range 12 {
				id := fmt.Sprintf("c%02d", i)
				c := mqtttest.Dial(t, s, mqtttest.Login(id, id, ""))
				if all = append(all, id); random.IntN(9) < int(seed) {
					c.Close()
					gone = append(gone, id)
				} else {
					connected = append(connected, id)
				}
			}
			synctest.Wait()
			for query, want := range map[string][]string{
				"": all, "&sort=queued": slices.Concat(connected, gone), "&connected=false": gone, "&connected=true": connected, "&search=C01": {"c01"},
			} {
				for _, limit := range []int{1, 2, 3, 12} {
					var got []string
					for page := (clientPage{}); got == nil || page.Next != ""; {
						page = askJSON[clientPage](t, h, fmt.Sprintf("/api/v1/clients?recent=true&limit=%d&cursor=%s%s", limit, page.Next, query))
						if got = append([]string{}, got...); *page.Total != len(want) || len(page.Clients) > limit {
							t.Fatalf("seed %d, %q: %d of %d clients, with limit %d", seed, query, len(page.Clients), *page.Total, limit)
						}
						for _, c := range page.Clients {
							got = append(got, c.ClientID)
						}
					}
					if !slices.Equal(got, want) {
						t.Errorf("seed %d, %q, limit %d: %q, want %q", seed, query, limit, got, want)
					}
				}
			}
		})
	}
}

// leave makes a client that has published leave without a session, and waits until it is listed so.
func (a *testAPI) leave(c *mqtttest.Client, fullID string) {
	a.t.Helper()
	c.Publish("t", "x", 1, false)
	c.Close()
	for deadline := time.Now().Add(mqtttest.Patience); time.Now().Before(deadline); <-time.After(time.Millisecond) {
		d, _ := a.handler.recorder.Device(fullID)
		if _, hasSession := a.server.Session(fullID); !hasSession && !d.LeftAt.IsZero() {
			return
		}
	}
	a.t.Fatal("the client is not listed as offline")
}

func TestClientWithoutSession(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	a.leave(mqtttest.Dial(t, a.server, mqtttest.Login("pump", "pump", "")), "pump")
	a.expect("GET /clients", "", 200, `"clients":[]`)
	a.expect("GET /clients/pump", "", 404, "")
	a.expect("GET /clients?recent=true&cursor=x", "", 422, "cursor")
	c := want[clientView](a, 200, "GET", "/api/v1/clients/pump?recent=true", "")
	if !c.SessionEnded || c.Username != "pump" || c.LastMessageAt == nil || c.DisconnectedAt == nil || c.DisconnectReason == "" {
		t.Errorf("%+v", c)
	}
	a.expect("POST /clients/pump/forget", "", 204, "")
	a.expect("POST /clients/pump/forget", "", 404, "")

	deleted := mqtttest.Dial(t, a.server, mqtttest.Login("fan", "fan", ""))
	deleted.Ping()
	a.expect("POST /clients/fan/forget", "", 409, "has a session")
	a.expect("DELETE /clients/fan", "", 204, "")
	deleted.ExpectDisconnect(packets.ErrAdministrativeAction)
	a.expect("GET /clients?recent=true", "", 200, `"clients":[]`)
}

func TestOnlyOperatorsSeeTheDetailsOfARefusal(t *testing.T) {
	t.Parallel()
	for want, view := range map[string]tenantView{"details": {}, "code": {tenant: new(mqtt.Tenant)}} {
		var c clientView
		if c.addDevice(view, &recorder.Device{Problem: &apitypes.ClientProblem{Text: "code"}, OperatorText: "details"}); c.Problem.Text != want {
			t.Errorf("got %q, want %q", c.Problem.Text, want)
		}
	}
}
