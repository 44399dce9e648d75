//go:build unix

package rest

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/internal/traffic"
)

// What a message costs in processor time, publisher and subscriber included, while
// others are looked at, or all are.
func BenchmarkObservers(b *testing.B) {
	observers := []struct {
		name    string
		observe func(*testing.B, *mqtttest.Server)
	}{
		{"nobody", func(*testing.B, *mqtttest.Server) {}},
		{"another topic watched", watching("other/#")},
		{"its topic watched", watching("bench/#")},
		{"busiest topics", func(b *testing.B, s *mqtttest.Server) {
			m, began := traffic.NewMonitor(s.Server), time.Now()
			if _, err := m.BusiestTopics(1, "received"); err != nil {
				b.Fatal(err)
			}
			for range 500_000 { // one second of a busy broker, after which one message in 64 is counted
				if err := s.Publish("bench/topic", nil, false, 0); err != nil {
					b.Fatal(err)
				}
			}
			m.Tick(began.Add(time.Second))
		}},
		{"trace of another client", tracing(traceInput{ClientID: "nobody"})},
		{"trace of another topic", tracing(traceInput{Topic: "other/#"})},
	}
	for _, o := range observers {
		for qos := range byte(2) {
			b.Run(fmt.Sprintf("%s/qos=%d", o.name, qos), func(b *testing.B) {
				s := mqtttest.NewServerWith(b, &mqtt.Options{SysTopicResendInterval: -1})
				o.observe(b, s)
				benchmarkFlow(b, s, qos)
			})
		}
	}
}

func watching(filter string) func(*testing.B, *mqtttest.Server) {
	return func(b *testing.B, s *mqtttest.Server) {
		b.Helper()
		if err := s.Watch(filter); err != nil {
			b.Fatal(err)
		}
	}
}

func tracing(in traceInput) func(*testing.B, *mqtttest.Server) {
	return func(b *testing.B, s *mqtttest.Server) {
		b.Helper()
		if err := s.AddHook(&trace{server: s.Server, in: &in}, nil); err != nil {
			b.Fatal(err)
		}
	}
}

// benchmarkFlow sends batches and waits for each to be received.
func benchmarkFlow(b *testing.B, s *mqtttest.Server, qos byte) {
	b.Helper()
	const batch = 500
	p, c := mqtttest.Dial(b, s, mqtttest.Connect("publisher")), mqtttest.Dial(b, s, mqtttest.Connect("subscriber"))
	c.Subscribe("bench/topic", qos)
	var text []byte
	for i := range batch {
		pk := &packets.Publish{Topic: "bench/topic", Payload: []byte("0123456789abcdef"), QoS: qos}
		if qos > 0 {
			pk.PacketID = uint16(i + 1)
		}
		var err error
		if text, err = pk.Append(text, packets.V5); err != nil {
			b.Fatal(err)
		}
	}
	began := processorTime(b)
	for b.Loop() {
		go p.Write(text) // the connection takes less than a batch at once
		for range batch {
			if pk := mqtttest.Expect[*packets.Publish](c); qos > 0 {
				c.Send(&packets.Puback{PacketID: pk.PacketID})
			}
		}
		for range batch * int(qos) {
			mqtttest.Expect[*packets.Puback](p)
		}
	}
	b.ReportMetric(float64((processorTime(b)-began).Nanoseconds())/float64(b.N)/batch, "cpu-ns/msg")
}

// processorTime is what this process has used.
func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
