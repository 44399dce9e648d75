package alarms

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/boundedmap"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	takeoverLimit = 5           // in a row; a single one is a normal reconnect after a network failure
	takeoverGap   = time.Minute // a longer pause ends the series
	// A device that sleeps without DISCONNECT takes over its own connection. Two devices are faster than this, or
	// their addresses alternate.
	reconnectTime = 12 * time.Second
)

// Takeovers is a hook that detects clients that keep disconnecting each other because they share a client ID.
type Takeovers struct {
	mu     sync.Mutex
	series boundedmap.Map[string, takeoverSeries]
	active map[string]takeoverSeries // those that have reached the limit, up to maxClients
}

type takeoverSeries struct {
	count int
	last  time.Time
	from  [2]netip.Addr // of the last connections, newest first
}

// NewTakeovers returns the hook.
func NewTakeovers() *Takeovers {
	return &Takeovers{series: boundedmap.New[string, takeoverSeries](10_000), active: make(map[string]takeoverSeries)}
}

// ID names the hook.
func (*Takeovers) ID() string { return "takeover-alarms" }

// OnDisconnect counts a takeover.
func (t *Takeovers) OnDisconnect(c *mqtt.Client, err error, _ bool) {
	if !errors.Is(err, packets.ErrSessionTakenOver) || c.Inline() {
		return
	}
	clientID := textfile.Excerpt(c.ID(), maxTextBytes)
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.series.Get(clientID)
	alternates := c.RemoteIP() == s.from[1] && s.from[0] != s.from[1]
	s.from = [2]netip.Addr{c.RemoteIP(), s.from[0]}
	if time.Since(c.ConnectedAt()) >= reconnectTime && !alternates {
		return
	}
	if time.Since(s.last) > takeoverGap {
		s.count = 0
	}
	s.count, s.last = s.count+1, time.Now()
	if _, known := t.active[clientID]; s.count >= takeoverLimit && (known || len(t.active) < maxClients) {
		t.active[clientID] = *s
	}
}

// Alarms is a Source.
func (t *Takeovers) Alarms() (all []apitypes.Alarm) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.active, func(_ string, s takeoverSeries) bool { return time.Since(s.last) > takeoverGap })
	for _, clientID := range slices.Sorted(maps.Keys(t.active)) {
		all = append(all, apitypes.Alarm{
			Name: "client_takeover", Subject: clientID, Client: true,
			Text: fmt.Sprintf("connections with the same client ID have taken over from each other %d times", t.active[clientID].count),
			Help: "give each device its own client ID; the client's page in the dashboard lists the addresses of its connections",
		})
	}
	return all
}

var _ mqtt.OnDisconnect = (*Takeovers)(nil)
