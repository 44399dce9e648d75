//go:build unix

package rabbitmq_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/rabbitmq"
	"github.com/linnetmq/linnet/packets"
)

func TestGoodMessagesPassRefusedOnes(t *testing.T) {
	t.Parallel()
	s := rabbit(t)
	s.queue(t, "among", "pump.among.#", nil)
	target, err := rabbitmq.New(rabbitmq.Options{Addresses: []string{fussy(t, s.plain)}, Username: "pump", Password: "secret", Exchange: "amq.topic"})
	if err != nil {
		t.Fatal(err)
	}
	load := bridgetest.Load{Devices: 4, Messages: 250}
	load.AmongRefused(t, target, "pump/among/",
		func(pk *packets.Publish) { pk.Topic = "pump/nowhere" },
		func(pk *packets.Publish) { pk.Payload = make([]byte, 300_000) },
		func(pk *packets.Publish) { pk.Topic = "forbidden" },
		func(pk *packets.Publish) { pk.Payload = []byte(fatal) },
	)
	wantNumbered(t, s.consume(t, "among"), load)
}

// A refused message repeats at most the unconfirmed ones, once. Later messages with the same fault repeat none.
func TestRepeatsAfterRefusals(t *testing.T) {
	t.Parallel()
	const refusals, between, cautiousWindow = 4, 1000, 256
	for _, tt := range []struct {
		name  string
		spoil func(m *bridge.Message, i int)
		bound int
	}{
		{"key", func(m *bridge.Message, _ int) { m.Topic = "forbidden" }, 0},
		{"size", func(m *bridge.Message, i int) { m.Payload = make([]byte, 300_000+i) }, 0},
		{"keys", func(m *bridge.Message, i int) { m.Topic = fmt.Sprint("forbidden", i) }, refusals * cautiousWindow},
		{"truncated", func(m *bridge.Message, _ int) { m.Topic = strings.Repeat("x", 250) }, refusals * cautiousWindow},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s, queue := rabbit(t), "repeats"+tt.name
			s.queue(t, queue, "pump."+queue, nil)
			target, _ := open(t, s, rabbitmq.Options{Username: "pump", Password: "secret"})
			messages := bridgetest.Load{Devices: 1, Messages: refusals*between + 1}.Published("pump/" + queue)
			for i := 0; i < len(messages); i += between { // the first one has no others before it
				tt.spoil(messages[i], i)
			}
			for i, err := range bridgetest.Send(t, target, messages...) {
				if (err != nil) != (i%between == 0) {
					t.Errorf("message %d: %v", i, err)
				}
			}
			found, err := s.channel(t).QueueDeclarePassive(queue, true, false, false, false, nil)
			if repeats := found.Messages - refusals*(between-1); err != nil || repeats < 0 || repeats > tt.bound {
				t.Errorf("%d repeats: %v", repeats, err)
			}
		})
	}
}

func TestUnrepaired(t *testing.T) {
	t.Parallel()
	t.Run("unrepaired", func(t *testing.T) {
		s := rabbit(t)
		s.queue(t, "unrepaired", "unrepaired", nil)
		s.queue(t, "intact", "intact", nil)
		target, err := rabbitmq.New(rabbitmq.Options{Addresses: []string{s.plain}, Username: "ann", Password: "secret", Exchange: "amq.topic"})
		if err != nil {
			t.Fatal(err)
		}
		cell := repairtest.Cell{Target: target, Cause: "unroutable", Break: func() {
			if _, err := s.channel(t).QueueDelete("unrepaired", false, false, false); err != nil {
				t.Fatal(err)
			}
		}}
		cell.CheckUnrepaired(t, "intact")
	})
}

const fatal = "ends the connection"

// fussy returns the address of a proxy that hangs up when a client sends fatal, as a firewall might.
func fussy(t *testing.T, address string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { l.Close(); running.Wait() })
	running.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server, err := net.Dial("tcp", address)
			if err != nil {
				t.Error(err)
				return
			}
			running.Go(func() { io.Copy(client, server); client.Close() })
			running.Go(func() { io.Copy(censor{server}, client); server.Close() })
		}
	})
	return l.Addr().String()
}

type censor struct{ to io.Writer }

func (c censor) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(fatal)) {
		return 0, io.ErrClosedPipe
	}
	return c.to.Write(b)
}
