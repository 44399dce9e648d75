package browser

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/testport"
)

// patience bounds every wait of these tests.
const patience = 30 * time.Second

// broker is the program as users start it.
type broker struct {
	t      testing.TB
	args   []string
	data   string
	page   string   // URL of the dashboard
	urls   []string // of the listeners
	cmd    *exec.Cmd
	output io.Closer
}

// startBroker starts one with its data in a folder of the test, on free ports.
func startBroker(t testing.TB, args ...string) *broker {
	t.Helper()
	b := &broker{t: t, data: filepath.Join(t.TempDir(), "data")}
	b.args = append([]string{"serve", "--host", "127.0.0.1", "--port", "0", "--wsport", "0", "--admin", testport.Address(t), "--data", b.data, "--log-format", "json"}, args...)
	b.start()
	t.Cleanup(b.stop)
	return b
}

// start runs the program and returns when it is ready.
func (b *broker) start() {
	b.t.Helper()
	b.cmd = exec.Command(program, b.args...)
	out, err := b.cmd.StderrPipe()
	if err == nil {
		err = b.cmd.Start()
	}
	if err != nil {
		b.t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	var seen strings.Builder
	for lines.Scan() {
		seen.WriteString(lines.Text() + "\n")
		var line struct {
			Msg, Admin string
			URLs       []string
		}
		if json.Unmarshal(lines.Bytes(), &line) == nil && line.Msg == "ready" {
			b.page, b.urls = line.Admin+"/", line.URLs
			go func() { _, _ = io.Copy(io.Discard, out) }() //arch:ok ends with the program
			return
		}
	}
	b.t.Fatalf("the broker did not start:\n%s", seen.String())
}

// stop ends the program gently.
func (b *broker) stop() {
	if b.cmd == nil {
		return
	}
	if err := errors.Join(b.cmd.Process.Signal(os.Interrupt), b.cmd.Wait()); err != nil {
		b.t.Errorf("the broker ended with %v", err)
	}
	b.cmd = nil
}

// secret is the admin's password.
func (b *broker) secret() string {
	b.t.Helper()
	text, err := os.ReadFile(filepath.Join(b.data, "admin-secret"))
	if err != nil {
		b.t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// api asks the management API as admin and decodes the answer into v, if it is
// not nil.
func (b *broker) api(method, path, body string, v any) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, b.page+"api/v1/"+path, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	r.SetBasicAuth("admin", b.secret())
	r.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, text)
	}
	if err == nil && v != nil {
		err = json.Unmarshal(text, v)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// greenhouse connects its clients until the test ends.
func (b *broker) greenhouse() *Greenhouse {
	b.t.Helper()
	g, err := Open(b.t.Context(), b.urls[0])
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(g.Close)
	return g
}
