package rest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestWhyOfABacklogInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t)
		mqtttest.Dial(t, s, mqtttest.Connect("c")).Subscribe("t", 1)
		mqtttest.Dial(t, s, mqtttest.Connect("p")).Publish("t", "x", 1, false)
		page, _ := s.Subscriptions(mqtt.SubscriptionQuery{ClientID: "c"})
		for _, want := range []string{"delivered", "queued"} {
			d := diagnosis{server: s.Server, in: &whyInput{ClientID: "c", Topic: "t", QoS: 1}}
			if d.checkSubscriber(page.Subscriptions); d.verdict() != want {
				t.Errorf("%s %v, want %s", d.verdict(), d.findings, want)
			}
			<-time.After(2 * noticeableLag)
		}
	})
}

func TestWithheldIsNotLost(t *testing.T) {
	t.Parallel()
	a := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{}, denyDelivery{}), func(o *Options) {
		o.Explain = func(context.Context, AccessQuestion) (apitypes.AccessAnswer, error) {
			return apitypes.AccessAnswer{Decision: "deny", Rule: "acl.conf:12"}, nil
		}
	})
	a.lasting("c").Subscribe("secret/#", 1)
	a.lasting("a").Publish("secret/1", "x", 1, false)
	if s := want[apitypes.Stats](a, 200, "GET", "/api/v1/stats", ""); s.MessagesDropped != 1 || s.Withheld != 1 || s.Lost["not_authorized"] != 0 {
		t.Errorf("statistics: %+v", s)
	}
	if c := want[clientPage](a, 200, "GET", "/api/v1/clients?sort=lost", "").Clients[1]; c.ClientID != "c" || c.Dropped != 1 || c.Withheld != 1 {
		t.Errorf("second client: %+v", c)
	}
	for _, search := range []string{"", "withheld", "secret/1"} {
		drops := want[dropList](a, 200, "GET", "/api/v1/drops?search="+search, "")
		if len(drops.Reasons) > 0 || drops.Total != 1 || drops.Withheld.Count != 1 {
			t.Fatalf("drops with %q: %+v", search, drops)
		}
		if c := drops.Clients[0]; len(c.Lost)+len(c.Refused) > 0 || fmt.Sprint(c.ClientID, c.WithheldTopics, c.Withheld.Count) != "c[secret/1] 1" {
			t.Errorf("the client's drops: %+v", c)
		}
	}
	if drops := want[dropList](a, 200, "GET", "/api/v1/drops?search=other", ""); drops.Total > 0 {
		t.Errorf("drops of another topic: %+v", drops)
	}
	for topic, last := range map[string]string{"secret/1": "does not allow the client to receive", "other": "would refuse a subscription"} {
		all := want[apitypes.Why](a, 200, "GET", "/api/v1/why?client_id=c&topic="+topic, "").Findings
		if !strings.Contains(fmt.Sprint(all[len(all)-1]), last) {
			t.Errorf("%s: %v, want %q last", topic, all, last)
		}
	}
}

// refusesPublishes denies the topic acl until that is allowed, and refuses the messages on three others.
type refusesPublishes struct{ allowed atomic.Bool }

func (h *refusesPublishes) OnACLCheck(_ *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	if write && topic == "acl" && !h.allowed.Load() {
		return mqtt.Deny, nil
	}
	return mqtt.Allow, nil
}

func (*refusesPublishes) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	return pk, map[string]error{"invalid": packets.ErrPayloadFormatInvalid, "forbidden": packets.ErrNotAuthorized, "ignored": mqtt.ErrIgnorePacket}[pk.Topic]
}

func TestWhyAfterARefusedPublish(t *testing.T) {
	t.Parallel()
	hook := new(refusesPublishes)
	a := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{}, hook))
	subscriber, publisher := a.lasting("c"), a.lasting("p")
	subscriber.Subscribe("#", 1)
	a.lasting("other")
	verdicts := map[string]string{"accepted": "delivered", "acl": "delivered", "invalid": "perhaps", "forbidden": "perhaps", "ignored": "perhaps"}
	for topic := range verdicts {
		publisher.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: 1})
		mqtttest.Expect[*packets.Puback](publisher)
	}
	subscriber.Message() // left in flight, it would change the verdicts after noticeableLag
	subscriber.Ping()
	hook.allowed.Store(true)
	for topic, verdict := range verdicts {
		for query, verdict := range map[string]string{"client_id=c&publisher=p": verdict, "publisher=p": verdict, "client_id=c&publisher=other": "delivered"} {
			if got := want[apitypes.Why](a, 200, "GET", "/api/v1/why?topic="+topic+"&"+query, ""); got.Verdict != verdict {
				t.Errorf("%s, %s: %+v, want %s", topic, query, got, verdict)
			}
		}
	}
}
