package crash

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// every spoils one in so many messages.
type every struct {
	n     int64
	count atomic.Int64
	spoil func(s *mqtt.Server, pk *packets.Publish) (*packets.Publish, error)

	server *mqtt.Server
}

func (h *every) Attach(s *mqtt.Server) { h.server = s }

func (h *every) OnPublish(cl *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if cl.ID() == "inline" || pk.QoS == 0 || pk.Retain || h.count.Add(1)%h.n != 0 {
		return pk, nil
	}
	return h.spoil(h.server, pk.Clone())
}

// TestFaultyBrokers: the harness finds what a broker spoils on the way.
func TestFaultyBrokers(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for _, tt := range []struct {
		name  string
		spoil func(s *mqtt.Server, pk *packets.Publish) (*packets.Publish, error)
		want  Rule
	}{
		{"acknowledges and drops", func(*mqtt.Server, *packets.Publish) (*packets.Publish, error) {
			return nil, mqtt.ErrRejectPacket
		}, MessageLost},
		{"alters the payload", func(_ *mqtt.Server, pk *packets.Publish) (*packets.Publish, error) {
			pk.Payload[len(pk.Payload)-1]++
			return pk, nil
		}, Corrupted},
		{"alters the topic", func(_ *mqtt.Server, pk *packets.Publish) (*packets.Publish, error) {
			pk.Topic = "a/elsewhere"
			return pk, nil
		}, Corrupted},
		{"sends twice", func(s *mqtt.Server, pk *packets.Publish) (*packets.Publish, error) {
			return pk, s.Publish(pk.Topic, pk.Payload, false, 2)
		}, DeliveredTwice},
		{"retains what is not to be", func(_ *mqtt.Server, pk *packets.Publish) (*packets.Publish, error) {
			pk.Retain, pk.Topic = true, "r/c0/0"
			return pk, nil
		}, RetainedWrong},
		{"refuses", func(*mqtt.Server, *packets.Publish) (*packets.Publish, error) {
			return nil, packets.ErrQuotaExceeded
		}, Protocol},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			b := &InProcess{CutOnly: true, Hooks: []any{&every{n: 40, spoil: tt.spoil}}}
			inFakeTime(t, b, func(t *testing.T) {
				mustFind(t, b, Config{Seed: 1, Kills: 20, Seek: tt.want, Patience: responseTimeout / 10})
			})
		})
	}
}

// willSpoiler drops Will Messages, or publishes them twice.
type willSpoiler struct {
	drops, repeats bool
	server         *mqtt.Server
}

func (h *willSpoiler) Attach(s *mqtt.Server) { h.server = s }

func (h *willSpoiler) OnWill(_ *mqtt.Client, will *packets.Will) (*packets.Will, error) {
	if h.drops {
		return nil, mqtt.ErrRejectPacket
	}
	return will, nil
}

func (h *willSpoiler) OnWillSent(_ *mqtt.Client, pk *packets.Publish) {
	if h.repeats {
		_ = h.server.Publish(pk.Topic, pk.Payload, false, pk.QoS) // else the test fails
	}
}

// TestFaultyWills: the harness finds what becomes of Will Messages. A broker that only loses its
// connections takes all of a crowd for dead.
//
// A duplicate only breaks a rule if its client dies between two kills, and a single round may well have no
// such death. Those runs therefore last until the fault has occurred; they stop at the first violation.
func TestFaultyWills(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for _, tt := range []struct {
		name  string
		spoil willSpoiler
		want  Rule
		kills int
	}{
		{"takes the living for dead", willSpoiler{}, WillOfLiving, 100},
		{"drops them", willSpoiler{drops: true}, WillLost, 5}, // any death will do, but the check is at the end
		{"publishes them twice", willSpoiler{repeats: true}, WillRepeated, 100},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			b := &InProcess{CutOnly: true, Hooks: []any{&tt.spoil}}
			inFakeTime(t, b, func(t *testing.T) {
				mustFind(t, b, Config{Seed: 1, Kills: tt.kills, Crowd: 40, Rest: 2 * time.Second, Seek: tt.want, Patience: responseTimeout / 10})
			})
		})
	}
}

// withoutRepetitions is a broker from which no PUBLISH with DUP comes.
type withoutRepetitions struct{ *InProcess }

func (b withoutRepetitions) Start(ctx context.Context) (func(context.Context) (net.Conn, error), error) {
	dial, err := b.InProcess.Start(ctx)
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		return &onceOnly{Conn: conn, in: bufio.NewReader(conn)}, nil
	}, err
}

// onceOnly is a client's end of such a connection.
type onceOnly struct {
	net.Conn
	in   *bufio.Reader
	left []byte // of a packet
}

func (c *onceOnly) Read(b []byte) (int, error) {
	for len(c.left) == 0 {
		first, err := c.in.ReadByte()
		if err != nil {
			return 0, err
		}
		length, err := binary.ReadUvarint(c.in) // as MQTT writes it, too
		if err != nil {
			return 0, err
		}
		packet := binary.AppendUvarint([]byte{first}, length)
		body := make([]byte, length)
		if _, err := io.ReadFull(c.in, body); err != nil {
			return 0, err
		}
		if first&0xF8 != 0x38 { // PUBLISH, DUP
			c.left = append(packet, body...)
		}
	}
	n := copy(b, c.left)
	c.left = c.left[n:]
	return n, nil
}

// TestForgetfulBroker: the harness finds that unacknowledged messages do not come again.
func TestForgetfulBroker(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	b := withoutRepetitions{&InProcess{CutOnly: true}}
	inFakeTime(t, b.InProcess, func(t *testing.T) {
		mustFind(t, b, Config{Seed: 1, Kills: 4, Seek: Forgotten, Patience: responseTimeout / 10})
	})
}

// mustFind runs and fails the test unless the broken rule is found that the Config seeks.
func mustFind(t *testing.T, b Broker, cfg Config) {
	t.Helper()
	r, err := Run(testContext(t), b, cfg)
	if err != nil {
		t.Fatal(err)
	}
	if r.Rules()[cfg.Seek] == 0 {
		t.Errorf("found %v, want %q\n%s", r.Rules(), cfg.Seek, r)
	}
	t.Logf("stopped after %d kills", r.Kills)
}

// turnAway refuses the connections of one client.
type turnAway string

func (id turnAway) OnConnect(_ *mqtt.Client, pk *packets.Connect) error {
	if pk.ClientID == string(id) {
		return packets.ErrServerBusy
	}
	return nil
}

// TestClientThatIsTurnedAway: a run ends though one client never rests.
func TestClientThatIsTurnedAway(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for client, want := range map[string]Rule{
		"c5": Protocol,
		"w7": NotServed, // of a crowd
	} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			b := &InProcess{CutOnly: true, Hooks: []any{turnAway(client)}}
			inFakeTime(t, b, func(t *testing.T) {
				mustFind(t, b, Config{Seed: 1, Kills: 1, Crowd: 10, Seek: want, Patience: 100 * time.Millisecond})
			})
		})
	}
}
