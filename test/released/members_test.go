package released

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// TestStoresOfMembers opens the stores of two members, a and b, as single brokers. Releases 0.3.0 to 0.8.0 wrote them:
//
//  1. At b, the clients reader and roamer subscribed to NAME/old/#. Both members got the retained message "both".
//  2. b was killed. At a, roamer got a second session, and subscribed to roamer/new/#.
//  3. a accepted messages for these three filters, and was killed.
func TestStoresOfMembers(t *testing.T) {
	t.Parallel()
	self := program.Linnet(t)
	for _, version := range []string{"0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			program.SkipSlowRecording(t, version, "members")
			dir := t.TempDir()
			unpack(t, filepath.Join("testdata", version, format2Dir, "members.tar.gz"), dir)
			checkMemberWithQueue(t, self, filepath.Join(dir, "a"))
			checkMemberWithoutQueue(t, self, filepath.Join(dir, "b"))
		})
	}
}

// queue is the session in which member a has the messages for b.
const queue = "linnet:member:b"

// TestMemberQueueOnEveryRoute takes the store of member a along each way that leads to its conversion. The export must
// stay the same. With LINNET_LONG=1, it must also be that of the previous release, which takes part in the rollbacks.
func TestMemberQueueOnEveryRoute(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	self := program.Linnet(t)
	previous := self
	if os.Getenv("LINNET_LONG") == "1" { // building another release takes minutes
		previous = program.Release(t, program.PreviousRelease)
	}
	unpacked := func(t *testing.T) string {
		dir := t.TempDir()
		unpack(t, filepath.Join("testdata", "0.8.0", format2Dir, "members.tar.gz"), dir)
		return filepath.Join(dir, "a")
	}
	original := startFormerMember(t, previous, unpacked(t)).exportAndKill()
	if !strings.Contains(original, "reader/old/2") {
		t.Fatalf("the previous release exports %q", original)
	}
	expect := func(t *testing.T, m formerMember) {
		t.Helper()
		if got := m.exportAndKill(); got != original {
			t.Errorf("%s exports\n%s\nwant\n%s", m.process.Program, got, original)
		}
	}
	routes := map[string]func(t *testing.T, dir string){
		"upgrade and rollback": func(t *testing.T, dir string) {
			for _, binary := range []string{previous, self, previous, self} {
				expect(t, startFormerMember(t, binary, dir))
				mustBeSound(t, binary, dir)
			}
		},
		"restored later": func(t *testing.T, dir string) {
			outside := t.TempDir()
			runCommand(t, self, outside, "store", "backup", "before", "--data", dir)
			runCommand(t, self, outside, "backup", "--no-config", "--output", "before.tar", "--data", dir)
			for _, backup := range []string{"before", "before.tar"} {
				m := startFormerMember(t, self, dir)
				m.linnet("sessions", "delete", queue)
				m.kill()
				runCommand(t, self, outside, "store", "restore", backup, "--replace", "--data", dir)
				expect(t, startFormerMember(t, self, dir))
			}
		},
		"offline commands": func(t *testing.T, dir string) {
			for range 2 { // before and after the conversion
				for _, command := range []string{"check", "stats", "dump", "compact"} {
					runCommand(t, self, dir, "store", command, "--data", dir)
				}
				salvaged := filepath.Join(t.TempDir(), "salvaged")
				runCommand(t, self, dir, "store", "salvage", salvaged, "--data", dir)
				expect(t, startFormerMember(t, self, salvaged))
				expect(t, startFormerMember(t, self, dir))
			}
		},
		"redis": func(t *testing.T, dir string) {
			redis, urlFile := &server{t: t, process: new(crash.Process)}, filepath.Join(t.TempDir(), "url")
			writeFile(t, urlFile, redis.startRedis(t.TempDir()))
			defer redis.kill()
			runCommand(t, self, dir, "store", "convert", "--engine", "redis", "--redis-url-file", urlFile, "--data", dir)
			expect(t, startFormerMember(t, self, dir, "LINNET_STORE_ENGINE=redis", "LINNET_STORE_REDIS_URL_FILE="+urlFile, "LINNET_STORE_DURABILITY=none"))
		},
		"cluster": func(t *testing.T, dir string) {
			peers, dirs := clusterPeers(t, t.TempDir()), []string{dir, t.TempDir(), t.TempDir()}
			for _, binary := range []string{self, previous} {
				var nodes []*crash.Process
				for i, peer := range peers {
					nodes = append(nodes, formerMemberProcess(binary, dirs[i]))
					nodes[i].Args = []string{"--allow-anonymous", "--cluster", peer, "--cluster-peers", strings.Join(peers, ",")}
				}
				expect(t, formerMember{startNodes(t, nodes)})
			}
		},
	}
	for _, engine := range []string{"bolt", "badger"} {
		routes[engine] = func(t *testing.T, dir string) {
			runCommand(t, self, dir, "store", "convert", "--engine", engine, "--data", dir)
			expect(t, startFormerMember(t, self, dir, "LINNET_STORE_ENGINE="+engine))
			mustBeSound(t, self, dir)
		}
	}
	for name, route := range routes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			route(t, unpacked(t))
		})
	}
}

func checkMemberWithQueue(t *testing.T, program, dir string) {
	t.Helper()
	m := startFormerMember(t, program, dir)
	defer func() { m.kill() }()
	first := m.linnet("sessions", "queue", queue, "--json", "--limit", "0")
	m.kill()
	m = startFormerMember(t, program, dir)
	export := m.linnet("sessions", "queue", queue, "--json", "--limit", "0")
	if export != first {
		t.Errorf("a restart has changed the queue from\n%s\nto\n%s", first, export)
	}
	var got []string
	for line := range strings.Lines(export) {
		var msg apitypes.MessageView
		if err := json.Unmarshal([]byte(line), &msg); err != nil || msg.Payload == nil {
			t.Fatalf("the export has the line %q: %v", line, err)
		}
		if msg.Topic != "roamer/new/1" && msg.Topic != "retained" { // whether these were queued depended on timing
			got = append(got, msg.Topic+" "+*msg.Payload)
		}
	}
	if all := []string{"reader/old/1 one", "reader/old/2 two", "roamer/old/1 old"}; !slices.Equal(got, all) {
		t.Errorf("the export has %q, want %q", got, all)
	}
	if list := m.linnet("sessions"); !strings.Contains(list, queue) {
		t.Errorf("the queue is not listed:\n%s", list)
	}
	want(t, m.connect(durable("roamer", false), true), []packets.Publish{{Topic: "roamer/new/1", Payload: []byte("new"), QoS: 2}})
	m.checkRetained()

	m.linnet("sessions", "delete", "--offline", "--yes") // this spares the queue
	m.awaitAlarm("linnet sessions queue "+queue+" --json --limit 0", true)
	m.linnet("sessions", "delete", queue)
	m.awaitAlarm(queue, false)
	m.kill()
	m = startFormerMember(t, program, dir)
	m.checkNoMemberQueue()
}

func checkMemberWithoutQueue(t *testing.T, program, dir string) {
	t.Helper()
	m := startFormerMember(t, program, dir)
	defer m.kill()
	m.checkNoMemberQueue()
	m.checkRetained()
	publisher := m.connect(durable("publisher", true), false)
	for _, id := range []string{"reader", "roamer"} {
		publisher.Publish(id+"/old/3", "later", 1, false)
		want(t, m.connect(durable(id, false), true), []packets.Publish{message(id+"/old/3", "later")})
	}
}

// formerMember is a single broker on the store of a member.
type formerMember struct{ *server }

func startFormerMember(t *testing.T, program, dir string, env ...string) formerMember {
	t.Helper()
	return formerMember{startNodes(t, []*crash.Process{formerMemberProcess(program, dir, env...)})}
}

func formerMemberProcess(program, dir string, env ...string) *crash.Process {
	return &crash.Process{Program: program, Dir: dir, Patience: 2 * time.Minute, Env: append(env, "LINNET_ADMIN_ADDRESS=127.0.0.1:0")}
}

func (m formerMember) exportAndKill() string {
	m.t.Helper()
	defer m.kill()
	return m.linnet("sessions", "queue", queue, "--json", "--limit", "0")
}

// linnet runs a command against the broker, and returns its standard output.
func (m formerMember) linnet(args ...string) string {
	m.t.Helper()
	cmd := exec.CommandContext(m.t.Context(), m.process.Program, append(args, "--data", m.process.Dir)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		m.t.Fatalf("linnet %q: %v\n%s", args, err, &stderr)
	}
	return string(out)
}

// awaitAlarm waits until the active alarms contain a text, or until they do not.
func (m formerMember) awaitAlarm(text string, active bool) {
	m.t.Helper()
	deadline := time.After(time.Minute)
	for {
		alarms := m.linnet("alarms", "--json")
		if strings.Contains(alarms, text) == active {
			return
		}
		select {
		case <-deadline:
			m.t.Fatalf("whether the alarms contain %q is not %t:\n%s", text, active, alarms)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (m formerMember) checkRetained() {
	m.t.Helper()
	c := m.connect(durable("visitor", true), false)
	c.Subscribe("retained", 1)
	want(m.t, c, []packets.Publish{message("retained", "both")})
}

func (m formerMember) checkNoMemberQueue() {
	m.t.Helper()
	if list := m.linnet("sessions"); strings.Contains(list, "linnet:member:") {
		m.t.Errorf("a member queue is left:\n%s", list)
	}
}
