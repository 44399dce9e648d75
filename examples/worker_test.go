package examples

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/testdb"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheGuideShowsTheWorker(t *testing.T) {
	page, err := os.ReadFile("../docs/guides/consumer-workers.md")
	must(t, err)
	for _, name := range []string{"worker/schema.sql", "worker/worker.py"} {
		text, err := os.ReadFile(name)
		must(t, err)
		if !strings.Contains(string(page), string(text)) {
			t.Errorf("the guide differs from %s", name)
		}
	}
}

// testWorkers runs the guide's workers. Each is killed in the middle of a batch, and then loses its database in another.
func testWorkers(t *testing.T, goWorker string) {
	db := testdb.All()[0]
	t.Cleanup(db.End)
	db.Use(t)
	t.Run("Go", func(t *testing.T) { testWorker(t, db, goWorker) })
	t.Run("Python", func(t *testing.T) {
		for _, python := range []string{"python3", "/usr/bin/python3"} {
			if exec.Command(python, "-c", "import paho.mqtt, psycopg").Run() == nil {
				testWorker(t, db, python, "-B", "worker/worker.py")
				return
			}
		}
		t.Skip("install python3-paho-mqtt and python3-psycopg")
	})
}

func testWorker(t *testing.T, db *testdb.Server, command ...string) {
	schema, err := os.ReadFile("worker/schema.sql")
	must(t, err)
	must(t, db.Run("DROP TABLE IF EXISTS readings, malformed", string(schema), "ALTER TABLE readings ADD CHECK (value >= 0)"))
	server := mqtttest.NewServer(t)
	listener := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	must(t, server.AddListener(listener))
	group, err := server.AddConsumerGroup("ingest", mqtt.ConsumerGroupOptions{
		Filter: "meter/#", Order: mqtt.OrderByTopic, UpgradeQoS: true, DeadLetter: func(context.Context, []mqtt.DeadLetter) error { return nil },
	})
	must(t, err)

	published := 0
	publish := func() {
		for range 700 {
			published++
			payload := fmt.Appendf(nil, `{"at": %d, "value": 1.5}`, published)
			must(t, server.Publish(fmt.Sprint("meter/", published%50), payload, false, byte(published%2)))
		}
	}
	start := func() (kill func()) {
		host, port, _ := net.SplitHostPort(listener.Address())
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Env = append(os.Environ(), "DATABASE_URL="+db.URL(), "MQTT_HOST="+host, "MQTT_PORT="+port, "PYTHONPATH=testdata/paho1")
		cmd.Stderr = t.Output()
		must(t, cmd.Start())
		kill = sync.OnceFunc(func() {
			cmd.Process.Kill()
			cmd.Wait()
		})
		t.Cleanup(kill)
		return kill
	}
	conn := connectDatabase(t, db)
	count := func(query string) (n int) {
		must(t, conn.QueryRow(t.Context(), query).Scan(&n))
		return n
	}
	const blocked = "SELECT count(*) FROM pg_locks WHERE NOT granted"

	kill := start()
	publish()
	await(t, "the first batches", func() bool { return group.Info().Messages == 0 })
	_, err = conn.Exec(t.Context(), "BEGIN; LOCK readings")
	must(t, err)
	publish()
	await(t, "a blocked batch", func() bool { return count(blocked) > 0 })
	kill()
	start()
	await(t, "the next worker's batch", func() bool { return count(blocked) > 1 })
	db.Kill()
	await(t, "the batch to come back", func() bool { return group.Info().Failing > 0 })
	malformed := []string{
		"{bad", "\xff\x00", "null", `{"at": 1e300, "value": 1}`, `{"at": 0, "value": -1}`,
		`{"at": 1e6, "value": NaN}`, `{"at": 2e6, "value": 1e999}`, `{"at": 3e6, "value": true}`, `{"at": 4e6, "value": "1"}`, `{"at": -1, "value": 1}`,
	}
	for _, payload := range malformed {
		must(t, server.Publish("meter/1", []byte(payload), false, 1))
	}
	unindexable, reading := "meter/", `{"at": 1, "value": 1}`
	for range 300 {
		unindexable += rand.Text() // PostgreSQL compresses the keys of an index
	}
	must(t, server.Publish(unindexable, []byte(reading), false, 1))
	malformed = append(malformed, reading)
	publish()
	must(t, db.Start())
	await(t, "an empty queue", func() bool { return group.Info().Messages == 0 })

	conn = connectDatabase(t, db)
	stored, rejected := count("SELECT count(*) FROM readings"), count("SELECT count(DISTINCT payload) FROM malformed")
	if stored != published || rejected != len(malformed) {
		t.Errorf("%d of %d readings and %d malformed messages are stored: %+v", stored, published, rejected, group.Info())
	}
}

func connectDatabase(t *testing.T, db *testdb.Server) *pgx.Conn {
	conn, err := pgx.Connect(t.Context(), db.URL())
	must(t, err)
	t.Cleanup(func() { conn.Close(t.Context()) })
	return conn
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); !done(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting for ", what)
		}
	}
}
