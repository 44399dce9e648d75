package delivery

import (
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// lateEnd is a hook for which the end of a connection of "c" waits.
type lateEnd chan struct{}

func (h lateEnd) OnDisconnect(c *mqtt.Client, _ error, _ bool) {
	if c.ID() == "c" {
		<-h
	}
}

// ownedBy is the CONNECT of "c" for a user.
func ownedBy(user string) *packets.Connect {
	pk := testkit.Durable("c")
	pk.Username = user
	return pk
}

// A CONNECT waits for the connection that it replaces, for as long as there is a reason.
func TestTakeoverWaitsNoLongerThanNeeded(t *testing.T) {
	t.Parallel()
	const most = 6 * time.Second // of one that waits in vain
	for name, tt := range map[string]struct {
		before func(t *testing.T, s *mqtttest.Server, old *mqtttest.Client, ended lateEnd)
		want   time.Duration
	}{
		"another one waits for the same": {func(t *testing.T, s *mqtttest.Server, _ *mqtttest.Client, ended lateEnd) {
			mqtttest.NewClient(t, s.Conn(t), packets.V5).Send(ownedBy("owner"))
			synctest.Wait()
			time.AfterFunc(time.Second, func() { close(ended) })
		}, time.Second},
		"a limit pauses the old one, which has sent nothing since": {func(_ *testing.T, _ *mqtttest.Server, old *mqtttest.Client, ended lateEnd) {
			close(ended)
			old.Send(&packets.Publish{Topic: "t"})
			synctest.Wait()
		}, 500 * time.Millisecond},
		"hooks hang, and others came before": {func(t *testing.T, s *mqtttest.Server, _ *mqtttest.Client, ended lateEnd) {
			time.AfterFunc(time.Minute, func() { close(ended) })
			for range 4 {
				mqtttest.NewClient(t, s.Conn(t), packets.V5).Send(ownedBy("owner"))
				synctest.Wait()
			}
		}, most},
		"hooks hang, and others may not have the session": {func(t *testing.T, s *mqtttest.Server, old *mqtttest.Client, ended lateEnd) {
			time.AfterFunc(time.Minute, func() { close(ended) })
			old.Close()
			synctest.Wait()
			for range 4 {
				c := mqtttest.NewClient(t, s.Conn(t), packets.V5)
				c.Send(ownedBy("stranger"))
				if ack := mqtttest.ExpectWithin[*packets.Connack](c, time.Hour); ack.Code != packets.ErrNotAuthorized {
					t.Errorf("a stranger gets %v", ack.Code)
				}
			}
		}, most},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ended := make(lateEnd)
				s := testkit.NewServer(t, ended, fnPause(func(_ *mqtt.Client, publishes, _ int) time.Duration {
					return time.Duration(publishes) * time.Minute
				}))
				old := mqtttest.Dial(t, s, ownedBy("owner"))
				began := time.Now()
				tt.before(t, s, old, ended)
				next := mqtttest.NewClient(t, s.Conn(t), packets.V5)
				next.Send(ownedBy("owner"))
				mqtttest.ExpectWithin[*packets.Connack](next, time.Hour)
				if took := time.Since(began); took > tt.want {
					t.Errorf("connected after %v, want at most %v", took, tt.want)
				}
			})
		})
	}
}

// noisy is the end of a connection whose peer sends bytes that are no control packets, as
// the layers below MQTT do.
type noisy struct{ net.Conn }

const noise = 0xFF

func (c noisy) Read(b []byte) (n int, err error) {
	for n == 0 && err == nil {
		n, err = c.Conn.Read(b)
		n = len(slices.DeleteFunc(b[:n], func(b byte) bool { return b == noise }))
	}
	return n, err
}

func (c noisy) Unread() bool {
	inner, ok := c.Conn.(interface{ Unread() bool })
	return ok && inner.Unread()
}

type noisyListener struct{ *listeners.Memory }

func (l noisyListener) Serve(establish func(net.Conn) error) error {
	return l.Memory.Serve(func(c net.Conn) error { return establish(noisy{c}) })
}

// What is unread on a connection may be nothing for its reader, who waits for more then.
func TestTakeoverWithUnreadBytesThatAreNoPacket(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		keeper := newDoorkeeper()
		s := testkit.NewServer(t, keeper)
		l := noisyListener{listeners.NewMemory("noisy")}
		if err := s.AddListener(l); err != nil {
			t.Fatal(err)
		}
		conn, err := l.Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		old := mqtttest.NewClient(t, conn, packets.V5)
		old.Send(testkit.Durable("c"), &packets.Publish{Topic: "t", Payload: []byte("first")})
		<-keeper.first
		old.Write([]byte{noise})
		next := mqtttest.NewClient(t, s.Conn(t), packets.V5)
		next.Send(testkit.Durable("c"))
		synctest.Wait()
		began := time.Now()
		close(keeper.open)
		mqtttest.ExpectWithin[*packets.Connack](next, time.Hour)
		if took := time.Since(began); took > 100*time.Millisecond {
			t.Errorf("connected after %v", took)
		}
	})
}

// lateReader is a connection that cannot tell whether it has input, and whose reader stands still
// once until the deadline that it has set is over.
type lateReader struct {
	net.Conn

	once sync.Once
}

func (c *lateReader) SetReadDeadline(at time.Time) error {
	err := c.Conn.SetReadDeadline(at)
	if left := time.Until(at); left > 0 {
		c.once.Do(func() { testkit.Advance(2 * left) })
	}
	return err
}

type lateListener struct{ *listeners.Memory }

func (l lateListener) Serve(establish func(net.Conn) error) error {
	return l.Memory.Serve(func(c net.Conn) error { return establish(&lateReader{Conn: c}) })
}

// What the old connection has sent is handled also if its reader is late for the last read.
func TestTakeOverFromALateReader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		keeper := newDoorkeeper()
		s := testkit.NewServer(t, keeper)
		l := lateListener{listeners.NewMemory("late")}
		if err := s.AddListener(l); err != nil {
			t.Fatal(err)
		}
		sub := testkit.Watcher(t, s, "t")
		old := testkit.DialMemory(t, l.Memory, packets.V5)
		old.Send(testkit.Durable("c"), &packets.Publish{Topic: "t", Payload: []byte("first")})
		<-keeper.first
		old.Send(&packets.Publish{Topic: "t", Payload: []byte("last")})
		next := mqtttest.NewClient(t, s.Conn(t), packets.V5)
		next.Send(testkit.Durable("c"), &packets.Publish{Topic: "t", Payload: []byte("next")})
		synctest.Wait()
		close(keeper.open)
		testkit.ExpectMessages(t, sub, "first", "last", "next")
	})
}

// A session belongs to its user for as long as it lives: whoever comes next under the client
// identifier is refused, but not before all is handled that came from its connection.
func TestNextUserOfAnIdentifier(t *testing.T) {
	t.Parallel()
	ends := new(packets.Disconnect)
	ends.Properties.Set(packets.PropSessionExpiryInterval)
	for name, tt := range map[string]struct {
		last packets.Packet
		want packets.Code
	}{
		"the session ends":  {ends, packets.CodeSuccess},
		"the session stays": {&packets.Pingreq{}, packets.ErrNotAuthorized},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				keeper := newDoorkeeper()
				s := testkit.NewServer(t, keeper)
				old := mqtttest.Dial(t, s, ownedBy("one"))
				old.Send(&packets.Publish{Topic: "t", Payload: []byte("first")})
				<-keeper.first
				old.Send(tt.last)
				next := mqtttest.NewClient(t, s.Conn(t), packets.V5)
				next.Send(ownedBy("other"))
				synctest.Wait()
				close(keeper.open)
				if ack := mqtttest.Expect[*packets.Connack](next); ack.Code != tt.want {
					t.Errorf("%v, want %v", ack.Code, tt.want)
				}
			})
		})
	}
}

// What a client did wrong at last is why its connection ends, also if the server could not
// write to it any more, or another connection waits to take its place.
func TestReasonIsWhatTheClientDid(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(t *testing.T, s *mqtttest.Server, c *mqtttest.Client){
		"it has left, and messages come": func(t *testing.T, s *mqtttest.Server, c *mqtttest.Client) {
			c.Close()
			if err := s.Publish("in", []byte("news"), false, 0); err != nil {
				t.Error(err)
			}
		},
		"it comes back": func(t *testing.T, s *mqtttest.Server, _ *mqtttest.Client) {
			mqtttest.NewClient(t, s.Conn(t), packets.V5).Send(testkit.Durable("c"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				keeper := newDoorkeeper()
				reasons := make(chan error, 2) // as many as connect
				s := testkit.NewServer(t, keeper, testkit.FnDisconnectHook(func(_ *mqtt.Client, err error, _ bool) { reasons <- err }))
				c := mqtttest.Dial(t, s, testkit.Durable("c"))
				c.Subscribe("in", 0)
				c.Send(&packets.Publish{Topic: "t", Payload: []byte("first")})
				<-keeper.first
				c.Write([]byte{0xF1, 0}) // AUTH has no flags
				meanwhile(t, s, c)
				synctest.Wait()
				close(keeper.open)
				if err := <-reasons; !errors.Is(err, packets.ErrMalformedPacket) {
					t.Errorf("the reason is %v", err)
				}
			})
		})
	}
}

// A full server takes a client that comes back while its old connection ends: that one makes room.
func TestReconnectToFullServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		published := make(chan struct{})
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumClients: 1}},
			testkit.FnWill(func(_ *mqtt.Client, w *packets.Will) (*packets.Will, error) { <-published; return w, nil }))
		pk := testkit.Durable("c")
		pk.WillFlag, pk.Will = true, packets.Will{Topic: "t"}
		mqtttest.Dial(t, s, pk).Close()
		synctest.Wait()
		next := mqtttest.NewClient(t, s.Conn(t), packets.V5)
		next.Send(testkit.Durable("c"))
		synctest.Wait()
		close(published)
		if ack := mqtttest.Expect[*packets.Connack](next); ack.Code.Failed() {
			t.Error(ack.Code)
		}
	})
}
