package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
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

// The device may have received a queued message after the backup was made, or after a forced node's last write.
func TestMessagesCountAsSentAfterARestoreOrForce(t *testing.T) {
	t.Parallel()
	offline := Engines[config.Pebble].At(t.TempDir())
	var generation uint64
	serve := func() *mqtttest.Server {
		open := func() (kv.KV, error) { return offline.Open(offline.Dir) }
		store, err := OpenReplicated(open, generation, new(config.Config), slog.New(slog.DiscardHandler))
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
	for i, event := range []string{"restart", "restore", "force", "restart", "force"} {
		server = serve()
		topic := fmt.Sprint("cmd/", i)
		err := errors.Join(server.Publish(topic, []byte("x"), false, 1), server.Close())
		want := mqtt.PurgeResult{Sent: 1}
		switch event {
		case "restore":
			restored, openErr := offline.Open(offline.Dir)
			if openErr != nil {
				t.Fatal(openErr)
			}
			err = errors.Join(err, storage.MarkRestored(restored), restored.Close(), offline.FinishRestore(false))
		case "force":
			generation++
		default:
			want = mqtt.PurgeResult{Removed: 1}
		}
		server = serve()
		got, purgeErr := server.PurgeQueue(t.Context(), "d", topic)
		err = errors.Join(err, purgeErr, server.Close())
		if err != nil || got != want {
			t.Errorf("after a %s: %+v, %v; want %+v", event, got, err, want)
		}
	}
}
