// Package leasetest checks that a target sends nothing after the cluster lease has ended. Only tests use it.
package leasetest

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/internal/lease"
)

type link struct {
	bridge.Link
	check lease.Check
}

// Lease implements lease.Holder.
func (l link) Lease() lease.Check { return l.check }

// Run opens a target whose remote system accepts the topic, and sends one message with the lease and one without.
func Run(t *testing.T, target bridge.Target, topic string) {
	t.Helper()
	var ended atomic.Bool
	decided := make(chan struct{})
	decide := sync.OnceFunc(func() { close(decided) })
	err := target.Open(link{bridgetest.NewLink(), func() bool {
		if ended.Load() {
			decide()
		}
		return !ended.Load()
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := bridgetest.Send(t, target, bridgetest.Published("c", topic, "1"))[0]; err != nil {
		t.Errorf("with the lease: %v", err)
	}
	ended.Store(true)
	var wg sync.WaitGroup
	wg.Go(func() {
		target.Send(bridgetest.Published("c", topic, "2"), func(err error) {
			if err == nil {
				t.Error("a message was delivered without the lease")
			}
			decide()
		})
	})
	<-decided
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond) // a target flushes its buffers when it closes
	defer cancel()
	_ = target.Close(ctx) // it may report the unsent message
	wg.Wait()
}
