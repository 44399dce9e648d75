// Command bridge measures bridges: Linnet's to another MQTT broker beside Mosquitto's, with the
// same mosquitto.conf, and Linnet's to Kafka. The other side takes everything and keeps nothing.
//
//	go build ./cmd/linnet && go run ./bench/bridge
//
// With -drain it measures how fast the bridge to each kind of target empties a queue, beside an
// MQTT subscriber and a plain client of the target's library. A bridge should have half the rate
// of the slower of them. PostgreSQL and MariaDB must be installed; -kafka and -rabbitmq name
// servers that run.
//
//	go run ./bench/bridge -drain -n 200000 -rounds 3 -to kafka,postgresql -profiles /tmp
//
// With -slow it measures how fast a backlog of varied JSON readings crosses a link of 64 kbit/s.
// With compression, Linnet's bridge should have three times the rate of Mosquitto's, and without
// it no less than Mosquitto's.
//
//	go run ./bench/bridge -slow 5000
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

func main() {
	linnet := flag.String("linnet", "./linnet", "`program`")
	mosquitto := flag.String("mosquitto", "/usr/sbin/mosquitto", "`program`")
	n := flag.Int("n", 300_000, "number of `messages` (64 bytes, QoS 1)")
	only := flag.String("to", "", "measure only bridges to this target: mqtt or kafka; with -drain, a list from kafka,postgresql,mysql,mqtt,http,file,rabbitmq")
	drain := flag.Bool("drain", false, "compare how fast queues are drained")
	slow := flag.Int("slow", 0, "compare how fast this number of JSON `readings` crosses a link of 64 kbit/s")
	d := new(drainBench)
	flag.IntVar(&d.rounds, "rounds", 3, "with -drain: number of rounds")
	flag.StringVar(&d.kafka, "kafka", "", "with -drain: `address` of a Kafka broker with the topic bench (default: a mock that discards messages)")
	flag.StringVar(&d.rabbitmq, "rabbitmq", "", "with -drain: `address` of a RabbitMQ server that accepts the user guest")
	flag.StringVar(&d.profiles, "profiles", "", "with -drain: `directory` for CPU profiles of the broker")
	role := flag.String("role", "", "internal: run as publishers, mqtt, kafka or http")
	port := flag.Int("port", 0, "internal: port for -role")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch {
	case *role != "":
		err = roles[*role](ctx, os.Stdout, *port, *n)
	case *slow > 0:
		err = (&slowBench{*linnet, *mosquitto, readings(*slow)}).measureAll(ctx, os.Stdout)
	case *drain:
		d.linnet, d.n = *linnet, *n
		err = d.measureAll(ctx, os.Stdout, *only)
	default:
		err = measureAll(ctx, os.Stdout, brokers(*linnet, *mosquitto), *only, *n)
	}
	stop()
	if err != nil {
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Error("bridge", "err", err)
		os.Exit(1)
	}
}

// bridgeSetup is a broker with a bridge.
type bridgeSetup struct {
	name, program string
	args          []string
	env           string
	to            string // mqtt or kafka
}

func brokers(linnet, mosquitto string) []bridgeSetup {
	args := []string{"--admin", "off", "--wsport", "off", "--data", "data"}
	return []bridgeSetup{
		{name: "Linnet to MQTT", program: linnet, args: args, to: "mqtt"},
		{name: "  without a store", program: linnet, args: args, env: "LINNET_STORE_ENGINE=none", to: "mqtt"},
		{name: "Mosquitto to MQTT", program: mosquitto, to: "mqtt"},
		{name: "Linnet to Kafka", program: linnet, args: args, to: "kafka"},
		{name: "  without a store", program: linnet, args: args, env: "LINNET_STORE_ENGINE=none", to: "kafka"},
	}
}

// The configurations have placeholders for the local and the remote port.
var configurations = map[string]string{
	"mqtt": `listener %d 127.0.0.1
allow_anonymous true
max_inflight_messages 1000
max_queued_messages 0
connection other
address 127.0.0.1:%d
topic bench/# out 1
notifications false
restart_timeout 1
`,
	"kafka": `listeners: [{address: "127.0.0.1:%d"}]
bridges: [{name: other, filters: [bench/#], kafka: {brokers: ["127.0.0.1:%d"], topic: bench}}]
`,
}

func measureAll(ctx context.Context, out io.Writer, all []bridgeSetup, only string, n int) error {
	for _, offline := range []bool{false, true} {
		what := "messages forwarded immediately"
		if offline {
			what = "messages queued while the target was down"
		}
		if _, err := fmt.Fprintf(out, "%d %s\n%-20s %10s  CPU time/msg:  %10s %10s %10s\n", n, what, "", "", "broker", "target", "publishers"); err != nil {
			return err
		}
		for _, b := range all {
			if only != "" && only != b.to {
				continue
			}
			result, err := b.measure(ctx, n, offline)
			if err != nil {
				return fmt.Errorf("%s: %w", b.name, err)
			}
			if _, err := fmt.Fprintf(out, "%-20s %s\n", b.name, result); err != nil {
				return err
			}
		}
	}
	return nil
}

// measure sends n messages over the bridge. If offline is true, the remote side starts only after they are
// all queued.
func (b *bridgeSetup) measure(ctx context.Context, n int, offline bool) (result string, err error) {
	ctx, cancel := context.WithCancel(ctx) // kills any remaining processes
	defer cancel()
	dir, err := os.MkdirTemp("", "bridge")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the directory is temporary
	local, remote, release, err := reservePorts()
	if err != nil {
		return "", err
	}
	defer release()
	var other, publishers *actor
	if !offline {
		if other, err = start(ctx, b.to, remote, n); err != nil {
			return "", err
		}
	}
	file := "mosquitto.conf"
	if b.to == "kafka" {
		file = "linnet.yaml"
	}
	broker, err := b.start(ctx, local, dir, file, fmt.Sprintf(configurations[b.to], local, remote))
	if err != nil {
		return "", err
	}
	if publishers, err = start(ctx, "publishers", local, n); err != nil {
		return "", err
	}
	began := publishers.ready
	if err := publishers.Wait(); err != nil {
		return "", err
	}
	if offline {
		if other, err = start(ctx, b.to, remote, n); err != nil {
			return "", err
		}
	}
	first, last, err := other.received()
	if err != nil {
		return "", err
	}
	if offline {
		began = first // excludes the bridge's reconnect delay
	}
	_ = broker.Stop(os.Interrupt, time.Minute) // the signal may be its exit status
	each := func(p *brokerproc.Process) float64 { return float64(p.CPUTime().Microseconds()) / float64(n) }
	return fmt.Sprintf("%8.0f/s %15s %7.1f us %7.1f us %7.1f us", float64(n)/last.Sub(began).Seconds(), "",
		each(broker), each(other.Process), each(publishers.Process)), nil
}

// start writes a configuration file, starts the broker, and waits until it listens on port.
func (b *bridgeSetup) start(ctx context.Context, port int, dir, file, text string) (*brokerproc.Process, error) {
	name := filepath.Join(dir, file)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		return nil, err
	}
	program, err := filepath.Abs(b.program)
	if err != nil {
		return nil, err
	}
	p, err := brokerproc.Start(ctx, brokerproc.Options{
		Command: slices.Concat([]string{program}, b.args, []string{"-c", name}), Dir: dir, Env: []string{b.env}, LogFile: filepath.Join(dir, "broker.log"),
	})
	if err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return p, p.AwaitListening(starting, "tcp", fmt.Sprint("127.0.0.1:", port))
}

// reservePorts reserves two ports until release is called.
func reservePorts() (a, b int, release func(), err error) {
	a, releaseA, err := testport.Reserve()
	if err != nil {
		return 0, 0, nil, err
	}
	b, releaseB, err := testport.Reserve()
	if err != nil {
		releaseA()
		return 0, 0, nil, err
	}
	return a, b, func() { releaseA(); releaseB() }, nil
}
