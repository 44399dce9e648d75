package released

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/crash"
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

func checkMemberWithQueue(t *testing.T, program, dir string) {
	t.Helper()
	const queue = "linnet:member:b"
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

func startFormerMember(t *testing.T, program, dir string) formerMember {
	t.Helper()
	p := &crash.Process{Program: program, Dir: dir, Patience: time.Minute, Env: []string{"LINNET_ADMIN_ADDRESS=127.0.0.1:0"}}
	return formerMember{startNodes(t, []*crash.Process{p})}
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
