package bridges

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func TestDefaultClientIDIsStored(t *testing.T) {
	t.Parallel()
	disk := bridgetest.NewDisk()
	own, _ := os.Hostname()
	for _, want := range []string{own, "earlier-host"} { // earlier releases used the first
		srv := mqtt.New(disk.Options(t))
		got, err := storedHost(srv, slog.New(slog.DiscardHandler))
		stored, _ := srv.Notebook("bridge-client-id").Get("host")
		if err != nil || got != want || string(stored) != want {
			t.Errorf("got %q, %v, and %q is stored; want %q", got, err, stored, want)
		}
		srv.Notebook("bridge-client-id").Write(t.Context(), mqtt.Note{Key: "host", Value: []byte("earlier-host")})
		srv.Close()
	}
}

func TestClientIDConflicts(t *testing.T) {
	takeover := fmt.Errorf("read: %w", &client.DisconnectedError{Code: packets.ErrSessionTakenOver})
	for _, tt := range []struct {
		err           error
		times, alarms int
	}{{takeover, 1, 0}, {takeover, 2, 1}, {client.ErrHungUp, 4, 0}, {client.ErrHungUp, 5, 1}, {syserr.ECONNREFUSED, 9, 0}} {
		synctest.Test(t, func(t *testing.T) {
			var cs conflicts
			for range tt.times {
				<-time.After(time.Minute)
				cs.record("cloud", tt.err)
			}
			got := cs.alarms()
			<-time.After(conflictPeriod + time.Second)
			if later := cs.alarms(); len(got) != tt.alarms || len(later) > 0 {
				t.Errorf("%d times %v: %v, and later %v", tt.times, tt.err, got, later)
			}
		})
	}
}

// linkRecorder is a target that only keeps its link.
type linkRecorder struct {
	bridge.Target
	link bridge.Link
}

func (r *linkRecorder) Open(link bridge.Link) error { r.link = link; return nil }

func (*linkRecorder) Close(context.Context) error { return nil }

func TestLeaseReachesWrappedTargets(t *testing.T) {
	t.Parallel()
	var target, other linkRecorder
	b, err := bridge.New(bridge.Options{Name: "b", Target: rules.Several(&target, &other)})
	if err != nil {
		t.Fatal(err)
	}
	srv := mqtt.New(&mqtt.Options{Lease: func() bool { return false }})
	defer srv.Close()
	if err := srv.AddHook(b, nil); err != nil {
		t.Fatal(err)
	}
	if lease.Of(&checkedLink{Link: &watchedLink{Link: target.link}}).Err() == nil {
		t.Error("the target does not see that the lease has ended")
	}
}
