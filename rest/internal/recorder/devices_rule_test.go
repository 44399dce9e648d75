package recorder

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// TestListRule checks the rule in both directions, with clients that share their user, host and length of ID.
func TestListRule(t *testing.T) {
	t.Parallel()
	type expectation struct {
		until    time.Time
		loggedIn bool
	}
	for _, seed := range need.Seeds(t, 3, 10, 500) {
		synctest.Test(t, func(t *testing.T) {
			random, f, model := rand.New(rand.NewPCG(seed, 2)), newFleet(t), map[string]*expectation{}
			for step := range 40 {
				id := fmt.Sprintf("DVES_%02d", random.IntN(15))
				if model[id] == nil {
					model[id] = new(expectation)
				}
				switch want, event := model[id], random.IntN(8); event {
				case 0:
					f.wait([]time.Duration{59 * time.Minute, 23 * time.Hour}[random.IntN(2)])
				case 1:
					mqtttest.DialRefused(t, f.server, mqtttest.Login(id, "shared", "wrong"))
					if !want.loggedIn {
						want.until = time.Now().Add(time.Hour)
					} else if time.Now().After(want.until) {
						synctest.Wait()
						f.r.ForgetDevice(id)
					}
				default:
					c, stays, lasts := f.connect(id, "shared"), time.Hour, event < 4
					publishes := random.IntN(2) == 0
					if publishes {
						c.Publish("t", "21", 1, false)
					}
					if lasts {
						f.wait(time.Minute)
					}
					if event%2 == 0 {
						c.Disconnect(packets.CodeSuccess)
						stays = 0
					}
					c.Close()
					if want.loggedIn || (lasts && publishes) {
						stays = 30 * 24 * time.Hour
					} else if lasts {
						stays = 24 * time.Hour
					}
					*want = expectation{time.Now().Add(stays), true}
				}
				f.wait(time.Millisecond)
				listed := f.listed()
				for id, want := range model {
					if _, got := listed[id]; got != time.Now().Before(want.until) {
						t.Fatalf("seed %d, step %d: %s is listed: %t, want until %v; it is %v", seed, step, id, got, want.until, time.Now())
					}
				}
			}
		})
	}
}

func (f *fleet) listed() map[string]Device {
	synctest.Wait()
	all := map[string]Device{}
	f.r.EachDevice(func(d *Device) { all[d.ClientID] = *d })
	return all
}

func (f *fleet) reopen() {
	f.save()
	f.start()
	f.load()
}

func (f *fleet) refuse(id, username string) {
	for range repeatedRefusals {
		mqtttest.DialRefused(f.t, f.server, mqtttest.Login(id, username, "wrong"))
		f.wait(time.Second)
	}
}

func TestDeviceStories(t *testing.T) {
	t.Parallel()
	sleeper := func(keepAlive uint16, period time.Duration) func(*fleet) {
		return func(f *fleet) {
			for range repeatedDisconnects + 2 {
				pk := mqtttest.Login("x", "shared", "right")
				pk.KeepAlive = keepAlive
				mqtttest.Dial(f.t, f.server, pk).Publish("t", "21", 1, false)
				f.wait(period)
			}
		}
	}
	boot := func(f *fleet) *mqtttest.Client {
		pk := mqtttest.Login("x", "shared", "right")
		pk.KeepAlive = 60
		c := mqtttest.Dial(f.t, f.server, pk)
		c.Publish("t", "online", 1, false)
		return c
	}
	dies := func(f *fleet) {
		c := boot(f)
		f.wait(time.Minute)
		c.Ping()
		f.wait(3 * time.Minute)
	}
	leavesSession := func(seconds uint32, then time.Duration) func(*fleet) {
		return func(f *fleet) {
			pk := mqtttest.Login("x", "shared", "right")
			pk.Properties.SessionExpiryInterval = seconds
			mqtttest.Dial(f.t, f.server, pk).Disconnect(packets.CodeSuccess)
			f.wait(then)
			f.reopen()
		}
	}
	const absent = "not listed"
	for _, tt := range []struct {
		name, want string
		run        func(*fleet)
	}{
		{"a sensor sleeps", "Silent", sleeper(15, 40*time.Second)},
		{"it has a long Keep Alive", "Silent", sleeper(60, 10*time.Minute)},
		{"it wakes before its timeout", "", sleeper(60, 40*time.Second)},
		{"two publishers share an ID", "flapping: Duplicate ID", sleeper(60, 2*time.Second)},
		{"a device dies", "lost: Timed out", dies},
		{"it has been dead for weeks", "Timed out", func(f *fleet) { dies(f); f.reopen(); f.wait(29 * 24 * time.Hour) }},
		{"it boots once more", "lost: Timed out", func(f *fleet) { dies(f); boot(f); f.wait(time.Hour) }},
		{"it crashes at each boot", "lost: Connection lost", func(f *fleet) { dies(f); boot(f).Close(); boot(f).Close(); f.wait(time.Hour) }},
		{"it reboots before its timeout, and dies", "lost: Timed out", func(f *fleet) {
			c := boot(f)
			for range 5 {
				f.wait(time.Minute)
				c.Ping()
			}
			boot(f)
			f.wait(time.Hour)
		}},
		{"it boots, and is shut down", "Disconnected", func(f *fleet) { dies(f); boot(f).Disconnect(packets.CodeSuccess); f.wait(time.Hour) }},
		{"it sleeps after its setup", "Silent", func(f *fleet) { dies(f); sleeper(60, 3*time.Minute)(f) }},
		{"a similar one connects", "lost: Timed out", func(f *fleet) { dies(f); f.connect("y", "shared") }},
		{"its user is deleted", "Access removed", func(f *fleet) { dies(f); f.r.SetUserRemoved("shared", true); f.reopen(); f.refuse("x", "shared") }},
		{"its user is added again", "lost: Timed out", func(f *fleet) { dies(f); f.r.SetUserRemoved("shared", true); f.r.SetUserRemoved("shared", false) }},
		{"its user still logs in", "lost: Timed out", func(f *fleet) { dies(f); f.r.SetUserRemoved("shared", true); f.connect("y", "shared") }},
		{"a retired device keeps trying", absent, func(f *fleet) { f.r.SetUserRemoved("shared", true); f.refuse("x", "shared") }},
		{"a new device has a wrong password", "refused: Wrong password", func(f *fleet) { f.refuse("x", "shared") }},
		{"refusals are not stored", absent, func(f *fleet) { f.refuse("x", "shared"); f.reopen() }},
		{"a refusal precedes loading", "lost: Timed out", func(f *fleet) {
			dies(f)
			f.save()
			f.start()
			f.refuse("x", "other")
			f.load()
			f.wait(time.Minute)
		}},
		{"a restart ends its only connection", "Broker restarted", func(f *fleet) { f.connect("x", "shared"); f.reopen(); f.wait(time.Hour) }},
		{"its session has expired", absent, leavesSession(2, time.Minute)},
		{"its session remains", "Disconnected", leavesSession(1e6, 25*time.Hour)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				tt.run(f)
				d, listed := f.r.Device("x")
				got := d.Status
				if !listed {
					got = absent
				} else if d.Problem != nil {
					got = d.Problem.Kind + ": " + got
				}
				if got != tt.want {
					t.Errorf("got %q, want %q: %+v", got, tt.want, d)
				}
			})
		})
	}
}

func TestRandomIDsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		hub := f.connect("hub", "shared")
		f.wait(lastingTime)
		hub.Disconnect(packets.CodeSuccess)
		for i := range 1010 {
			f.connect(fmt.Sprint("random-", i), "shared").Close()
		}
		for i := range 110 {
			mqtttest.DialRefused(t, f.server, mqtttest.Login(fmt.Sprint("guess-", i), "shared", "wrong"))
		}
		f.refuse("@acme/planted", "shared")
		all := f.listed()
		if writes := f.save(); len(all) != 1101 || writes != 1001 || all["hub"].ClientID == "" || all["@acme/planted"].ClientID != "" {
			t.Errorf("%d entries, %d writes; %+v, %+v", len(all), writes, all["hub"], all["@acme/planted"])
		}
	})
}

func TestRecordsOfRelease06OpenWhole(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		forms := []string{
			`"known":true,"left":{"at":"1999-12-03T00:00:00Z"},"last_message":944179200`,
			`"left":{"at":"1999-12-31T01:00:00Z","reason":"the connection was lost","remote":"192.0.2.1:1","protocol":"5.0"}`,
			`"username":"connected"`,
		}
		var notes []mqtt.Note
		for i := range 1010 * len(forms) {
			notes = append(notes, mqtt.Note{Key: fmt.Sprint(devicePrefix, i), Value: fmt.Appendf(nil, `{"id":"%d",%s}`, i, forms[i%len(forms)])})
		}
		if err := f.book.Write(t.Context(), notes...); err != nil {
			t.Fatal(err)
		}
		f.reopen()
		all := f.listed()
		if len(all) != len(notes) || all["0"].LastMessageAt.Unix() != 944179200 || all["1"].Remote != "192.0.2.1:1" || all["2"].Username != "connected" || f.save() != 0 {
			t.Errorf("%d of %d entries: %+v, %+v, %+v", len(all), len(notes), all["0"], all["1"], all["2"])
		}
	})
}
