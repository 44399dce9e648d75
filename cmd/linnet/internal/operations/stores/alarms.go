package stores

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	fullText   = "the store is full, so anything that must be persisted is rejected"
	fullRemedy = "free disk space, raise store.maximum_bytes, or delete old backups, message histories or unused sessions (see linnet sessions --sort queued)"
)

// Alarms reports a store that does not accept what must be stored, or is near its size limit.
func Alarms(cfg *config.Store, store mqtt.Store) func() []apitypes.Alarm {
	current := stateFunc(cfg.Engine, store)
	return func() []apitypes.Alarm {
		if trouble := WriteProblems(store); trouble != nil { // reading the statistics of a hung disk would block
			return []apitypes.Alarm{{
				Name: "store_down", Critical: true, Text: strings.Join(trouble, "; "),
				Help: "the broker retries automatically; check the system log for disk errors",
			}}
		}
		if current == nil {
			return nil
		}
		switch s := current(); {
		case s.Full:
			return []apitypes.Alarm{{Name: "store_full", Critical: true, Text: fullText, Help: fullRemedy}}
		case cfg.Maximum > 0 && s.DiskBytes > cfg.Maximum/10*9:
			return []apitypes.Alarm{{Name: "store_nearly_full", Text: fmt.Sprintf("the store is using %d%% of store.maximum_bytes", s.DiskBytes*100/cfg.Maximum), Help: fullRemedy}}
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
