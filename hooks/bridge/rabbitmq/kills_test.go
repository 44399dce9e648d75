//go:build acceptance && unix

//acceptance:part rabbitmq

package rabbitmq_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash/refusing"
)

// TestRefusedOverKills kills the broker, and with LINNET_LONG=1 RabbitMQ, too. It goes alone.
func TestRefusedOverKills(t *testing.T) {
	s := rabbit(t)
	settings := fmt.Sprintf("filters: ['#'], rabbitmq: {addresses: [%q], username: ann, password: secret, exchange: amq.topic, routing_key: 'kills.${topic}'}", s.plain)
	refusing.KillBoth(t, settings, killable{s, t, os.Getenv("LINNET_LONG") == "1"},
		func(pk *packets.Publish) { pk.Topic = "no/queue" },
		func(pk *packets.Publish) { pk.Payload = make([]byte, 300_000) },
	)
	wantNumbered(t, s.consume(t, "kills"), refusing.Load())
}

// killable is the server as a bridgetest.Other.
type killable struct {
	*server
	t      *testing.T
	really bool
}

func (k killable) Kill() {
	if k.really {
		k.kill()
	}
}

func (k killable) Start() {
	if k.really {
		if err := k.start(); err != nil {
			k.t.Fatal(err)
		}
	}
}
