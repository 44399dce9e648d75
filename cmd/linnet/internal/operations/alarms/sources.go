package alarms

import (
	"errors"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Memory warns before the memory budget is spent.
func Memory(s *mqtt.Server) Source {
	return func() []apitypes.Alarm {
		budget, held := s.MemoryBudget(), s.Stats().HeldBytes
		if held < budget/5*4 {
			return nil
		}
		return []apitypes.Alarm{{
			Name: "memory_budget", Critical: errors.Is(s.Crowded(), packets.ErrQuotaExceeded),
			Text: fmt.Sprintf("messages use %s of the %s memory budget", size(uint64(held)), size(uint64(budget))),
			Help: "run linnet sessions --sort queued to find the largest queues, or raise limits.memory_budget",
		}}
	}
}

// Connections warns before the connection limit is reached.
func Connections(s *mqtt.Server) Source {
	return func() []apitypes.Alarm {
		limit, taken := s.Options().Capabilities.MaximumClients, s.Stats().ClientsConnected
		if limit <= 0 || taken < limit-limit/10 {
			return nil
		}
		return []apitypes.Alarm{{
			Name: "connections", Critical: taken >= limit, Text: fmt.Sprintf("%d of %d connections are in use", taken, limit),
			Help: "raise limits.maximum_clients and reload, or run linnet clients to look for unexpected clients",
		}}
	}
}

// Leaderless reports a cluster that has had no leader for longer than an election takes.
func Leaderless(leader func() string) Source {
	led := time.Now()
	return func() []apitypes.Alarm {
		if leader() != "" {
			led = time.Now()
		}
		if time.Since(led) < 2*interval {
			return nil
		}
		return []apitypes.Alarm{{
			Name: "no_leader", Critical: true, Text: "this node cannot reach a cluster leader and is not serving clients",
			Help: "run linnet cluster status on this node to see the cause",
		}}
	}
}

// crashPeriod is how long the alarm about a crash lasts.
const crashPeriod = 15 * time.Minute

// Crash reports that the previous process did not shut down cleanly. detected is when this one found out, or
// zero. It is the subject, so that every crash has its own notification and its own entry in the past alarms.
func Crash(detected time.Time) Source {
	return func() []apitypes.Alarm {
		if detected.IsZero() || time.Since(detected) >= crashPeriod {
			return nil
		}
		at := detected.UTC().Format(time.DateTime + " MST")
		return []apitypes.Alarm{{
			Name: "crash", Subject: at, Text: "the broker started at " + at + " after a crash: the previous process did not shut down cleanly",
			Help: "check the broker's log and the system log for a panic, an out-of-memory kill or a power failure",
		}}
	}
}

// size formats a byte count for humans.
func size(n uint64) string {
	units := []string{"bytes", "KiB", "MiB", "GiB", "TiB"}
	v, i := float64(n), 0
	for v >= 1024 && i < len(units)-1 {
		v, i = v/1024, i+1
	}
	if i == 0 {
		return fmt.Sprintf("%d bytes", n)
	}
	return fmt.Sprintf("%.1f %s", v, units[i])
}
