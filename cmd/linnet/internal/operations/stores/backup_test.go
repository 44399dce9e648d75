package stores

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestCanceledBackupLeavesNothing(t *testing.T) {
	t.Parallel()
	for kind, engine := range Engines {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			dir, parent := t.TempDir(), t.TempDir()
			store, err := storage.New(func() (kv.KV, error) { return engine.Open(dir) }, storage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			backup := Backups(kind, store, parent)
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := backup(ctx, "monday", ""); !errors.Is(err, context.Canceled) {
				t.Errorf("the error is %v", err)
			}
			if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
				t.Errorf("it leaves %v, %v", left, err)
			}
			if _, err := backup(t.Context(), "monday", ""); err != nil {
				t.Errorf("the next one: %v", err)
			}
		})
	}
}

// The device may have received a queued message after the backup was made.
func TestRestoredMessagesCountAsSent(t *testing.T) {
	t.Parallel()
	offline := Engines[config.Pebble].At(t.TempDir())
	serve := func() *mqtttest.Server {
		store, err := storage.New(func() (kv.KV, error) { return offline.Open(offline.Dir) }, storage.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return mqtttest.NewServerWith(t, &mqtt.Options{Store: store})
	}
	server, connect := serve(), mqtttest.Connect("d")
	connect.Properties.SessionExpiryInterval = 3600
	mqtttest.Dial(t, server, connect).Subscribe("cmd/#", 1)
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	for _, restored := range []bool{false, true} {
		server = serve()
		err := errors.Join(server.Publish("cmd/open", []byte("x"), false, 1), server.Close())
		want := mqtt.PurgeResult{Removed: 1}
		if restored {
			want, err = mqtt.PurgeResult{Sent: 1}, errors.Join(err, offline.FinishRestore(false))
		}
		server = serve()
		got, purgeErr := server.PurgeQueue(t.Context(), "d", "")
		err = errors.Join(err, purgeErr, server.Close())
		if err != nil || got != want {
			t.Errorf("restored %t: %+v, %v; want %+v", restored, got, err, want)
		}
	}
}
