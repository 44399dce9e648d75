package rocketmq_test

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/program"
)

// TestPage runs linnet with each of the manual's RocketMQ bridges, and publishes.
func TestPage(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/bridge-targets.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## RocketMQ bridge\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := strings.Split(section, "```yaml\n")[1:]
	if len(blocks) != 2 {
		t.Fatalf("the page has %d configurations", len(blocks))
	}
	plain, secure := start(t, false), start(t, true)
	secure.users = map[string]string{"linnet": "secret"}
	plain.topics["mqtt"], secure.topics["climate-house"] = fifo, fifo
	dir := t.TempDir()
	secret, ca := filepath.Join(dir, "secret"), filepath.Join(dir, "ca.pem")
	for name, text := range map[string][]byte{
		secret: []byte("secret\n"), ca: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.cert}),
	} {
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for i, tt := range []struct {
		at   *server
		want string
	}{
		{plain, `mqtt {"temp":21.5,"unit":"C"}|group "probe" tag "" keys []|`},
		{secure, `climate-house {"device":"probe","temp":21.5,"at":"20`},
	} {
		text, _, _ := strings.Cut(blocks[i], "```")
		here := strings.NewReplacer("rocketmq1:8081", tt.at.address, "rocketmq2:8081", tt.at.address, "/etc/linnet/rocketmq-secret", secret, "/etc/linnet/rocketmq-ca.pem", ca)
		publish(t, here.Replace(text), &packets.Publish{Topic: "sensors/house/climate", Payload: []byte(`{"temp":21.5,"unit":"C"}`), QoS: 1})
		stored := tt.at.await(t, func(stored []*message) bool {
			return len(stored) > 0 && stored[len(stored)-1].properties["event"] == ""
		})
		if have := stored[len(stored)-1].String(); !strings.HasPrefix(have, tt.want) {
			t.Errorf("configuration %d: have %s, want %s", i+1, have, tt.want)
		}
	}
}

// publish starts linnet, which ends with the test, and publishes a message.
func publish(t *testing.T, configuration string, pk *packets.Publish) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(file, []byte(configuration), 0o600); err != nil {
		t.Fatal(err)
	}
	broker := &crash.Process{Program: program.Linnet(t), Dir: t.TempDir(), Args: []string{"-c", file, "--admin", "off"}}
	dial, err := broker.Start(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := broker.Kill(); err != nil {
			t.Error(err)
		}
	})
	conn, err := dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.Connect(t.Context(), conn, client.Options{ClientID: "probe"})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Publish(t.Context(), pk); err != nil {
		t.Fatal(err)
	}
}

// TestRule has a rule send to a topic of its own.
func TestRule(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	s.topics["alarms"] = fifo
	publish(t, `
bridges: [{name: there, rocketmq: {endpoints: ["`+s.address+`"], format: json}}]
rules: [{name: hot, filters: [sensors/+], when: payload > 30, to: [{bridge: there, topic: alarms, payload: "${payload} degrees"}]}]
`, &packets.Publish{Topic: "sensors/attic", Payload: []byte("31"), QoS: 1})
	stored := s.await(t, func(stored []*message) bool { return len(stored) > 0 })
	if have, want := stored[0].String(), `alarms 31 degrees|group "probe" `; !strings.HasPrefix(have, want) {
		t.Errorf("have %s, want %s", have, want)
	}
}
