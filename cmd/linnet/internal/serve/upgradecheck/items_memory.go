package upgradecheck

import (
	"context"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/footprint"
)

var memoryItems = []item{
	{
		release: "0.9", name: "limits above the default memory budget", find: limitsAboveDefaultBudget,
		text: "queues and packets now share a quarter of the memory, so they cannot reach these limits; add memory, or set limits.memory_budget",
	},
}

func limitsAboveDefaultBudget(_ context.Context, in *Installation) (names []string, _ error) {
	c := in.Config
	if c.Limits.MemoryBudget > 0 {
		return nil, nil
	}
	budget := footprint.Budget(0)
	if 2*int64(c.Capabilities.MaximumPacketSize) > budget { // a packet can need twice its size
		names = append(names, "capabilities.maximum_packet_size")
	}
	if c.Queues.MaximumBytes > budget {
		names = append(names, "queues.maximum_bytes")
	}
	return names, nil
}
