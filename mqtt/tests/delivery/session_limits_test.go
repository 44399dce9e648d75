package delivery

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// The log says that a queue is full, whose it is and what bounds it: once until the queue
// was half empty.
func TestFullQueueIsLogged(t *testing.T) {
	const size = 200 // of a message, with what it is counted for beside its payload
	for _, tt := range []struct {
		name string
		opts mqtt.Options
		want string
	}{
		{"messages", mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 4}}, `client_id=sub key=queues.durable_maximum_messages limit=4`},
		{"bytes", mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueBytes: 5 * size}}, `client_id=sub key=queues.durable_maximum_bytes limit=1000`},
		{"the oldest goes", mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 4, QueuePolicy: mqtt.DropOldest}}, `client_id=sub key=queues.durable_maximum_messages limit=4`},
		{"refused", mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 4, QueuePolicy: mqtt.RejectPublish}}, `client_id=sub key=queues.durable_maximum_messages limit=4`},
	} {
		for _, inStore := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, ", store ", inStore), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					var log lineDiary
					opts := tt.opts
					opts.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: onlyQueue}))
					var s *mqtttest.Server
					if inStore {
						s = testkit.NewDisk().NewServer(t, &opts)
					} else {
						s = mqtttest.NewServerWith(t, &opts)
					}
					testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "sub"), "t", 1)
					for range 2 {
						for range 10 {
							_ = s.Publish("t", make([]byte, size-128), false, 1) // refused, perhaps
						}
						synctest.Wait() // the oldest message is dropped once it has been written
						log.Expect(t, tt.want)
						sub := testkit.Dial(t, s, packets.V5, "sub")
						testkit.ReceiveMessages(t, sub, 4)
						sub.Close()
						synctest.Wait()
					}
				})
			})
		}
	}
}

// The limit of all queues together is told of once, too, and not for each message.
func TestFullQueuesAreLoggedTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log lineDiary
		s := mqtttest.NewServerWith(t, &mqtt.Options{
			Capabilities: mqtt.Capabilities{MaximumQueuedMessages: 4},
			Logger:       slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: onlyMaximum})),
		})
		testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "sub"), "t", 1)
		for range 2 {
			for range 10 {
				_ = s.Publish("t", nil, false, 1) // dropped, perhaps
			}
			log.Expect(t, "maximum=4", "") // and that of the session
			sub := testkit.Dial(t, s, packets.V5, "sub")
			testkit.ReceiveMessages(t, sub, 4)
			sub.Close()
			synctest.Wait()
		}
	})
}

func onlyMaximum(_ []string, a slog.Attr) slog.Attr {
	if a.Key == "maximum" {
		return a
	}
	return slog.Attr{}
}

// lineDiary collects the lines of a log.
type lineDiary struct{ testkit.Recorder }

func (d *lineDiary) Write(b []byte) (int, error) {
	d.Add("%s", strings.TrimSpace(string(b)))
	return len(b), nil
}

// onlyQueue leaves of a log line whose queue it is about, and its limit.
func onlyQueue(_ []string, a slog.Attr) slog.Attr {
	switch a.Key {
	case "client_id", "key", "limit":
		return a
	}
	return slog.Attr{}
}
