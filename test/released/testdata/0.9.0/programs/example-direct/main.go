// Command direct is a broker whose host program publishes and subscribes
// directly, without a client: it answers every message to "ping/..." at
// "pong/...".
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func main() {
	addr := flag.String("addr", ":1883", "address to listen on")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	server := mqtt.New(nil)
	tcp := listeners.NewTCP("t1", *addr, nil)
	answer := func(pk *packets.Publish) {
		topic := "pong/" + strings.TrimPrefix(pk.Topic, "ping/")
		if err := server.Publish(topic, pk.Payload, false, pk.QoS); err != nil {
			log.Print(err)
		}
		fmt.Println("answered", pk.Topic)
	}
	if _, err := server.SubscribeFunc("ping/#", answer); err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(
		server.AddHook(new(auth.AllowHook), nil),
		server.AddListener(tcp),
		server.Publish("news", []byte("the broker is up"), true, 0), // retained for future subscribers
	); err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening on", tcp.Address())
	if err := server.Run(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("stopped")
}
