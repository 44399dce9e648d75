package migration

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestBacklogEndsAtTheFirstStart(t *testing.T) {
	t.Parallel()
	for _, from05 := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			server, want := mqtttest.NewServerWith(t, bridgetest.NewDisk().Options(t)).Server, time.Now()
			runBridge := func() {
				if err := server.Notebook(bridgesNotebook).Write(t.Context(), mqtt.Note{Key: "b", Value: []byte(`{"paused":true}`)}); err != nil {
					t.Fatal(err)
				}
			}
			if from05 {
				runBridge()
				want = time.Time{}
			}
			for range 2 {
				if got := Run(server, slog.New(slog.DiscardHandler)).BacklogUntil; !got.Equal(want) {
					t.Errorf("from 0.5 %t: the backlog ends at %v, want %v", from05, got, want)
				}
				runBridge()
				<-time.After(time.Hour)
			}
		})
	}
}

func TestOnlyAnEmptyStoreIsNew(t *testing.T) {
	t.Parallel()
	for _, used := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			server, want := mqtttest.NewServerWith(t, bridgetest.NewDisk().Options(t)).Server, time.Now()
			if used {
				want = time.Time{}
				if _, err := server.AddCollector(mqtt.CollectorPrefix+"bridge:inbound", mqtt.CollectorOptions{}); err != nil {
					t.Fatal(err)
				}
				<-time.After(time.Minute)
			}
			for range 2 {
				if got := Run(server, slog.New(slog.DiscardHandler)).CreatedAt; !got.Equal(want) {
					t.Errorf("used %t: created at %v, want %v", used, got, want)
				}
				<-time.After(time.Minute)
			}
		})
	}
}
