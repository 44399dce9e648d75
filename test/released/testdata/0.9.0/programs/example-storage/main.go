// Command storage is a broker that keeps durable sessions, their queues and
// retained messages on disk: an acknowledgment means that the message is
// stored.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

func main() {
	addr := flag.String("addr", ":1883", "address to listen on")
	data := flag.String("data", "store", "store directory, created if it does not exist")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	// The sibling packages bolt, badger and redis have the same function.
	store, err := pebble.NewStore(pebble.Options{Dir: *data}, storage.Options{})
	if err != nil {
		log.Fatal(err)
	}
	server := mqtt.New(&mqtt.Options{Store: store}) // the server closes the store at shutdown
	tcp := listeners.NewTCP("t1", *addr, nil)
	if err := errors.Join(server.AddHook(new(auth.AllowHook), nil), server.AddListener(tcp)); err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening on", tcp.Address())
	if err := server.Run(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("stopped")
}
