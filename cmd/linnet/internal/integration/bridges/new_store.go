package bridges

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const lossAlarmTime = 5 * time.Minute // as for the other reasons of messages_lost

// newStore is what the MQTT bridges share to report messages without a subscriber; see Set.ReportNewStore.
type newStore struct {
	beganEmpty bool
	lost       atomic.Int64
	lastLoss   atomic.Pointer[time.Time]
}

func (s *newStore) alarms() []apitypes.Alarm {
	last := s.lastLoss.Load()
	if last == nil || time.Since(*last) >= lossAlarmTime {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "messages_lost", Subject: "no_subscriber",
		Text: fmt.Sprintf("messages from a remote broker are lost (%d so far), because no client has subscribed to them since this broker started with a new store", s.lost.Load()),
		Help: "linnet bridges shows which bridge has dropped them; publish them again when their devices are back",
	}}
}

// HasNewStore implements bridge.NewStoreReporter.
func (l *watchedLink) HasNewStore() bool {
	return l.target.newStore.beganEmpty
}

// ReportNoSubscriber implements bridge.NewStoreReporter.
func (l *watchedLink) ReportNoSubscriber() {
	now := time.Now()
	l.target.newStore.lost.Add(1)
	l.target.newStore.lastLoss.Store(&now)
}

var _ bridge.NewStoreReporter = (*watchedLink)(nil)
