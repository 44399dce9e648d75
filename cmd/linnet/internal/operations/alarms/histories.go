package alarms

import (
	"fmt"

	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Histories reports the message histories without a size limit that have used more than half of their space.
func Histories(s *mqtt.Server) Source {
	return func() (all []apitypes.Alarm) {
		for _, h := range s.MessageHistories() {
			if h.Space == 0 || h.Bytes <= h.Space/2 {
				continue
			}
			all = append(all, apitypes.Alarm{
				Name: "history_nearly_full", Subject: h.Name, Critical: h.Bytes >= h.Space/10*9,
				Text: fmt.Sprintf("message history %s has %s of at most %s, and records no QoS 0 messages; when it is full, publishers are refused",
					h.Name, bytesize.Format(h.Bytes), bytesize.Format(h.Space)),
				Help: "add disk space, or have it delete its oldest messages with linnet history set " + h.Name + " keep.bytes=SIZE",
			})
		}
		return all
	}
}
