package bridges

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/bytesize"
)

// DescribeOutages returns a line for each bridge with outbound topics, about what it keeps while its target is down.
func DescribeOutages(cfg *config.Config) (lines []string) {
	for i := range cfg.Bridges {
		if b := &cfg.Bridges[i]; len(b.Filters) > 0 || slices.ContainsFunc(b.MQTT.Topics, isOutbound) {
			lines = append(lines, "bridge "+b.Name+": during an outage, it "+describeOutage(b, cfg.Store.Engine != config.None))
		}
	}
	return lines
}

func isOutbound(t config.BridgeTopic) bool { return t.Direction != "in" }

var whenFull = map[string]string{"drop_newest": "drops new ones", "drop_oldest": "drops the oldest", "reject_publish": "refuses new ones"}

func describeOutage(b *config.Bridge, stored bool) string {
	const retained = "; current retained messages are sent afterward"
	place := "memory"
	if stored {
		place = "the store"
	}
	q := &b.Queue
	var limits []string
	if q.MaximumMessages > 0 {
		limits = append(limits, fmt.Sprintf("%d messages", q.MaximumMessages))
	}
	if q.MaximumBytes > 0 {
		limits = append(limits, bytesize.Format(q.MaximumBytes))
	}
	amount, policy := "what fits", cmp.Or(config.DeclaredPolicy(q.Policy, q.HasLimit()), "reject_publish")
	if limits != nil {
		amount = "up to " + strings.Join(limits, " or ")
	}
	keeps := fmt.Sprintf("keeps %s in %s, and then %s", amount, place, whenFull[policy])
	onlyQoS0 := !slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool { return isOutbound(t) && t.QoS > 0 })
	switch {
	case b.MQTT.OfflineQueue == "none":
		return "discards all messages" + retained
	case b.MQTT.OfflineQueue == "except_qos0" && onlyQoS0:
		return "discards all messages, because its topics are forwarded at QoS 0" + retained
	case b.MQTT.OfflineQueue == "except_qos0":
		return "discards what is published or forwarded at QoS 0; of the rest, it " + keeps + retained
	case !q.QoS0:
		return "may discard what is published at QoS 0; of the rest, it " + keeps
	case limits == nil && policy == "reject_publish":
		return keeps + "; it keeps QoS 0 until it is half full"
	}
	return keeps + "; that includes QoS 0"
}
