package refusing

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/file"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
	"github.com/linnetmq/linnet/hooks/bridge/sql"
	"github.com/linnetmq/linnet/hooks/bridge/webhook"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
)

// system is the other side of a bridge. RabbitMQ and RocketMQ are tried beside their own tests.
type system struct {
	settings string // of the bridge
	target   bridge.Target
	other    bridgetest.Other
	spoil    []func(*packets.Publish)
	has      func(load bridgetest.Load) []string // "DEVICE PAYLOAD", in the order of arrival
}

var systems = map[string]func(*testing.T) system{
	"postgresql": func(t *testing.T) system { return database(t, testdb.All()[0], postgreSQL) },
	"mariadb":    func(t *testing.T) system { return database(t, testdb.All()[1], mariaDB) },
	"kafka":      fakeKafka,
	"http":       receiver,
	"file":       directory,
}

// Each system takes 1,000 good messages with three refused ones among them, in order and within a minute.
func TestRefusedMessages(t *testing.T) {
	t.Parallel()
	for name, start := range systems {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, load := start(t), bridgetest.Load{Devices: 4, Messages: 250}
			load.AmongRefused(t, s.target, "", s.spoil[0], s.spoil[len(s.spoil)-1], s.spoil[len(s.spoil)/2])
			if have := s.wantAll(t, load); have != 1000 {
				t.Errorf("%d messages arrived, want each once", have)
			}
		})
	}
}

func (s *system) wantAll(t *testing.T, load bridgetest.Load) (have int) {
	t.Helper()
	arrivals, complete, all := bridgetest.Arrivals{Load: load}, false, s.has(load)
	for _, line := range all {
		device, payload, _ := strings.Cut(line, " ")
		var err error
		complete, err = arrivals.Add(device, []byte(payload))
		must(t, err)
	}
	if !complete {
		t.Errorf("of %d messages %d arrived, and some are missing", load.Devices*load.Messages, len(all))
	}
	return len(all)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func payload(text string) func(*packets.Publish) {
	return func(pk *packets.Publish) { pk.Payload = []byte(text) }
}

func longTopic(pk *packets.Publish) { pk.Topic = strings.Repeat("x", 250) }

// process is a bridgetest.Other of two functions.
type process struct{ start, kill func() }

func (p process) Start() { p.start() }
func (p process) Kill()  { p.kill() }

// lasting is not killed.
var lasting = process{func() {}, func() {}}

// The tables refuse numbers below 1, and fail at 9999 with an error that says nothing of the row.
var (
	postgreSQL = []string{
		"CREATE TABLE numbers (id serial PRIMARY KEY, device text, n int CHECK (n > 0))",
		"CREATE FUNCTION odd() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE 'XX000'; END $$",
		"CREATE TRIGGER odd BEFORE INSERT ON numbers FOR EACH ROW WHEN (NEW.n = 9999) EXECUTE FUNCTION odd()",
	}
	mariaDB = []string{
		"CREATE TABLE numbers (id int AUTO_INCREMENT PRIMARY KEY, device text, n int CHECK (n > 0))",
		"CREATE TRIGGER odd BEFORE INSERT ON numbers FOR EACH ROW IF NEW.n = 9999 THEN SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1105; END IF",
	}
)

func database(t *testing.T, s *testdb.Server, tables []string) system {
	t.Cleanup(s.End)
	s.Use(t)
	must(t, s.Run(tables...))
	const statement = "INSERT INTO numbers (device, n) VALUES (${client_id}, ${payload})"
	target, err := sql.New(sql.Options{URL: s.URL(), Statement: statement})
	must(t, err)
	return system{
		settings: fmt.Sprintf("sql: {url: %q, statement: %q}", s.URL(), statement), target: target,
		other: process{func() { must(t, s.Start()) }, s.Kill}, spoil: []func(*packets.Publish){payload("0"), payload("warm"), payload("9999")},
		has: func(bridgetest.Load) []string {
			rows, err := s.Rows(t.Context(), "SELECT device, n FROM numbers ORDER BY id")
			must(t, err)
			return rows
		},
	}
}

// fakeKafka has a topic for each device. Apache's own is killed by "make acceptance".
func fakeKafka(t *testing.T) system {
	var topics []string
	for i := range Load().Devices {
		topics = append(topics, fmt.Sprint("device", i))
	}
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topics...))
	must(t, err)
	t.Cleanup(c.Close)
	target, err := kafka.New(kafka.Options{Brokers: c.ListenAddrs(), Topic: "${topic}"})
	must(t, err)
	return system{
		settings: fmt.Sprintf("kafka: {brokers: %q, topic: '${topic}'}", c.ListenAddrs()), target: target, other: lasting,
		spoil: []func(*packets.Publish){longTopic, func(pk *packets.Publish) { pk.Topic = "missing" }},
		has: func(load bridgetest.Load) (all []string) {
			client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.ConsumeTopics(topics...))
			must(t, err)
			defer client.Close()
			for ended := map[string]bool{}; len(ended) < load.Devices; {
				fetches := client.PollFetches(t.Context())
				must(t, fetches.Err())
				for _, r := range fetches.Records() {
					if all = append(all, r.Topic+" "+string(r.Value)); string(r.Value) == fmt.Sprint(load.Messages) {
						ended[r.Topic] = true
					}
				}
			}
			return all
		},
	}
}

// receiver answers a payload like "status 500" with that status, and everything with 503 while it is killed.
func receiver(t *testing.T) system {
	var mu sync.Mutex
	var all []string
	killed := false
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var batch struct {
			Events []struct{ Topic, Payload string }
		}
		err := json.NewDecoder(r.Body).Decode(&batch)
		mu.Lock()
		defer mu.Unlock()
		if killed || err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		var taken []string
		for _, e := range batch.Events {
			var status int
			if _, err := fmt.Sscanf(e.Payload, "status %d", &status); err == nil {
				w.WriteHeader(status)
				return
			}
			taken = append(taken, e.Topic+" "+e.Payload)
		}
		all = append(all, taken...)
	}))
	t.Cleanup(s.Close)
	target, err := webhook.New(webhook.Options{URL: s.URL})
	must(t, err)
	set := func(is bool) func() { return func() { mu.Lock(); killed = is; mu.Unlock() } }
	return system{
		settings: fmt.Sprintf("http: {url: %q}", s.URL), target: target, other: process{set(false), set(true)},
		spoil: []func(*packets.Publish){payload("status 400"), payload("status 403"), payload("status 500")},
		has: func(bridgetest.Load) []string {
			mu.Lock()
			defer mu.Unlock()
			return all
		},
	}
}

func directory(t *testing.T) system {
	dir := t.TempDir()
	target, err := file.New(file.Options{Directory: dir, Name: "${topic}"})
	must(t, err)
	return system{
		settings: fmt.Sprintf("file: {directory: %q, name: '${topic}'}", dir), target: target, other: lasting, spoil: []func(*packets.Publish){longTopic},
		has: func(bridgetest.Load) (all []string) {
			entries, err := os.ReadDir(dir)
			must(t, err)
			for _, e := range entries {
				text, err := os.ReadFile(filepath.Join(dir, e.Name()))
				must(t, err)
				for line := range strings.Lines(string(text)) {
					var m struct{ Topic, Payload string }
					if json.Unmarshal([]byte(line), &m) == nil { // else a kill has cut it off
						all = append(all, m.Topic+" "+m.Payload)
					}
				}
			}
			return all
		},
	}
}
