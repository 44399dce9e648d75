package main

import (
	"context"
	"log"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func main() {
	server := mqtt.New(&mqtt.Options{
		Hooks:     []any{new(auth.AllowHook)}, // allow all clients and topics
		Listeners: []mqtt.Listener{listeners.NewTCP("tcp", ":1883", nil)},
	})
	show := func(pk *packets.Publish) { log.Printf("%s: %s", pk.Topic, pk.Payload) }
	if _, err := server.SubscribeFunc("greenhouse/#", show); err != nil {
		log.Fatal(err)
	}
	log.Fatal(server.Run(context.Background()))
}
