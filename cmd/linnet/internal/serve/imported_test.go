package serve

import (
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
)

func TestAlarmIfAnImportClosesAllListeners(t *testing.T) {
	for text, want := range map[string]int{"listener 1\nplugin x.so": 1, "listener 1\npsk_hint h\nlistener 2\nallow_anonymous true": 0, "": 0} {
		cfg, err := migrate.Import(migrate.Mosquitto, "f", []byte(text))
		if err != nil || len(closedByImport(cfg)) != want {
			t.Errorf("%q: want %d alarms; error %v", text, want, err)
		}
	}
}
