package bridges

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtttest"
)

// withSources starts a broker with the sources of a configuration, and a subscriber to everything.
func withSources(t *testing.T, cfg *config.Config) (*Sources, *mqtttest.Client) {
	t.Helper()
	srv := mqtttest.NewServer(t)
	c := mqtttest.Dial(t, srv, mqtttest.Connect("sub"))
	c.Subscribe("#", 2)
	sources, err := AddSources(srv.Server, cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return sources, c
}

func TestKafkaOfSourcesPage(t *testing.T) {
	t.Parallel()
	kafka := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "commands"))
	defer kafka.Close()
	sources, c := withSources(t, configOf(t, strings.Replace(pageConfig(t, "guides/sources.md", "commands", "", nil), "kafka1:9092", kafka.ListenAddrs()[0], 1)))
	for !sources.List()[0].Connected {
		<-time.After(5 * time.Millisecond)
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.DefaultProduceTopic("commands"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := producer.ProduceSync(t.Context(), kgo.KeyStringRecord("pump7", "on")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if pk := c.Message(); pk.Topic != "devices/pump7/command" || string(pk.Payload) != "on" || pk.QoS != 2 {
		t.Errorf("have %s %s at QoS %d", pk.Topic, pk.Payload, pk.QoS)
	}
}

// TestPostsOfSourcesPage posts twice what each service sends by its documentation: "HTTP integration" of
// ChirpStack 4, "Webhooks" of The Things Stack, "Configure webhook notifications" of Grafana, and
// "Validating webhook deliveries" of GitHub.
func TestPostsOfSourcesPage(t *testing.T) {
	t.Parallel()
	cfg := configOf(t, pageConfig(t, "guides/sources.md", "grafana", "", map[string]string{
		"chirpstack-login": "Authorization: Bearer secret", "things-password": "secret", "grafana-secret": "secret", "github-secret": "secret",
	}))
	sources, c := withSources(t, cfg)
	post := func(path, body, headers string) int {
		mac := hmac.New(sha256.New, []byte("secret"))
		mac.Write([]byte(body))
		r, w := httptest.NewRequest("POST", path, strings.NewReader(body)), httptest.NewRecorder()
		for line := range strings.Lines(strings.ReplaceAll(headers, "HMAC", fmt.Sprintf("%x", mac.Sum(nil)))) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
			r.Header.Set(name, value)
		}
		sources.ServeHTTP(w, r)
		return w.Code
	}
	const uplink = `{"deduplicationId":"7","deviceInfo":{"devEui":"0a0b"},"object":{"temp":21}}`
	for _, tt := range []struct {
		path, body, headers, want string
		messages                  int
	}{
		{"/chirpstack?event=up", uplink, "Authorization: Bearer secret", "lorawan/0a0b/up " + uplink, 1},
		{"/chirpstack?event=status", uplink, "Authorization: Bearer secret", "lorawan/0a0b/status " + uplink, 1},
		{
			"/things/uplink", `{"end_device_ids":{"device_id":"well"},"received_at":"2026-01-31T12:00:00.1Z","uplink_message":{"f_port":1,"frm_payload":"Aw==","decoded_payload":{"level":3}}}`,
			"Authorization: Basic dGhpbmdzOnNlY3JldA==", `lorawan/well/up {"decoded": {"level":3}, "port": 1, "raw": "Aw=="}`, 1,
		},
		{
			"/things/uplink", `{"end_device_ids":{"device_id":"well"},"received_at":"2026-01-31T12:01:00.1Z","uplink_message":{"f_port":2,"frm_payload":"AQI="}}`,
			"Authorization: Basic dGhpbmdzOnNlY3JldA==", `lorawan/well/up {"decoded": null, "port": 2, "raw": "AQI="}`, 1,
		},
		{
			"/grafana", `{"status":"firing","title":"Hot","commonLabels":{"alertname":"Boiler"}}`,
			"X-Grafana-Alerting-Signature: HMAC", `alerts/Boiler {"status": "firing", "title": "Hot"}`, 2,
		},
		{
			"/github", `{"repository":{"name":"firmware"}}`,
			"X-Hub-Signature-256: sha256=HMAC\nX-GitHub-Event: release\nX-GitHub-Delivery: 1", `github/firmware/release {"repository":{"name":"firmware"}}`, 1,
		},
	} {
		for i := range 2 {
			if with, without := post(tt.path, tt.body, tt.headers), post(tt.path, tt.body, ""); with != 200 || without != 401 {
				t.Fatalf("%s: have %d, and %d without the login", tt.path, with, without)
			}
			if i < tt.messages {
				if pk := c.Message(); pk.Topic+" "+string(pk.Payload) != tt.want {
					t.Errorf("have %s %s, want %s", pk.Topic, pk.Payload, tt.want)
				}
			}
		}
		c.Ping()
	}

	// A reload reads the secret anew, and what has come is still known.
	if err := os.WriteFile(cfg.Sources[0].Files()[0], []byte("Authorization: Bearer new"), 0o600); err != nil {
		t.Fatal(err)
	}
	if apply, err := sources.Prepare(cfg); err != nil || apply() != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(post("/chirpstack?event=up", uplink, "Authorization: Bearer secret"), post("/chirpstack?event=up", uplink, "Authorization: Bearer new"), post("/other", "", ""))
	if c.Ping(); got != "401 200 404" {
		t.Errorf("have %s", got)
	}
}
