package library

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// buildCustomExample builds the manual's program in a module of its own.
func buildCustomExample(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	check(t, err)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		check(t, err)
		return string(text)
	}
	_, section, _ := strings.Cut(read("docs/reference/embedding.md"), "\n## Custom builds")
	_, code, _ := strings.Cut(section, "```go")
	code, commands, _ := strings.Cut(code, "```")
	if !strings.Contains(commands, "go mod edit -replace "+program.Module+"=") {
		t.Error("the page lacks the replace directive that this build uses")
	}
	module := strings.Replace(read("go.mod"), program.Module, "example.test/broker", 1) + fmt.Sprintf("require %s v0.0.0\nreplace %[1]s => %q\n", program.Module, root)
	dir := t.TempDir()
	for name, text := range map[string]string{"main.go": code, "go.mod": module, "go.sum": read("go.sum")} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	path := program.Path(dir, "linnet")
	_, err = program.Go("build", "-C", dir, "-mod=mod", "-buildvcs=false", "-ldflags=-w", "-o", path)
	check(t, err)
	return path
}

func TestCustomBuild(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	path := buildCustomExample(t)
	in := startProgram(t, path, 1)
	expectOutput := func(args, want string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), path, strings.Fields(args)...)
		cmd.Dir = in.dir
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Errorf("%s: want %q, got %v\n%s", args, want, err, out)
		}
	}
	expectOutput("version", "(custom build: acme 1.0)")
	useHooks := func() {
		c := in.sendConnect(t, "u0")
		defer c.Close()
		expectAccepted(t, c)
		c.Subscribe("#", 0)
		for topic, want := range map[string]packets.Code{"telemetry/a": packets.ErrPayloadFormatInvalid, "firmware/a": packets.ErrNotAuthorized} {
			c.Send(&packets.Publish{Topic: topic, Payload: []byte("{"), QoS: 1, PacketID: 1})
			if got := mqtttest.Expect[*packets.Puback](c).Code; got != want {
				t.Errorf("%s: got %v, want %v", topic, got, want)
			}
		}
		c.Send(&packets.Publish{Topic: "telemetry/a", Payload: []byte("{}"), Properties: packets.Properties{User: []packets.UserProperty{{Key: "sender", Value: "forged"}}}})
		if got := c.Message().Properties.User; !slices.Equal(got, []packets.UserProperty{{Key: "sender", Value: "u0"}}) {
			t.Errorf("User Properties: %v", got)
		}
		check(t, in.Await(t.Context(), func() error { return exec.CommandContext(t.Context(), path, "stats", "--data", in.dir+"/data").Run() }))
		expectOutput("why --client u0 --publisher u0 --topic firmware/b --data data", "refused by hook acme-policy")
		expectOutput("why --client u0 --publisher u0 --topic telemetry/a --data data", "=>  perhaps")
	}
	useHooks()
	expectOutput("config set limits.message_rate.per_second=1000 --data data", "message_rate") // replaces the built-in access hooks
	useHooks()
}
