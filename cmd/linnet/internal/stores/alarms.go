package stores

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

const (
	fullText   = "the store is full: what has to be kept is refused"
	fullRemedy = "make room on its disk, raise store.maximum_bytes, or delete sessions that nobody uses: linnet sessions --sort queued"
)

// Alarms reports a store that does not accept what must be stored, or is near its size limit.
func Alarms(cfg *config.Store, store mqtt.Store) func() []rest.Alarm {
	current := stateFunc(cfg.Engine, store)
	return func() []rest.Alarm {
		if trouble := WriteProblems(store); trouble != nil { // reading the statistics of a hung disk would block
			return []rest.Alarm{{
				Name: "store_down", Critical: true, Text: strings.Join(trouble, "; "),
				Help: "it is tried again by itself; the system's log says what is wrong with the disk",
			}}
		}
		if current == nil {
			return nil
		}
		switch s := current(); {
		case s.Full:
			return []rest.Alarm{{Name: "store_full", Critical: true, Text: fullText, Help: fullRemedy}}
		case cfg.Maximum > 0 && s.DiskBytes > cfg.Maximum/10*9:
			return []rest.Alarm{{Name: "store_nearly_full", Text: fmt.Sprintf("the store takes %d %% of store.maximum_bytes", s.DiskBytes*100/cfg.Maximum), Help: fullRemedy}}
		}
		return nil
	}
}

// notReady returns why the broker should not receive clients: it could store nothing for them.
func notReady(store mqtt.Store) []string {
	why := WriteProblems(store)
	if s, ok := store.(*storage.Store); ok && why == nil && s.Full() {
		why = []string{fullText}
	}
	return why
}
