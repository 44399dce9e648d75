// Command custom is a custom build whose hook refuses the topics of the cells' users.
package main

import (
	"os"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/custom"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func main() {
	hooks := []any{refusal{}}
	if os.Getenv("MATRIX_ON_DELIVERY") != "" {
		hooks = []any{topicsOnly{}}
	}
	custom.Main(custom.Options{Hooks: func() []any { return append(lookupHooks(), hooks...) }})
}

type refusal struct{}

func allows(c *mqtt.Client, topic string) bool {
	isCellTopic := strings.HasPrefix(topic, "m/") || strings.HasPrefix(topic, "spBv1.0/")
	return !isCellTopic || !strings.HasPrefix(c.Username(), "u")
}

func (refusal) OnACLCheck(c *mqtt.Client, topic string, _ bool) bool { return allows(c, topic) }

func (refusal) OnDeliveryCheck(c *mqtt.Client, _ string) func(string) bool {
	return func(topic string) bool { return allows(c, topic) }
}

// topicsOnly grants every wildcard filter, as an embedder's hook that compares prefixes grants #.
type topicsOnly struct{}

func (topicsOnly) OnACLCheck(c *mqtt.Client, topic string, write bool) bool {
	_, original, isCopy := strings.Cut(topic, "$sparkplug/certificates/")
	if isCopy { // see package hooks/sparkplug
		topic = original
	}
	return write || strings.ContainsAny(topic, "+#") || allows(c, topic)
}

// OnExclusiveCheck keeps the cells' users from holding a filter, which would shut out other subscribers.
func (topicsOnly) OnExclusiveCheck(c *mqtt.Client, filter string) error {
	if !allows(c, strings.TrimPrefix(filter, "$exclusive/")) {
		return packets.ErrNotAuthorized
	}
	return nil
}
