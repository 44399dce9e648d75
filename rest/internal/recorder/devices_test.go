package recorder

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// fleet is a broker whose recorder can be restarted on the same notebook.
type fleet struct {
	t      *testing.T
	book   *mqtt.Notebook
	server *mqtttest.Server
	r      *Recorder
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{t: t, book: mqtt.New(nil).Notebook(notebookName)}
	f.start()
	f.load()
	return f
}

// refusalHook passes refused connections to a Recorder, and refuses the password "wrong".
type refusalHook struct{ hook }

func (h refusalHook) OnConnectRefused(cl *mqtt.Client, err error) { h.r.Refused(cl, err) }

func (h refusalHook) OnClientExpired(cl *mqtt.Client) { h.r.SessionExpired(cl.ID()) }

func (refusalHook) OnConnectAuthenticate(_ *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	return allowIf(string(pk.Password) != "wrong"), nil
}

func (refusalHook) OnACLCheck(_ *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
	return allowIf(topic != "denied"), nil
}

func allowIf(allowed bool) mqtt.Decision {
	if allowed {
		return mqtt.Allow
	}
	return mqtt.Deny
}

// start abandons the running broker, like a crash.
func (f *fleet) start() {
	h := new(refusalHook)
	f.server = mqtttest.NewBareServer(f.t, &mqtt.Options{SysTopicResendInterval: -1}, h)
	f.r = newRecorder(f.server.Server)
	h.r = f.r
	close(f.r.persister.loaded)
}

func (f *fleet) load() {
	for _, d := range []dataset{f.r.devices, f.r.drops} {
		if err := d.load(f.book); err != nil {
			f.t.Fatal(err)
		}
	}
}

// save returns the number of device records that it has written or deleted.
func (f *fleet) save() int {
	synctest.Wait()
	notes := f.r.devices.unsaved()
	if err := f.book.Write(f.t.Context(), slices.Concat(notes, f.r.open.unsaved())...); err != nil {
		f.t.Fatal(err)
	}
	return len(notes)
}

func (f *fleet) connect(id, username string) *mqtttest.Client {
	pk := mqtttest.Login(id, username, "right")
	pk.KeepAlive = 0
	c := mqtttest.Dial(f.t, f.server, pk)
	synctest.Wait()
	return c
}

func (f *fleet) wait(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// modelDevice is a device with a fixed client ID, or one that makes up a new ID for each connection.
type modelDevice struct {
	id, username string
	random       bool
	conn         *mqtttest.Client
	logins       int       // since it was forgotten
	leftAt       time.Time // of its last connection
	published    time.Time // zero if it has not, or a restart may have lost the time
}

// TestDeviceHistories checks the promises in devices.go. Saves come before restarts, and at random.
func TestDeviceHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 5, 20, 2000) {
		synctest.Test(t, func(t *testing.T) {
			random, f := rand.New(rand.NewPCG(seed, 1)), newFleet(t)
			all := []*modelDevice{
				{id: "own", username: "own"},
				{id: "meter-1", username: "shared"},
				{id: "meter-2", username: "shared"},
				{username: "phone", random: true},
				{username: "phone", random: true},
			}
			for step := range 80 {
				d := all[random.IntN(len(all))]
				switch event := random.IntN(12); {
				case event < 4 && (d.conn == nil || !d.random):
					if d.random {
						d.id = fmt.Sprintf("random-%03d", step)
					}
					d.conn, d.logins = f.connect(d.id, d.username), d.logins+1
				case event < 6 && d.conn != nil:
					if event == 5 {
						d.conn.Disconnect(packets.CodeSuccess)
					}
					d.conn.Close()
					d.conn, d.leftAt = nil, time.Now()
				case event == 6 && d.conn != nil:
					d.conn.Publish("t", "x", 1, false)
					d.published = time.Now()
				case event == 7 && d.conn == nil && !d.random:
					f.r.ForgetDevice(d.id)
					d.logins, d.published = 0, time.Time{}
				case event == 8:
					f.save()
				case event == 9:
					f.restart(all, random.IntN(2) == 0)
				case event == 10:
					f.wait([]time.Duration{time.Second, time.Minute, returnTime}[random.IntN(3)])
				}
				synctest.Wait()
				f.check(fmt.Sprintf("seed %d, step %d", seed, step), all)
			}
		})
	}
}

// restart lets the first device connect before the records are loaded, if early is set.
func (f *fleet) restart(all []*modelDevice, early bool) {
	f.save()
	f.start()
	for _, d := range all {
		if d.conn != nil {
			d.conn, d.leftAt, d.published = nil, time.Now(), time.Time{}
		}
		if _, listed := f.stored(d.id); !listed {
			d.logins = 0
		}
	}
	if d := all[0]; early {
		d.conn, d.logins = f.connect(d.id, d.username), d.logins+1
	}
	f.load()
}

func (f *fleet) stored(id string) ([]byte, bool) {
	text, _ := f.book.Get(devicePrefix + id)
	return text, text != nil
}

func (f *fleet) check(when string, all []*modelDevice) {
	f.t.Helper()
	for _, d := range all {
		got, listed := f.r.Device(d.id)
		known := !d.random && (d.logins > 1 || d.logins == 1 && d.id == d.username)
		switch {
		case d.conn != nil && (!listed || !got.LeftAt.IsZero()):
			f.t.Fatalf("%s: %s is connected, but its entry is %+v", when, d.id, got)
		case d.conn == nil && known && (!listed || got.LeftAt.Before(d.leftAt)):
			f.t.Fatalf("%s: %s has left at %v, but its entry is %+v", when, d.id, d.leftAt, got)
		case !d.random && d.logins == 0 && listed:
			f.t.Fatalf("%s: %s is listed again: %+v", when, d.id, got)
		case known && d.id == d.username && !d.published.IsZero() && got.LastMessageAt.Unix() != d.published.Unix():
			f.t.Fatalf("%s: %s has published at %v, not %v", when, d.id, d.published, got.LastMessageAt)
		}
	}
}

func TestMessagesAndReconnectsCauseNoWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		expect := func(what string, want int) {
			t.Helper()
			if got := f.save(); got != want {
				t.Errorf("%s: %d writes, want %d", what, got, want)
			}
		}
		c := f.connect("pump", "pump")
		f.connect("dead", "dead")
		f.connect("script", "pump").Disconnect(packets.CodeSuccess)
		expect("the first logins", 2)
		c.Publish("t", "x", 1, false)
		c.Close()
		f.connect("pump", "pump")
		expect("a message and a reconnect", 0)
		f.start()
		f.load()
		expect("a restart", 0)
		f.connect("pump", "pump")
		expect("the return", 0)
		f.wait(returnTime)
		expect("a device that has not returned", 1)
		f.wait(knownRetention)
		expect("its expiry", 1)
	})
}

func TestSilenceOfAConnectedDeviceSurvivesRestarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, began := newFleet(t), time.Now()
		f.connect("hung", "hung").Publish("t", "x", 1, false)
		recovered := f.connect("recovered", "recovered")
		recovered.Publish("t", "x", 1, false)
		f.save()
		f.wait(silentTime)
		f.save()
		recovered.Publish("t", "x", 1, false)
		f.wait(silenceInterval)
		for range 2 {
			f.reopen()
			f.connect("hung", "hung")
			if hung, other := f.r.LastMessageAt("hung"), f.r.LastMessageAt("recovered"); !hung.Equal(began) || !other.IsZero() {
				t.Errorf("the last messages are from %v and %v, want %v and unknown", hung, other, began)
			}
		}
	})
}

func TestDisconnectBeforeTheRecordsAreLoaded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.connect("pump", "pump")
		f.save()
		f.start()
		c, published := f.connect("pump", "pump"), time.Now()
		c.Publish("t", "x", 1, false)
		c.Disconnect(packets.CodeSuccess)
		f.wait(time.Second)
		f.load()
		f.save()
		f.start()
		f.load()
		if got, _ := f.r.Device("pump"); !got.LastMessageAt.Equal(published) {
			t.Errorf("the entry is %+v, want a last message at %v", got, published)
		}
	})
}

func TestKnownDevicesAreEvictedLast(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.r.devices.limit = 2
		for _, login := range [][2]string{{"a", "a"}, {"b", "b"}, {"x", "1"}, {"y", "2"}, {"c", "c"}} {
			f.connect(login[0], login[1]).Close()
			f.save()
		}
		var listed []string
		f.r.EachDevice(func(d *Device) { listed = append(listed, d.ClientID) })
		slices.Sort(listed)
		if _, stored := f.stored("a"); stored || !slices.Equal(listed, []string{"b", "c"}) {
			t.Errorf("listed: %q; the evicted record is stored: %t", listed, stored)
		}
	})
}

func TestProblems(t *testing.T) {
	t.Parallel()
	refuse := func(username string) func(*fleet, *mqtttest.Client) {
		return func(f *fleet, c *mqtttest.Client) {
			c.Disconnect(packets.CodeSuccess)
			for range repeatedRefusals {
				f.wait(time.Second)
				mqtttest.DialRefused(f.t, f.server, mqtttest.Login("pump", username, "wrong"))
			}
		}
	}
	reconnect := func(leave func(*mqtttest.Client)) func(*fleet, *mqtttest.Client) {
		return func(f *fleet, c *mqtttest.Client) {
			for range repeatedDisconnects {
				leave(c)
				f.wait(time.Second)
				c = f.connect("pump", "pump")
			}
		}
	}
	leaveLater := func(leave func(*fleet, *mqtttest.Client)) func(*fleet, *mqtttest.Client) {
		return func(f *fleet, c *mqtttest.Client) {
			f.wait(lastingTime)
			leave(f, c)
			f.wait(lastingTime)
		}
	}
	for _, tt := range []struct {
		name, want string
		run        func(*fleet, *mqtttest.Client)
	}{
		{"a changed password", "refused", refuse("pump")},
		{"someone else with its ID", "", refuse("other")},
		{"a corrected password", "", func(f *fleet, c *mqtttest.Client) { refuse("pump")(f, c); f.connect("pump", "pump") }},
		{"lost connections", "flapping", reconnect((*mqtttest.Client).Close)},
		{"a second device with its ID", "flapping", reconnect(func(*mqtttest.Client) {})},
		{"a script", "", reconnect(func(c *mqtttest.Client) { c.Disconnect(packets.CodeSuccess) })},
		{"a power failure", "lost", leaveLater(func(_ *fleet, c *mqtttest.Client) { c.Close() })},
		{"a restart of the broker", "lost", leaveLater(func(f *fleet, _ *mqtttest.Client) { f.save(); f.start(); f.load() })},
		{"a shutdown of the device", "", leaveLater(func(_ *fleet, c *mqtttest.Client) { c.Disconnect(packets.CodeSuccess) })},
		{"an operator", "", leaveLater(func(f *fleet, c *mqtttest.Client) {
			_ = f.server.Disconnect("pump", packets.ErrAdministrativeAction, "")
			c.ReceiveUntilClosed()
		})},
		{"denied publishes", "denied", func(_ *fleet, c *mqtttest.Client) {
			for range repeatedRefusals {
				c.Send(&packets.Publish{Topic: "denied", QoS: 1, PacketID: c.PacketID()})
				mqtttest.Expect[*packets.Puback](c)
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				tt.run(f, f.connect("pump", "pump"))
				for _, want := range []string{tt.want, ""} {
					synctest.Wait()
					got := ""
					f.r.EachDevice(func(d *Device) {
						if d.Problem != nil {
							got += d.Problem.Kind
						}
					})
					if got != want {
						t.Errorf("the problem is %q, want %q", got, want)
					}
					f.wait(lostTime)
				}
			})
		})
	}
}

// These devices share a user, and have never had to reconnect.
func TestFirstConnectionThatIsLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		c := f.connect("meter-011", "fleet")
		f.wait(lastingTime)
		c.Close()
		f.wait(lastingTime)
		f.connect("meter-021", "fleet")
		if got, listed := f.r.Device("meter-011"); !listed || got.Problem == nil || got.Problem.Kind != "lost" {
			t.Errorf("listed: %t, %+v", listed, got)
		}
	})
}
