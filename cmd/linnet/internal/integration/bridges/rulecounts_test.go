package bridges

import (
	"fmt"
	"testing"
	"testing/synctest"
)

func TestBridgeCountsWhatRulesForward(t *testing.T) {
	t.Parallel()
	for _, separate := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFileBridges(t)
			rule := fmt.Sprintf("{name: r, filters: [in], separate_queues: %t, to: [{bridge: a}, {publish: out}]}", separate)
			f.load(f.bridge("a", "a")+", "+f.bridge("b", "b"), rule)
			for _, topic := range []string{"in", "in", "a"} {
				f.must(f.server.Publish(topic, []byte("m"), false, 1))
			}
			f.expectWritten("a", true)
			if all := f.List(); all[0].Forwarded != 3 || all[1].Forwarded != 0 {
				t.Errorf("separate queues %t: the bridges have forwarded %d and %d messages", separate, all[0].Forwarded, all[1].Forwarded)
			}
		})
	}
}
