package alarms

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
)

// Disk warns before the disk of a directory is full.
func Disk(dir string) Source {
	const least = 2 << 30
	return func() []rest.Alarm {
		disk, err := vfs.Default.GetDiskUsage(dir)
		if err != nil || disk.AvailBytes >= min(least, disk.TotalBytes/10) {
			return nil
		}
		return []rest.Alarm{{
			Name: "disk_space", Subject: dir,
			Text: fmt.Sprintf("only %s of %s is free on the disk that contains %s", size(disk.AvailBytes), size(disk.TotalBytes), dir),
			Help: "free up disk space; when the disk is full, the broker refuses everything that it would have to store",
		}}
	}
}

// Memory warns before the memory budget is spent.
func Memory(s *mqtt.Server) Source {
	return func() []rest.Alarm {
		budget, held := s.Options().MemoryBudget, s.Stats().HeldBytes
		if budget <= 0 || held < budget/5*4 {
			return nil
		}
		return []rest.Alarm{{
			Name: "memory_budget", Critical: errors.Is(s.Crowded(), packets.ErrQuotaExceeded),
			Text: fmt.Sprintf("messages use %s of the %s memory budget", size(uint64(held)), size(uint64(budget))),
			Help: "run linnet sessions --sort queued to find the largest queues, or raise limits.memory_budget",
		}}
	}
}

// Connections warns before the connection limit is reached.
func Connections(s *mqtt.Server) Source {
	return func() []rest.Alarm {
		limit, taken := s.Options().Capabilities.MaximumClients, s.Stats().ClientsConnected
		if limit <= 0 || taken < limit-limit/10 {
			return nil
		}
		return []rest.Alarm{{
			Name: "connections", Critical: taken >= limit, Text: fmt.Sprintf("%d of %d connections are in use", taken, limit),
			Help: "raise limits.maximum_clients and reload, or run linnet clients to look for unexpected clients",
		}}
	}
}

// StalledBridges reports stalled bridges: their target shows no error, but has accepted no queued message for a
// minute.
func StalledBridges(list func() []rest.Bridge) Source {
	type progress struct {
		done int64
		at   time.Time // when it last made progress, or was not expected to
	}
	var known map[string]progress
	return func() (all []rest.Alarm) {
		before := known
		known = make(map[string]progress)
		for _, b := range list() {
			p, ok := before[b.Name]
			done := b.Forwarded + b.Dropped["refused"]
			if down := !b.Connected && b.LastError != "" || b.Refusing; !ok || done != p.done || b.Waiting == 0 || b.Paused || down { // down has its own alarm
				p = progress{done, time.Now()}
			}
			known[b.Name] = p
			if stood := time.Since(p.at); stood >= time.Minute {
				all = append(all, rest.Alarm{
					Name: "bridge", Subject: b.Name,
					Text: fmt.Sprintf("the target of bridge %s has not accepted a message for %v: %d messages are queued", b.Name, stood.Round(time.Second), b.Waiting),
					Help: "check whether the target is full or unresponsive; linnet bridges shows the last error",
				})
			}
		}
		return all
	}
}

// Leaderless reports a cluster that has had no leader for longer than an election takes.
func Leaderless(leader func() string) Source {
	led := time.Now()
	return func() []rest.Alarm {
		if leader() != "" {
			led = time.Now()
		}
		if time.Since(led) < 2*interval {
			return nil
		}
		return []rest.Alarm{{
			Name: "no_leader", Critical: true, Text: "this node cannot reach a cluster leader and is not serving clients",
			Help: "run linnet cluster status on this node to see the cause",
		}}
	}
}

// WithoutClients removes client IDs from a list, in place, and returns it.
func WithoutClients(list []rest.Alarm) []rest.Alarm {
	for i := range list {
		if list[i].Name == SilentClient {
			list[i].Subject = ""
		}
	}
	return list
}

// SilentClient is the name of the alarm about a client that acknowledges nothing. Its Subject is
// the client.
const SilentClient = "silent_client"

// Clients reports connected clients that have acknowledged nothing they received for a minute; if
// there are many, those silent the longest. It scans all sessions, so it does that only once per
// interval.
func Clients(s *mqtt.Server) Source {
	const (
		silence = time.Minute
		limit   = 10
	)
	var (
		connected = true
		looked    time.Time
		silent    []rest.Alarm
	)
	return func() []rest.Alarm {
		if !looked.IsZero() && time.Since(looked) < interval-maxStaleness {
			return slices.Clone(silent)
		}
		looked, silent = time.Now(), nil
		page, err := s.Sessions(mqtt.SessionQuery{Order: mqtt.SessionsBySilence, Connected: &connected, Limit: limit})
		if err != nil {
			return nil
		}
		for _, c := range page.Sessions {
			if c.Silence >= silence {
				silent = append(silent, rest.Alarm{
					Name: SilentClient, Subject: c.ClientID,
					Text: fmt.Sprintf("a client has not acknowledged a message for %v: %d messages are in flight, %d are queued", c.Silence.Round(time.Second), c.Inflight, c.Queued),
					Help: "check the client; if it is unresponsive, force it to reconnect with linnet clients disconnect",
				})
			}
		}
		return slices.Clone(silent)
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
