package delivery

import (
	"fmt"
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
)

// BenchmarkDelivery measures the way of a message over real sockets, per
// message delivered, its clients included.
func BenchmarkDelivery(b *testing.B) {
	for _, bc := range []struct {
		subscribers int
		qos         byte
		size        int
		watched     string
	}{{1, 0, 16, ""}, {1, 0, 256, ""}, {1, 1, 256, ""}, {1, 0, 16 << 10, ""}, {100, 0, 64, ""}, {100, 1, 64, ""}, {1, 0, 16, "other/#"}, {1, 0, 16, "bench/#"}} {
		b.Run(fmt.Sprintf("subs=%d/qos=%d/size=%d/watched=%s", bc.subscribers, bc.qos, bc.size, bc.watched), func(b *testing.B) {
			f := testkit.NewFlow(b, bc.subscribers, bc.qos, bc.size)
			if bc.watched != "" {
				if err := f.Server.Watch(bc.watched); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportAllocs()
			n := 0
			for b.Loop() {
				f.Run(b)
				n += f.Count * bc.subscribers
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(n), "ns/msg")
		})
	}
}
