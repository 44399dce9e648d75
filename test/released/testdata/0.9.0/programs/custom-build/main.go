// Like the standard build, accept device certificates with negative serial numbers.
//go:debug x509negativeserial=1

package main

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/custom"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func main() {
	custom.Main(custom.Options{Name: "acme 1.0", Hooks: func() []any { return []any{new(policy)} }})
}

type policy struct{}

func (*policy) ID() string { return "acme-policy" }

func (*policy) OnPublish(c *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	// An empty payload clears a retained message.
	if strings.HasPrefix(pk.Topic, "telemetry/") && len(pk.Payload) > 0 && !json.Valid(pk.Payload) {
		return pk, &packets.Error{Code: packets.ErrPayloadFormatInvalid, Detail: "telemetry must be JSON"}
	}
	forged := func(p packets.UserProperty) bool { return p.Key == "sender" }
	pk.Properties.User = slices.DeleteFunc(slices.Clone(pk.Properties.User), forged)
	if !c.Inline() && c.Username() != "" {
		pk.Properties.User = append(pk.Properties.User, packets.UserProperty{Key: "sender", Value: c.Username()})
	}
	return pk, nil
}

func (*policy) OnACLCheck(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	if write && strings.HasPrefix(topic, "firmware/") && c.Username() != "release" {
		return mqtt.Deny, nil
	}
	return mqtt.Pass, nil
}

// This policy withholds no topics from subscribers, so deliveries need no check.
func (*policy) OnDeliveryCheck(*mqtt.Client, string) func(topic string) bool { return nil }
