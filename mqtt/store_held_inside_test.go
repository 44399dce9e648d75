package mqtt

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// ForceHolding sets when commits are held. No client has connected yet.
func ForceHolding(s *Server, mode socket.BatchingMode) { s.held.batching.Mode = mode }

// HoldsCommits reports whether any commit is held.
func HoldsCommits(s *Server) bool { return s.held.any.Load() }

func TestHeldCommitsAreLoggedOncePerHour(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	s := New(&Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for minute := range time.Duration(90) {
		s.held.logActive(instant(minute * time.Minute))
	}
	if n := strings.Count(log.String(), "batching the writes"); n != 2 {
		t.Errorf("%d lines in 90 minutes, want 2", n)
	}
}

func TestTrafficPostponesForcedCollections(t *testing.T) {
	t.Parallel()
	p := &parker{server: New(nil)}
	for _, messages := range []int64{0, 250, minimumTraffic, 1} {
		p.server.stats.shards[messages%counterShards].received[packets.TypePublish].Add(messages)
		if got := p.hasTraffic(); got != (messages >= minimumTraffic) {
			t.Errorf("%d messages: traffic is %t", messages, got)
		}
	}
}
