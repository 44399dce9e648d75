package main

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/internal/mysqlurl"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
	"github.com/linnetmq/linnet/test/testport"
)

// target is a kind of system that bridges forward to.
type target struct {
	name  string
	start func(ctx context.Context, d *drainBench) (*remoteSystem, error)
}

// remoteSystem is a running target.
type remoteSystem struct {
	settings string // of a bridge to this target, in YAML
	// plain sends n messages in the fastest way that the client library offers, and waits until they have
	// arrived.
	plain func(ctx context.Context, n int) error
	end   func()
}

var targets = []target{
	{"kafka", startKafka},
	{"postgresql", startPostgreSQL},
	{"mysql", startMySQL},
	{"mqtt", startMQTT},
	{"http", startHTTP},
	{"file", startFile},
	{"rabbitmq", startRabbitMQ},
}

const (
	all      = "filters: [bench/#], "
	clientID = "sensor-1"
	topic    = "bench/sensor/1"
)

// serve starts a role that accepts messages until end is called.
func serve(ctx context.Context, role string) (port int, end func(), err error) {
	port, release, err := testport.Reserve()
	if err != nil {
		return 0, nil, err
	}
	a, err := start(ctx, role, port, 0)
	return port, func() { _, _ = a.Process.Kill(), a.Wait(); release() }, err
}

func startKafka(ctx context.Context, d *drainBench) (*remoteSystem, error) {
	address, end := d.kafka, func() {}
	if address == "" {
		port, stop, err := serve(ctx, "kafka")
		if err != nil {
			return nil, err
		}
		address, end = fmt.Sprint("127.0.0.1:", port), stop
	}
	return &remoteSystem{all + fmt.Sprintf("kafka: {brokers: [%q], topic: bench}", address), func(ctx context.Context, n int) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			return err
		}
		defer client.Close()
		var failure atomic.Pointer[error]
		key := []byte(clientID)
		for range n {
			client.Produce(ctx, &kgo.Record{Topic: "bench", Key: key, Value: payload}, func(_ *kgo.Record, err error) {
				if err != nil {
					failure.Store(new(err))
				}
			})
		}
		if err := client.Flush(ctx); err != nil || failure.Load() == nil {
			return err
		}
		return *failure.Load()
	}, end}, nil
}

// startDatabase creates a table without an index, which is fastest for inserts.
func startDatabase(s *testdb.Server, timeType string, plain func(ctx context.Context, n int) error) (*remoteSystem, error) {
	err := s.Begin()
	if err == nil {
		err = s.Run("CREATE TABLE readings (at " + timeType + ", client_id varchar(64), topic varchar(255), value double precision)")
	}
	if err != nil {
		s.End()
		return nil, err
	}
	const statement = "INSERT INTO readings VALUES (${at}, ${client_id}, ${topic}, ${payload.temp})"
	return &remoteSystem{all + fmt.Sprintf("sql: {url: %q, statement: %q}", s.URL(), statement), plain, s.End}, nil
}

// rows is the number of rows per transaction, which is also the bridge's default.
const rows = 1000

func startPostgreSQL(context.Context, *drainBench) (*remoteSystem, error) {
	s := testdb.All()[0]
	return startDatabase(s, "timestamptz", func(ctx context.Context, n int) error {
		conn, err := pgconn.Connect(ctx, s.URL())
		if err != nil {
			return err
		}
		defer conn.Close(ctx) //nolint:errcheck // the answers have come
		var text []byte
		for ; n > 0 && err == nil; n -= rows {
			text = text[:0]
			for range min(n, rows) {
				text = append(time.Now().UTC().AppendFormat(text, time.RFC3339Nano), "\t"+clientID+"\t"+topic+"\t21.5\n"...)
			}
			_, err = conn.CopyFrom(ctx, bytes.NewReader(text), "COPY readings FROM STDIN")
		}
		return err
	})
}

func startMySQL(context.Context, *drainBench) (*remoteSystem, error) {
	s := testdb.All()[1]
	return startDatabase(s, "datetime(6)", func(ctx context.Context, n int) error {
		server, err := mysqlurl.Parse(s.URL(), true)
		if err != nil {
			return err
		}
		conn, err := server.Connect(ctx)
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // the answers have come
		var insert *sql.Stmt
		insert, err = conn.PrepareContext(ctx, "INSERT INTO readings VALUES (?,?,?,?)"+strings.Repeat(",(?,?,?,?)", rows-1))
		var values []any
		for ; n > 0 && err == nil; n -= rows {
			values = values[:0]
			for range rows {
				values = append(values, time.Now(), clientID, topic, 21.5)
			}
			_, err = insert.ExecContext(ctx, values...)
		}
		return err
	})
}

func startMQTT(ctx context.Context, _ *drainBench) (*remoteSystem, error) {
	port, end, err := serve(ctx, "mqtt")
	return &remoteSystem{fmt.Sprintf("mqtt: {addresses: ['mqtt://127.0.0.1:%d'], topics: [{filter: bench/#}]}", port), func(ctx context.Context, n int) error {
		conn, err := rawclient.Dial(ctx, "tcp", fmt.Sprint("127.0.0.1:", port), &packets.Connect{Version: packets.V311, CleanStart: true})
		if err != nil {
			return err
		}
		defer conn.Close()
		return publishFrom(conn, topic, n)
	}, end}, err
}

// event approximates the JSON that bridges write for a message.
type event struct {
	At       time.Time       `json:"at"`
	ClientID string          `json:"client_id"`
	Topic    string          `json:"topic"`
	Payload  json.RawMessage `json:"payload"`
}

func startHTTP(ctx context.Context, _ *drainBench) (*remoteSystem, error) {
	port, end, err := serve(ctx, "http")
	url := fmt.Sprintf("http://127.0.0.1:%d/", port)
	return &remoteSystem{all + fmt.Sprintf("http: {url: %q}", url), func(ctx context.Context, n int) error {
		batch := make([]event, 100) // the bridge's default
		for ; n > 0; n -= len(batch) {
			for i := range batch {
				batch[i] = event{time.Now(), clientID, topic, payload}
			}
			if err := post(ctx, url, batch); err != nil {
				return err
			}
		}
		return nil
	}, end}, err
}

func post(ctx context.Context, url string, batch []event) error {
	body, err := json.Marshal(batch)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, answer.Body)
	return errors.Join(err, answer.Body.Close())
}

func startFile(context.Context, *drainBench) (*remoteSystem, error) {
	dir, err := os.MkdirTemp("", "bridge")
	return &remoteSystem{all + fmt.Sprintf("file: {directory: %q}", filepath.Join(dir, "bridge")), func(_ context.Context, n int) error {
		file, err := os.Create(filepath.Join(dir, "plain"))
		if err != nil {
			return err
		}
		out := bufio.NewWriterSize(file, 1<<20)
		lines := json.NewEncoder(out)
		for ; n > 0 && err == nil; n-- {
			if err = lines.Encode(event{time.Now(), clientID, topic, payload}); err == nil && (n-1)%rows == 0 {
				err = errors.Join(out.Flush(), file.Sync())
			}
		}
		return errors.Join(err, file.Close())
	}, func() { _ = os.RemoveAll(dir) }}, err
}

// startRabbitMQ creates the durable queue linnet-bench, and deletes it at the end.
func startRabbitMQ(_ context.Context, d *drainBench) (*remoteSystem, error) {
	const queue = "linnet-bench"
	if d.rabbitmq == "" {
		return nil, errors.New("-rabbitmq is required")
	}
	conn, err := amqp.Dial("amqp://guest:guest@" + d.rabbitmq)
	if err != nil {
		return nil, err
	}
	ch, err := conn.Channel()
	if err == nil {
		_, err = ch.QueueDeclare(queue, true, false, false, false, nil)
	}
	if err == nil {
		err = errors.Join(ch.QueueBind(queue, queue, "amq.direct", false, nil), ch.Confirm(false))
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	settings := fmt.Sprintf("rabbitmq: {addresses: [%q], username: guest, password: guest, exchange: amq.direct, routing_key: %s}", d.rabbitmq, queue)
	return &remoteSystem{all + settings, func(ctx context.Context, n int) error {
		confirmations := make([]*amqp.DeferredConfirmation, n)
		for i := range confirmations {
			var err error
			if confirmations[i], err = ch.PublishWithDeferredConfirmWithContext(ctx, "amq.direct", queue, true, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: payload}); err != nil {
				return err
			}
		}
		for _, c := range confirmations {
			if !c.Wait() {
				return errors.New("RabbitMQ rejected a message")
			}
		}
		return nil
	}, func() {
		_, _ = ch.QueueDelete(queue, false, false, false) // best effort
		_ = conn.Close()
	}}, nil
}
