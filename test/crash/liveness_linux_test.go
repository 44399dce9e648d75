//go:build acceptance

//acceptance:part liveness

package crash

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

var livenessProgram = flag.String("liveness-program", "", "another build of test/matrix/testdata/custom for TestLiveness")

// livenessRow is something that the broker waits for.
type livenessRow struct {
	name          string
	slow, stopped string // patterns for the alarm; "" if the broker cannot run at all

	on     nodeRole
	config string        // HOME is the node's directory, and URL the outside service
	custom bool          // it needs the build with a hook
	files  string        // the path under HOME whose syncs are delayed
	calls  []uint32      // other system calls that are delayed there
	delay  time.Duration // of each slow operation; the default is two seconds

	load     func(*liveSite)       // starts more load than the sensor's
	works    func(*liveSite) error // uses the part after the fault
	recovery time.Duration         // the stated time until then; the default is 30 seconds
}

// nodeRole selects the node that has the fault.
type nodeRole int

const (
	standalone nodeRole = iota
	onLeader
	onFollower
	onEdge
)

const logToFile = "log: {output: both, file: HOME/linnet.log}"

// livenessRows begins with the longest.
var livenessRows = []livenessRow{
	{
		name: "bridge target", slow: "bridge cloud", stopped: "bridge cloud", delay: 5 * time.Second, works: deliversReadings, recovery: time.Minute,
		config: "bridges: [{name: cloud, filters: [load/sensor], http: {url: 'URL', batch_size: 1}}]",
	},
	{
		name: "webhook endpoint", slow: "webhook .*behind", stopped: "webhook .*not accepting", delay: 3 * time.Second, works: deliversReadings, recovery: time.Minute,
		config: "webhooks: [{url: 'URL', events: [published], filters: [load/sensor], batch_size: 1}]",
	},
	{name: "disk", slow: "store_slow", stopped: "store_down", files: "data", load: floodStore},
	{name: "disk with the logs", slow: "store_slow", stopped: "store_down", config: logToFile, files: ".", calls: []uint32{unix.SYS_WRITE}, delay: time.Second},
	{name: "log", slow: "log_slow log", stopped: "log_slow log", config: logToFile, files: "linnet.log", calls: []uint32{unix.SYS_WRITE}, load: logInOften, works: logsALogin},
	{name: "audit log", slow: "log_slow audit", stopped: "log_slow audit", files: "data/audit.log", calls: []uint32{unix.SYS_WRITE}, load: changeOften, works: auditsAllChanges},
	{name: "CPU", slow: "cpu_shortage", delay: 300 * time.Millisecond, load: withholdCPU},
	{name: "hook", slow: "hook_slow .*lookup", stopped: "hook_slow .*lookup", custom: true},
	{
		name: "authentication backend", slow: "access_source", stopped: "access_source", works: logInNewUser,
		config: "access: {anonymous: loopback, http: {url: 'URL', format: go-auth, answer: status}}",
		load:   func(s *liveSite) { s.repeat(500*time.Millisecond, func() { logInNewUser(s) }) },
	},
	{
		name: "subscriber", slow: "(slow_subscriber|silent_client) archive", stopped: "(slow_subscriber|silent_client) archive", load: subscribeSlowly, works: deliversReadings,
		config: "alarms: {subscriber_lag: 10s}",
	},
	{
		name: "notification receiver", slow: "webhook alarms.webhook", stopped: "webhook alarms.webhook", delay: 20 * time.Second, works: notifies, recovery: 11 * time.Minute,
		config: "alarms: {webhook: {url: 'URL'}}", load: causeAnAlarm,
	},
	{
		name: "backup destination", slow: "backup .*director", stopped: "backup .*director", files: "backups", calls: []uint32{unix.SYS_GETDENTS64}, works: backsUp,
		config: "backups: {directory: HOME/backups, interval: 10s, maximum_age: 1d, keep: 1}",
	},
	{name: "leader's disk", slow: "cluster .*disk", stopped: "cluster .*disk", on: onLeader, files: "data", delay: 700 * time.Millisecond, load: floodCluster},
	{name: "follower's disk", slow: "cluster .*disk", stopped: "cluster .*disk", on: onFollower, files: "data", load: floodCluster},
	{name: "edge link", slow: "cluster edge node", stopped: "cluster edge node", on: onEdge, delay: 500 * time.Millisecond},
}

// TestLiveness checks the promise of docs/concepts/isolation.md. Each row holds one fault under load, checks isolation,
// bounds and truth, ends the fault, and checks the recovery.
//
// Normally it counts work: the fault lasts until the bystanders have completed their rounds and the alarm has appeared,
// however long that takes. With LINNET_LONG=1, it lasts at least two minutes, and the stated times are checked too.
func TestLiveness(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	// The rows mostly wait, so they have their own limits instead of -parallel. Those of a long run leave two cores
	// idle enough to measure times.
	var all sync.WaitGroup
	for clustered, limit := range map[bool]int{false: need.Size(11, 4), true: need.Size(2, 1)} {
		rows := make(chan func(), 2*len(livenessRows))
		for _, row := range livenessRows {
			if (row.on != standalone) == clustered {
				rows <- func() { row.run(t, "slow", cmp.Or(row.delay, 2*time.Second), row.slow) }
				rows <- func() { row.run(t, "stopped", time.Hour, row.stopped) }
			}
		}
		close(rows)
		for range limit {
			all.Go(func() {
				for run := range rows {
					run()
				}
			})
		}
	}
	all.Wait()
}

func (r *livenessRow) run(t *testing.T, fault string, delay time.Duration, alarm string) {
	t.Run(r.name+"/"+fault, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		defer end()
		s := &liveSite{livenessRow: r, t: t, valve: valve{delay: delay, ended: ctx.Done(), end: end}}
		s.start(r.program(t))
		s.checkPromise(alarm)
	})
}

func (r *livenessRow) program(t *testing.T) string {
	switch {
	case *livenessProgram != "":
		return *livenessProgram
	case r.custom:
		return program.Custom(t)
	}
	return program.Linnet(t)
}

const (
	roundPause    = 4 * time.Second
	pausedFlood   = 20       // the most writes in a round of floods that the broker has slowed down
	memoryLimitMB = 200      // for each process
	pendingLimit  = 17 << 20 // half of the budget of 32 MiB, and a message for each publisher
)

func (s *liveSite) checkPromise(alarm string) {
	s.must(s.eventually(s.reconnectAndServe))
	s.startSensor()
	if s.load != nil {
		s.load(s)
	}
	s.must(s.eventually(s.storesAMessage))
	s.must(s.awaitNoAlarm(s.slow))
	<-time.After(time.Second) // usually enough for the load to connect

	s.valve.began.Store(true)
	during := s.hold(alarm)
	if s.valve.delayed.Load() == 0 {
		s.t.Error("the fault has delayed nothing")
	}
	s.valve.end()
	ended := time.Now()

	s.check("recovery", s.eventually(s.storesAMessage))
	if s.works != nil {
		s.check("recovery", s.works(s))
	}
	s.check("recovery", s.eventually(s.reconnectAndServe))
	recovered := time.Since(ended)
	s.checkTime("recovery", recovered, cmp.Or(s.recovery, 30*time.Second))
	s.check("truth", s.awaitNoAlarm(s.slow+"|"+cmp.Or(s.stopped, s.slow)))
	s.checkTime("truth", time.Since(ended)-recovered, time.Minute)
	if s.on == standalone && s.disconnected.Load() {
		s.t.Error("bounds: a publisher was disconnected")
	}
	s.t.Logf("result: %s; recovered after %.0f s, cleared after %.0f s", during, recovered.Seconds(), time.Since(ended).Seconds())
}

// hold checks the promise while the fault lasts, and describes what it has measured.
func (s *liveSite) hold(alarm string) string {
	rounds, began := need.Size(6, 30), time.Now()
	if alarm == "" {
		<-time.After(time.Duration(rounds) * roundPause)
		return "paused"
	}
	var latencies []time.Duration
	var raised time.Duration
	var unserved, unreported error
	memory, pending, flooding := 0, 0, false
	for len(latencies) < rounds || flooding || (raised == 0 && time.Since(began) < hangTimeout) {
		flooded := s.flooded.Load()
		<-time.After(roundPause)
		flooding = s.flooded.Load()-flooded > pausedFlood
		asked := time.Now()
		if unserved == nil {
			unserved = s.serveDuringFault()
		}
		latencies, memory = append(latencies, time.Since(asked)), max(memory, s.memory())
		pending = max(pending, s.pendingBytes())
		unreported = s.expectAlarm(alarm, true)
		if raised == 0 && unreported == nil {
			raised = time.Since(began)
		}
	}
	if raised > 0 && unreported != nil && !s.isSporadic() { // it must last
		unreported = s.eventually(func() error { return s.expectAlarm(alarm, true) })
	} else if raised > 0 {
		unreported = nil
	}
	slices.Sort(latencies)
	usual := latencies[(len(latencies)-1)*9/10]
	s.check("isolation", unserved)
	s.checkTime("isolation", usual, 1500*time.Millisecond)
	s.check("truth", unreported)
	s.checkTime("truth", raised, 2*time.Minute)
	if pending > pendingLimit {
		s.t.Errorf("bounds: %d bytes wait for the store", pending)
	}
	if memory > memoryLimitMB {
		s.t.Errorf("bounds: %d MB of memory", memory)
	}
	return fmt.Sprintf("bystanders %.2f s, %d MB, alarm after %.0f s", usual.Seconds(), memory, raised.Seconds())
}

// isSporadic reports whether the part is used too rarely for the broker to know that it is still slow.
func (s *liveSite) isSporadic() bool {
	return s.name == "notification receiver" && s.valve.delay == s.delay
}

func (s *liveSite) serveDuringFault() error {
	err := s.serveBystanders()
	// A stalled leader is replaced, which closes clean sessions. On an overloaded machine, so is any other.
	mayElect := s.on == onLeader || need.Size(s.on != standalone, false)
	if err != nil && mayElect {
		err = s.eventually(s.reconnectAndServe)
	}
	if err == nil && (s.on == onFollower || s.on == onEdge) { // the others still have a quorum
		err = s.eventually(func() error { return s.visit(s.entry, &packets.Connect{ClientID: "door"}, "door") })
	}
	return err
}

func (s *liveSite) reconnectAndServe() error {
	if err := s.connectBystanders(); err != nil {
		return err
	}
	return s.serveBystanders()
}

func (s *liveSite) storesAMessage() error {
	return s.visit(s.faulty.Load(), &packets.Connect{ClientID: "door"}, "load/door")
}

// awaitNoAlarm waits twice as long if the broker is short of CPU time, which can make any part slow.
func (s *liveSite) awaitNoAlarm(pattern string) error {
	isClear := func() error { return s.expectAlarm(pattern, false) }
	err := s.eventually(isClear)
	if err != nil && s.expectAlarm("cpu_shortage", true) == nil {
		return s.eventually(isClear)
	}
	return err
}

func (s *liveSite) expectAlarm(pattern string, want bool) error {
	if !want && strings.Contains(pattern, "cpu_shortage") && need.Size(true, false) { // on an overloaded machine, it is true
		return nil
	}
	active, err := s.alarms()
	if err == nil && regexp.MustCompile("(?m)^("+pattern+")").MatchString(active) != want {
		err = fmt.Errorf("active alarms %q; want a match for %q: %t", active, pattern, want)
	}
	return err
}

func (s *liveSite) check(promise string, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Errorf("%s: %v", promise, err)
	}
}

// checkTime applies only to "make acceptance", which has the machine to itself.
func (s *liveSite) checkTime(promise string, took, limit time.Duration) {
	s.t.Helper()
	if need.Size(false, true) && took > limit {
		s.t.Errorf("%s: took %v, want at most %v", promise, took, limit)
	}
}

// floodStore offers 400,000 small retained values, and the snapshots of floodCluster.
func floodStore(s *liveSite) {
	var values []byte
	for i := range 500 {
		values = append(values, encodePacket(&packets.Publish{Topic: fmt.Sprint("meter/", i), Payload: make([]byte, 40), Retain: true})...)
	}
	s.flood("gateway", 800, values)
	floodCluster(s)
}

// floodCluster offers 90 MB of retained snapshots, or 600 MB in a long run.
func floodCluster(s *liveSite) {
	s.flood("camera", need.Size(300, 2000), encodePacket(&packets.Publish{Topic: "camera", Payload: make([]byte, 300_000), Retain: true}))
}

func logInOften(s *liveSite) {
	s.repeat(time.Second, func() { s.visit(s.entry, &packets.Connect{ClientID: "tablet"}, "") })
}

func logsALogin(s *liveSite) error {
	return s.eventually(func() error {
		err := s.visit(s.entry, &packets.Connect{ClientID: "afterward"}, "")
		if text, _ := os.ReadFile(filepath.Join(s.entry.Dir, "..", "linnet.log")); !bytes.Contains(text, []byte("afterward")) {
			return errors.New("a new login is not in the log")
		}
		return err
	})
}

func changeOften(s *liveSite) {
	s.repeat(500*time.Millisecond, func() {
		s.changes.Add(1)
		s.request(http.MethodDelete, "/api/v1/sessions/audited", "")
	})
}

func auditsAllChanges(s *liveSite) error {
	return s.eventually(func() error {
		want := int(s.changes.Load())
		text, err := os.ReadFile(filepath.Join(s.entry.Dir, "audit.log"))
		if got := bytes.Count(text, []byte("sessions/audited")); got < want {
			return fmt.Errorf("the audit log has %d of %d requests", got, want)
		}
		return err
	})
}

// withholdCPU suspends the broker for most of the time, as a container's CPU limit does.
func withholdCPU(s *liveSite) {
	s.repeat(60*time.Millisecond, func() {
		if s.valve.isActive() {
			s.entry.last.Process.Signal(unix.SIGSTOP)
			s.valve.pass()
			s.entry.last.Process.Signal(unix.SIGCONT)
		}
	})
}

func logInNewUser(s *liveSite) error {
	return s.eventually(func() error {
		name := fmt.Sprint("user", rand.Uint32())
		return s.visit(s.entry, &packets.Connect{ClientID: name, Username: name, UsernameFlag: true, Password: []byte("secret"), PasswordFlag: true}, "")
	})
}

func subscribeSlowly(s *liveSite) {
	s.repeat(time.Millisecond, func() {
		l, err := s.connect(s.entry, &packets.Connect{ClientID: "archive"}, "load/#")
		if err != nil {
			retry.Wait(s.t.Context().Done(), time.Second)
			return
		}
		for pk := range l.in {
			s.valve.pass()
			if m, ok := pk.(*packets.Publish); ok && m.QoS == 1 {
				s.recordArrival(m.Payload)
				l.send(&packets.Puback{PacketID: m.PacketID})
			}
		}
	})
	s.flood("camera", 1000, encodePacket(&packets.Publish{Topic: "load/camera", Payload: make([]byte, 200_000), QoS: 1, PacketID: 1}))
}

func deliversReadings(s *liveSite) error {
	want := s.sent.Load() + 1
	return s.eventually(func() error {
		if got := s.arrived.Load(); got < want {
			return fmt.Errorf("reading %d has arrived, want %d", got, want)
		}
		return nil
	})
}

// causeAnAlarm makes clients with one ID disconnect each other, so that there is a notification to send.
func causeAnAlarm(s *liveSite) {
	s.repeat(time.Second, func() {
		if s.valve.isActive() {
			s.connect(s.entry, &packets.Connect{ClientID: "twin"}, "")
		}
	})
}

func notifies(s *liveSite) error {
	for began := time.Now(); s.requests.Load() == 0; <-time.After(time.Second) {
		if time.Since(began) > s.recovery {
			return errors.New("no notification has arrived")
		}
	}
	return nil
}

func backsUp(s *liveSite) error {
	now := "scheduled-" + time.Now().UTC().Format("20060102T150405Z")
	return s.eventually(func() error {
		all, _ := filepath.Glob(filepath.Join(s.entry.Dir, "..", "backups", "scheduled-*Z-????????.tar"))
		if len(all) == 0 || filepath.Base(slices.Max(all)) < now {
			return fmt.Errorf("no new backup among %q", all)
		}
		return nil
	})
}
