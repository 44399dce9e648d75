package emqx_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/emqx"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestRewriteAddsNoWildcards(t *testing.T) {
	t.Parallel()
	s := serve(t, emqx.Options{}, emqx.Rewrite{Subscribe: true, Filter: "inbox", Match: ".*", To: "inboxes/${clientid}"})
	for id, want := range map[string]packets.Code{"+": packets.ErrTopicFilterInvalid, "#": packets.ErrTopicFilterInvalid, "c/d": packets.ErrTopicFilterInvalid, "c": 0} {
		for _, filter := range []string{"inbox", "$share/g/inbox"} {
			if code := mqtttest.Dial(t, s, mqtttest.Connect(id)).Subscribe(filter, 0); code != want {
				t.Errorf("client %q subscribes to %s: %v, want %v", id, filter, code, want)
			}
		}
	}
}

func TestRewriteReachesNoReservedTopic(t *testing.T) {
	t.Parallel()
	s := serve(t, emqx.Options{},
		emqx.Rewrite{Publish: true, Filter: "now/#", Match: "^now/(.*)", To: "$1"},
		emqx.Rewrite{Publish: true, Filter: "later/#", Match: "^later/(.*)", To: "$delayed/1/$1"},
	)
	s.ReserveTopics("$mine", "it is mine")
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	for _, topic := range []string{"$mine", "$mine/a", "$delayed/1/$mine/a", "now/$mine/a", "later/$mine/a"} {
		c.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: 1})
		if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != packets.ErrNotAuthorized {
			t.Errorf("%s: %v", topic, ack.Code)
		}
	}
	c.Publish("$miner", "", 1, false)
	if err := s.PublishExternal(&packets.Publish{Topic: "$delayed/1/$mine/a"}); err == nil {
		t.Error("an external message to a reserved topic is accepted")
	}
	if err := s.Publish("$mine/a", nil, false, 0); err != nil {
		t.Errorf("the program's own message: %v", err)
	}
}
