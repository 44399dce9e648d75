package clients

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// TestExamplesInTheManual runs the programs in docs/guides/clients.md against a broker.
func TestExamplesInTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/guides/clients.md")
	if err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		language string
		dir      string   // where the client library is found
		command  []string // FILE is the program, which is also the standard input
	}{
		{"python", ".", []string{"/usr/bin/python3", "-"}},
		{"js", "npmtest", []string{"node", "--input-type=module"}},
		{"go", ".", []string{"go", "run", "FILE"}},
	}
	for _, tt := range tests {
		t.Run(tt.language, func(t *testing.T) {
			t.Parallel()
			need.Program(t, tt.command[0])
			_, code, found := strings.Cut(string(page), "```"+tt.language+"\n")
			if !found {
				t.Fatal("the page has no such example")
			}
			code, _, _ = strings.Cut(code, "```")
			host, port := newBroker(t, nil).hostPort(t, "tcp")
			code = strings.NewReplacer("localhost", host, "1883", port).Replace(code)
			// Debian 12 has Paho 1.6, for which the page says to omit this argument.
			code = strings.Replace(code, "mqtt.CallbackAPIVersion.VERSION2, ", "", 1)
			file := filepath.Join(t.TempDir(), "example."+tt.language)
			if err := os.WriteFile(file, []byte(code), 0o600); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 20*patience) // Go compiles first
			defer cancel()
			cmd := exec.CommandContext(ctx, tt.command[0])
			for _, arg := range tt.command[1:] {
				cmd.Args = append(cmd.Args, strings.ReplaceAll(arg, "FILE", file))
			}
			var stderr strings.Builder
			cmd.Dir, cmd.Stdin, cmd.Stderr = tt.dir, strings.NewReader(code), &stderr
			cmd.Env = append(os.Environ(), "MQTT_PASSWORD=secret")
			out, err := cmd.Output()
			if want := "greenhouse/temperature 21.5\n"; err != nil || string(out) != want {
				t.Errorf("output %q, error %v; want %q\n%s", out, err, want, stderr.String())
			}
		})
	}
}
