package bridges

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

// The promise, for up to 20,000 devices in alarm for each rule:
//
//   - Nothing is lost. A device is listed exactly while its last reading meets the condition. When its alarm begins, however
//     briefly, the receiver is told its name within 75 seconds, unless the last word about that device is already "active".
//   - Nothing happens unasked. A restart or a failover repeats no notification, and a heartbeat resolves nothing.
//   - The others are served. Devices that flap or fail together do not delay a new alarm, and the receiver gets at most
//     ten notifications plus one for each minute.
//   - Service returns. After an outage of the receiver, it is told of every alarm that it has missed.
//   - The owner is told the truth. An end is reported only for a device that has recovered, and within about an hour.
//     Afterward, the store has no record for each device.
func TestEveryAlarmOfAFleetIsListedAndNotified(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	for _, seed := range need.Seeds(t, 1, 1, 50) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			devices := need.Quick(t, 1500, 10_000)
			synctest.Test(t, func(t *testing.T) { searchFleetHistory(t, devices, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

const notificationDeadline = 75 * time.Second

func searchFleetHistory(t *testing.T, devices int, r *rand.Rand) {
	f := &alarmFleet{t: t, disk: bridgetest.NewDisk(), began: time.Now(), devices: make([]fleetDevice, devices), stop: func() {}}
	f.restart(false)
	defer func() { f.stop() }()
	some := func(n int, payload string) {
		for range n {
			f.publish(r.IntN(devices), payload)
		}
	}
	all := func(payload string) {
		for i := range devices {
			f.publish(i, payload)
		}
	}
	events := []func(){
		func() { all(highPressure) },
		func() { all(normalPressure) },
		func() { f.restart(false) },
		func() { f.restart(true) },
		func() { some(devices/10, heartbeat) },
		func() { some(devices/10, highPressure); f.restart(false) },
		func() { // a brief alarm
			i := r.IntN(devices)
			f.publish(i, highPressure)
			f.publish(i, normalPressure)
		},
		func() { // a tenth flaps, while other devices fail one by one
			first, period := r.IntN(devices*9/10), time.Duration(5+r.IntN(100))*time.Second
			for round := range 6 {
				for i := range devices / 10 {
					f.publish(first+i, []string{highPressure, normalPressure}[round%2])
				}
				some(1, highPressure)
				f.pass(period)
			}
		},
		func() { // enough news to use up any allowance
			for range 20 {
				i := r.IntN(devices)
				f.publish(i, map[bool]string{false: highPressure, true: normalPressure}[f.devices[i].isHigh])
				f.pass(15 * time.Second)
			}
		},
		func() {
			f.setReceiverDown(true)
			some(devices/5, highPressure)
			f.pass(20 * time.Second)
			some(devices/5, normalPressure)
			f.pass(100 * time.Second)
			f.restart(false)
			f.setReceiverDown(false)
		},
	}
	for range need.Size(1, 4) {
		for _, i := range r.Perm(len(events)) {
			events[i]()
			f.pass(time.Duration(1+r.IntN(90)) * time.Second)
			f.checkList()
		}
	}
	all(normalPressure)
	f.pass(20 * time.Second)
	f.stop()
	<-time.After(time.Hour)
	f.restart(false)
	f.pass(3 * time.Minute)
	f.checkList()
	f.checkQuiet()
}

const highPressure, normalPressure, heartbeat = `{"high": true}`, `{"high": false}`, `{"battery": 3}`

// alarmFleet is a broker with one rule, and the model of its devices and of the receiver of its notifications.
type alarmFleet struct {
	t      *testing.T
	disk   bridgetest.Disk
	began  time.Time
	server *mqtttest.Server
	list   *alarms.List
	stop   func()

	mu            sync.Mutex
	devices       []fleetDevice
	receiverDown  bool
	notifications int
}

type fleetDevice struct {
	isHigh       bool
	toldActive   bool      // by the last notification that named it
	due          time.Time // when the receiver must know of its alarm, or zero
	starts, told int       // how many alarms have begun, and how many starts were notified
	recoveries   int       // since the last notified end
}

// restart passes on only the store, as a failover does, or also the memory of the process.
func (f *alarmFleet) restart(inProcess bool) {
	synctest.Wait()
	f.stop()
	f.server = mqtttest.NewServerWith(f.t, f.disk.Options(f.t))
	o := alarms.Options{Log: slog.New(slog.DiscardHandler), Notebook: f.server.Notebook("alarms"), Channels: []alarms.Channel{{Name: "test", Send: f.receive}}}
	rules, err := AddRules(f.server.Server, configOf(f.t, alarmRule("when: payload.high == true", "condition")), nil, o.Log)
	if err != nil {
		f.t.Fatal(err)
	}
	if inProcess {
		o.Before = f.list
	}
	f.list = alarms.New(o, rules.Alarms)
	stopList := f.list.Watch(func([]apitypes.Alarm) {})
	f.stop = sync.OnceFunc(func() { stopList(); f.server.Close() })
	synctest.Wait()
}

func (f *alarmFleet) publish(i int, payload string) {
	f.mu.Lock()
	switch d := &f.devices[i]; {
	case payload == highPressure && !d.isHigh:
		d.isHigh = true
		d.starts++
		if !d.toldActive && d.due.IsZero() {
			d.due = time.Now().Add(notificationDeadline)
		}
	case payload == normalPressure && d.isHigh:
		d.isHigh = false
		d.recoveries++
	}
	f.mu.Unlock()
	if err := f.server.Publish(fmt.Sprint(i), []byte(payload), false, 0); err != nil {
		f.t.Fatal(err)
	}
}

func (f *alarmFleet) setReceiverDown(down bool) {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.receiverDown = down
	for i := range f.devices {
		if d := &f.devices[i]; !d.due.IsZero() {
			d.due = time.Now().Add(2 * notificationDeadline) // the first notification after a failure is a small one
		}
	}
}

func (f *alarmFleet) deviceOf(a *apitypes.Alarm) *fleetDevice {
	var i int
	if _, err := fmt.Sscan(strings.TrimPrefix(a.Subject, "r: "), &i); err != nil || a.Name != "rule_alarm" {
		return nil
	}
	return &f.devices[i]
}

func (f *alarmFleet) receive(_ context.Context, changes []apitypes.Alarm) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.receiverDown {
		return errors.New("down")
	}
	if f.notifications++; f.notifications > 10+int(time.Since(f.began)/time.Minute) {
		f.t.Errorf("%d notifications in %v", f.notifications, time.Since(f.began))
	}
	for i := range changes {
		a := &changes[i]
		switch d := f.deviceOf(a); {
		case f.t.Failed():
		case d == nil:
			f.t.Errorf("no device is named by %+v", a)
		case a.Ended.IsZero():
			d.toldActive, d.due = true, time.Time{}
			if d.told++; d.told > d.starts {
				f.t.Errorf("%s began %d times, but was notified %d times", a.Subject, d.starts, d.told)
			}
		case d.recoveries == 0 || a.EndReason != "resolved":
			f.t.Errorf("%s has not recovered, but ends as %q", a.Subject, a.EndReason)
		default:
			d.toldActive = false
			d.recoveries--
			if d.isHigh && d.due.IsZero() { // the alarm has returned meanwhile
				d.due = time.Now().Add(notificationDeadline)
			}
		}
	}
	return nil
}

// pass lets time pass, and checks the deadlines of notifications every five seconds.
func (f *alarmFleet) pass(period time.Duration) {
	for ; period > 0; period -= 5 * time.Second {
		<-time.After(min(period, 5*time.Second))
		synctest.Wait()
		f.mu.Lock()
		for i, d := range f.devices {
			if isLate := !d.due.IsZero() && time.Now().After(d.due); isLate && !f.receiverDown && !f.t.Failed() {
				f.t.Errorf("at %v, the alarm of device %d has not been notified", time.Since(f.began), i)
			}
		}
		f.mu.Unlock()
		if f.t.Failed() {
			f.t.FailNow()
		}
	}
}

func (f *alarmFleet) checkList() {
	active, want := f.list.Active(), 0
	f.mu.Lock()
	defer f.mu.Unlock()
	listed := map[*fleetDevice]bool{}
	for i := range active {
		listed[f.deviceOf(&active[i])] = true
	}
	for i := range f.devices {
		d := &f.devices[i]
		if d.isHigh != listed[d] {
			f.t.Fatalf("at %v, device %d is in alarm: %t, but listed: %t", time.Since(f.began), i, d.isHigh, listed[d])
		}
		if d.isHigh {
			want++
		}
	}
	if len(active) != want {
		f.t.Fatalf("%d alarms are listed for %d devices", len(active), want)
	}
}

// checkQuiet checks that every end was notified, and that little remains.
func (f *alarmFleet) checkQuiet() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, d := range f.devices {
		if d.toldActive {
			f.t.Fatalf("the recovery of device %d has not been notified", i)
		}
	}
	records := 0
	err := f.server.Notebook("alarms").Range("", "", func(string, []byte) bool { records++; return true })
	if past := len(f.list.Past()); err != nil || records > 10 || past > 200 {
		f.t.Errorf("%d records and %d past alarms remain, error %v", records, past, err)
	}
}
