//go:build unix

package rabbitmq_test

import (
	"bufio"
	"encoding/json"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/program"
)

// TestPage runs linnet with each of the manual's RabbitMQ bridges, and publishes.
func TestPage(t *testing.T) {
	t.Parallel()
	s := rabbit(t)
	page, err := os.ReadFile("../../../docs/reference/bridge-targets.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## RabbitMQ bridge\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := strings.Split(section, "```yaml\n")[1:]
	if len(blocks) != 2 {
		t.Fatalf("the page has %d configurations", len(blocks))
	}
	s.queue(t, "page", "sensors.#", nil)
	ch := s.channel(t)
	if err := ch.ExchangeDeclare("climate", "topic", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.QueueBind("page", "room.house", "climate", false, nil); err != nil {
		t.Fatal(err)
	}
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	here := strings.NewReplacer(
		"rabbit1:5672", s.plain, "rabbit2:5672", s.plain, "rabbit1:5671", s.secure, "username: linnet", "username: ann",
		"/etc/linnet/rabbitmq-password", password, "/etc/linnet/rabbitmq-ca.pem", filepath.Join(s.dir, "ca.pem"),
	)
	messages := s.consume(t, "page")
	for i, want := range []string{`sensors.house.climate {"temp":21.5}`, `room.house {"device":"probe","temp":21.5,"at":"20`} {
		text, _, _ := strings.Cut(blocks[i], "```")
		port := serve(t, here.Replace(text))
		pub := linnet(t, "pub", "-p", port, "-i", "probe", "-t", "sensors/house/climate", "-m", `{"temp":21.5}`, "-q", "1")
		if out, err := pub.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		if m := <-messages; !strings.HasPrefix(m.RoutingKey+" "+string(m.Body), want) {
			t.Errorf("configuration %d: have %s %s, want %s", i+1, m.RoutingKey, m.Body, want)
		}
	}
}

// linnet is a command of the program.
func linnet(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program.Linnet(t), args...)
	cmd.Dir = t.TempDir()
	return cmd
}

// serve starts a broker, which ends with the test, and returns its port.
func serve(t *testing.T, configuration string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(file, []byte(configuration), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := linnet(t, "-c", file, "-p", "127.0.0.1:0", "-ws", "off", "--admin", "off")
	log, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := make(chan string, 100) // few come, and nobody reads them after "ready"
	t.Cleanup(func() {
		for range lines { // until it has ended
		}
		_ = cmd.Wait() // it was killed
	})
	go func() {
		defer close(lines)
		for text := bufio.NewScanner(log); text.Scan(); {
			lines <- text.Text()
		}
	}()
	var all []string
	for line := range lines {
		var ready struct {
			Msg  string
			URLs []string
		}
		all = append(all, line)
		if json.Unmarshal([]byte(line), &ready) == nil && ready.Msg == "ready" && len(ready.URLs) > 0 {
			if u, err := url.Parse(ready.URLs[0]); err == nil {
				return u.Port()
			}
		}
	}
	t.Fatalf("linnet has not said ready:\n%s", strings.Join(all, "\n"))
	return ""
}
