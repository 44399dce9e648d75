package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/program"
)

// lastOfFormat1 is the commit of 0.2.0, which reads no other format.
const lastOfFormat1 = "7a7749b"

// TestFormatRisesAtFirstUse has the code at hand write stores, with a history in its configuration. With
// LINNET_LONG=1 the program of 0.2.0 is built from the repository: it serves from the store in which nothing was
// kept or delayed, and refuses the others.
func TestFormatRisesAtFirstUse(t *testing.T) {
	t.Parallel()
	self, earlier := program.Linnet(t), ""
	if os.Getenv("LINNET_LONG") == "1" {
		earlier = program.Commit(t, lastOfFormat1)
	}
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(config, []byte("history: [{name: kept, filters: [kept]}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ name, topic, format string }{
		{"neither", "other", "1"},
		{"history", "kept", "2"},
		{"delayed", "$delayed/3600/other", "2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := serve(t, "pebble", self, dir, "--config", config)
			s.connect(durable("device", true), false).Publish(test.topic, "state", 1, true)
			s.kill()
			out, err := exec.CommandContext(t.Context(), self, "store", "stats", "--data", dir).CombinedOutput()
			if err != nil || !strings.Contains(string(out), "format "+test.format) {
				t.Errorf("linnet store stats: %v, want format %s\n%s", err, test.format, out)
			}
			switch {
			case earlier == "":
			case test.format == "1":
				mustServe(t, earlier, dir, test.topic)
			default:
				mustRefuse(t, earlier, dir)
				mustBeSound(t, self, dir)
			}
		})
	}
}

// mustServe wants the session and the retained message from a program.
func mustServe(t *testing.T, program, dir, topic string) {
	t.Helper()
	s := serve(t, "pebble", program, dir)
	defer s.kill()
	c := s.connect(durable("device", false), true)
	c.Subscribe(topic, 1)
	if m := c.Message(); string(m.Payload) != "state" {
		t.Errorf("the retained message is %q", m.Payload)
	}
}

func mustRefuse(t *testing.T, program, dir string) {
	t.Helper()
	p := &crash.Process{Program: program, Env: []string{"LINNET_ADMIN_ADDRESS=off"}, Dir: dir}
	_, err := p.Start(t.Context())
	if err == nil || !strings.Contains(err.Error(), "its format is version 2") {
		t.Errorf("the start: %v, want a refusal that names the format", err)
	}
	if err := p.Kill(); err != nil {
		t.Error(err)
	}
}
