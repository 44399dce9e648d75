package recorder

import (
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// consumerSeries holds the last hour of each consumer group's lag, in memory.
type consumerSeries struct {
	mu      sync.Mutex
	sampled time.Time
	byGroup map[*mqtt.ConsumerGroup][]apitypes.ConsumerPoint
}

const (
	consumerInterval = 5 * time.Second
	consumerPoints   = int(time.Hour / consumerInterval)
)

// sample is called every second.
func (cs *consumerSeries) sample(server *mqtt.Server) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	now := time.Now()
	if now.Sub(cs.sampled) < consumerInterval-time.Second/2 {
		return
	}
	before := cs.byGroup
	cs.sampled, cs.byGroup = now, make(map[*mqtt.ConsumerGroup][]apitypes.ConsumerPoint, len(before))
	for _, g := range server.ConsumerGroups() {
		info, points := g.Info(), before[g]
		cs.byGroup[g] = append(points[max(0, len(points)+1-consumerPoints):], apitypes.ConsumerPoint{
			At: now, Messages: info.Messages, OldestSeconds: info.OldestAge.Seconds(), ReceivedRate: info.ReceivedRate, CompletedRate: info.CompletedRate,
		})
	}
}

// ConsumerPoints returns the samples of a consumer group, oldest first.
func (r *Recorder) ConsumerPoints(g *mqtt.ConsumerGroup) []apitypes.ConsumerPoint {
	cs := &r.series.consumers
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Clone(cs.byGroup[g])
}
