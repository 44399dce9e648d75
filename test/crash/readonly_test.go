package crash

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// readOnly is a file system that can become read-only, as one does whose disk has
// errors. tried receives a value when the broker tries to open its store then.
type readOnly struct {
	on    atomic.Bool
	tried chan struct{}
}

func (*readOnly) String() string { return "read-only" }

func (r *readOnly) MaybeError(op errorfs.Op) error {
	if !r.on.Load() || op.Kind == errorfs.OpFileClose || op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
		return nil
	}
	if op.Kind == errorfs.OpMkdirAll {
		select {
		case r.tried <- struct{}{}:
		default:
		}
		return nil // the directory is there
	}
	return syserr.EROFS
}

// TestReadOnlyFileSystem: where a file system becomes read-only under a broker, the
// broker says so and what to do, refuses what it cannot store, serves everything
// else, and goes on by itself when it can.
func TestReadOnlyFileSystem(t *testing.T) {
	t.Parallel()
	log, files, well := new(logged), &readOnly{tried: make(chan struct{})}, make(chan struct{}, 1)
	logger := slog.New(slog.NewTextHandler(log, nil))
	store, err := pebble.NewStore(
		pebble.Options{Dir: storeDir, FS: errorfs.Wrap(vfs.NewMem(), files), Logger: logger},
		storage.Options{Logger: logger, Commit: kv.Options{ReopenAfter: time.Millisecond, ReopenMax: time.Millisecond, OnState: func(err error) {
			if err == nil {
				well <- struct{}{}
			}
		}}})
	if err != nil {
		t.Fatal(err)
	}
	s := mqtttest.NewServerWith(t, &mqtt.Options{Store: store, Logger: logger})
	kept := mqtttest.Dial(t, s, lasting())
	kept.Subscribe("q/#", 1)
	kept.Disconnect(packets.CodeSuccess)
	clean := mqtttest.Dial(t, s, mqtttest.Connect("clean"))
	clean.Subscribe("other", 1)
	pub := mqtttest.Dial(t, s, mqtttest.Connect("pub"))
	pub.Publish("q/1", "before", 1, false)

	files.on.Store(true)
	for i := range 3 { // the first one finds out
		id := pub.PacketID()
		pub.Send(&packets.Publish{Topic: "q/1", Payload: []byte("refused"), QoS: 1, PacketID: id})
		if ack := mqtttest.Expect[*packets.Puback](pub); ack.PacketID != id || ack.Code != packets.ErrUnspecified {
			t.Errorf("PUBLISH %d was answered with 0x%02X", i, byte(ack.Code))
		}
	}
	old := mqtttest.Dial(t, s, &packets.Connect{Version: packets.V311, ClientID: "old", CleanStart: true})
	old.Send(&packets.Publish{Topic: "q/1", Payload: []byte("refused"), QoS: 1, PacketID: 1})
	old.ExpectClosed()
	pub.Publish("other", "goes on", 1, false)
	if m := clean.Message(); string(m.Payload) != "goes on" {
		t.Errorf("got %q", m.Payload)
	}
	refused := newLink(s.Conn(t), 1, packets.V5)
	if err := refused.send(lasting()); err != nil {
		t.Fatal(err)
	}
	if pk, err := refused.receive(); err != nil || pk.(*packets.Connack).Code != packets.ErrServerUnavailable {
		t.Errorf("CONNECT of a durable session was answered with %v, %v", pk, err)
	}
	refused.close()
	for range 10 {
		<-files.tried
	}
	expectSaid(t, log.String())

	files.on.Store(false)
	<-well
	pub.Publish("q/1", "after", 1, false)
	kept = mqtttest.Dial(t, s, lasting())
	if !kept.Connack.SessionPresent {
		t.Error("the session is lost")
	}
	for _, want := range []string{"before", "after"} {
		if m := kept.Message(); string(m.Payload) != want {
			t.Errorf("got %q, want %q", m.Payload, want)
		}
	}
}

// expectSaid expects the cause and the cure, and that they do not fill the log
// while nothing changes.
func expectSaid(t *testing.T, log string) {
	t.Helper()
	var said []string
	for line := range strings.Lines(log) {
		if strings.Contains(line, "level=ERROR") {
			said = append(said, line)
		}
	}
	for i, line := range said {
		if !strings.Contains(line, "read-only file system") || !strings.Contains(line, "mount the file system read-write") {
			t.Errorf("line %d does not tell the cause and the cure: %s", i, line)
		}
	}
	if len(said) != 2 { // that it has failed, and why it cannot be opened again
		t.Errorf("%d lines say it:\n%s", len(said), strings.Join(said, ""))
	}
}
