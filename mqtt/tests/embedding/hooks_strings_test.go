package embedding

import (
	"fmt"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// The strings that a hook keeps stay as they are when the next packets are read into the same buffer.
func TestHooksMayKeepStrings(t *testing.T) {
	t.Parallel()
	type keep = func(pk *packets.Publish)
	anyPacket := func(k keep, pk packets.Packet) {
		if p, ok := pk.(*packets.Publish); ok {
			k(p)
		}
	}
	for name, hook := range map[string]func(k keep) any{
		"OnPublish": func(k keep) any {
			return testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) { k(pk); return pk, nil })
		},
		"OnPublished": func(k keep) any { return testkit.FnPublished(func(_ *mqtt.Client, pk *packets.Publish) { k(pk) }) },
		"OnRouted":    func(k keep) any { return testkit.FnRouted(func(_ *mqtt.Client, pk *packets.Publish, _ int) { k(pk) }) },
		"OnRetainMessage": func(k keep) any {
			return testkit.FnRetain(func(_ *mqtt.Client, pk *packets.Publish, _ int64) { k(pk) })
		},
		"OnSelectSubscribers": func(k keep) any {
			return testkit.FnSelect(func(s *mqtt.Subscribers, pk *packets.Publish) *mqtt.Subscribers { k(pk); return s })
		},
		"OnPacketRead": func(k keep) any {
			return testkit.FnRead(func(_ *mqtt.Client, pk packets.Packet) (packets.Packet, error) { anyPacket(k, pk); return pk, nil })
		},
		"OnPacketProcessed": func(k keep) any {
			return testkit.FnProcessed(func(_ *mqtt.Client, pk packets.Packet, _ error) { anyPacket(k, pk) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stringsOf := func(pk *packets.Publish) []string {
				p := &pk.Properties
				return []string{pk.Topic, p.ContentType, p.ResponseTopic, p.User[0].Key, p.User[0].Value, p.User[1].Key, p.User[1].Value}
			}
			var kept, want []string
			s := testkit.NewServer(t, hook(func(pk *packets.Publish) { kept = append(kept, stringsOf(pk)...) }))
			c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
			for i := range 10 {
				n := fmt.Sprint(i)
				pk := &packets.Publish{Topic: "t/" + n, Payload: []byte("x"), Retain: true, Properties: packets.Properties{
					ContentType: "type" + n, ResponseTopic: "r/" + n, User: []packets.UserProperty{{Key: "k" + n, Value: "v" + n}, {Key: n}},
				}}
				want = append(want, stringsOf(pk)...)
				c.Send(pk)
				c.Ping()
			}
			if !slices.Equal(kept, want) {
				t.Errorf("kept %q\nwant %q", kept, want)
			}
		})
	}
}

func TestOverwriteShowsKeptPacketsAndSlices(t *testing.T) {
	t.Parallel()
	var kept *packets.Publish
	var properties packets.Properties
	var value, got string
	show := func(topic string, p packets.Properties) string {
		return fmt.Sprintf("%s %s %v", topic, p.CorrelationData, p.User)
	}
	keep := testkit.FnPublished(func(_ *mqtt.Client, pk *packets.Publish) {
		kept, properties, value = pk, pk.Properties, pk.Properties.User[0].Value
	})
	look := testkit.FnProcessed(func(_ *mqtt.Client, pk packets.Packet, _ error) {
		if pk.Type() == packets.TypePublish { // later the buffer may belong to another connection
			got = show(kept.Topic, properties)
		}
	})
	s := testkit.NewServer(t, keep, mqtttest.Overwrite{}, look)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	c.Subscribe("t", 0)
	c.Send(&packets.Publish{Topic: "t", Properties: packets.Properties{CorrelationData: []byte("id"), User: []packets.UserProperty{{Key: "k", Value: "v"}}}}, &packets.Pingreq{})
	if pk := c.Message(); show(pk.Topic, pk.Properties) != "t id [{k v}]" {
		t.Errorf("a subscriber got %+v", pk)
	}
	mqtttest.Expect[*packets.Pingresp](c)
	if got != "# ## [{# #}]" || value != "v" {
		t.Errorf("kept %q and the string %q", got, value)
	}
}
