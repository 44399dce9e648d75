package replica

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/mqtt"
)

type shedCounter struct{ closed int }

func (c *shedCounter) HoldBack(reason error) {
	if errors.Is(reason, mqtt.ErrInterrupted) {
		c.closed++
	}
}

func TestShedding(t *testing.T) {
	t.Parallel()
	type phase struct {
		cpu      float64 // of two cores
		alone    bool    // no other node can serve
		lasts    time.Duration
		shedding bool
		closed   int // of 120 clients, which all come back
	}
	tests := map[string]struct {
		always bool
		phases []phase
	}{
		"always":       {true, []phase{{0, false, shedDelay, true, 0}, {0, false, 30 * time.Second, true, 60}, {0, false, time.Hour, true, 120}}},
		"alone":        {true, []phase{{2, true, time.Hour, false, 0}}},
		"others leave": {true, []phase{{0, false, shedDelay + time.Second, true, 2}, {0, true, time.Hour, false, 2}}},
		"short peaks":  {false, []phase{{2, false, busyAfter - time.Second, false, 0}, {1, false, time.Second, false, 0}, {2, false, busyAfter - time.Second, false, 0}}},
		"busy": {false, []phase{
			{1.5, false, busyAfter, true, 0}, {1, false, time.Hour, true, 120}, {0.5, false, calmAfter - time.Second, true, 120}, {0.5, false, time.Second, false, 120},
		}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var client shedCounter
			status := wellMachines()
			s := &shedder{always: tt.always, status: func() cluster.Status { return status }, shedding: new(atomic.Bool), log: slog.New(slog.DiscardHandler)}
			s.clients = func() (all []sheddable) {
				for range 120 {
					all = append(all, &client)
				}
				return all
			}
			for i, p := range tt.phases {
				status.Machines[0].Load, status.Edges = cluster.Load{CPU: p.cpu, Cores: 2}, []cluster.EdgeStatus{{Draining: p.alone}}
				for range p.lasts / shedInterval {
					s.step()
				}
				if s.shedding.Load() != p.shedding || client.closed != p.closed {
					t.Fatalf("phase %d: shedding %v, %d clients closed; want %v, %d", i, s.shedding.Load(), client.closed, p.shedding, p.closed)
				}
			}
		})
	}
}

// A follower relays its readiness checks to the leader, and must stay ready.
func TestSheddingAffectsOnlyDirectRequests(t *testing.T) {
	t.Parallel()
	api := &clusterAPI{member: new(Replica)}
	api.member.shedding.Store(true)
	if relayed := context.WithValue(t.Context(), http.LocalAddrContextKey, relayedAddr{}); !api.Sheds(t.Context()) || api.Sheds(relayed) {
		t.Errorf("direct: %v, relayed: %v", api.Sheds(t.Context()), api.Sheds(relayed))
	}
}
