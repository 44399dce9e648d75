// Command hooks is a broker with a custom hook: it admits any client that gives
// a username, confines it to the topics under that name, converts all payloads
// to upper case and reports what happens.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// shouter has only the methods it needs; AddHook finds them by their names and
// refuses a misspelled one.
type shouter struct{}

func (shouter) OnConnectAuthenticate(_ *mqtt.Client, pk *packets.Connect) bool {
	return pk.Username != ""
}

func (shouter) OnACLCheck(cl *mqtt.Client, topic string, _ bool) bool {
	return strings.HasPrefix(topic, cl.Username()+"/")
}

func (shouter) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if len(pk.Payload) > 1000 {
		return nil, packets.ErrQuotaExceeded // the publisher gets this Reason Code
	}
	pk.Payload = bytes.ToUpper(pk.Payload)
	return pk, nil
}

func (shouter) OnPublished(cl *mqtt.Client, pk *packets.Publish) {
	fmt.Printf("%s published %s to %s\n", cl.ID(), pk.Payload, pk.Topic)
}

func (shouter) OnDisconnect(cl *mqtt.Client, err error, _ bool) {
	fmt.Printf("%s disconnected: %v\n", cl.ID(), err)
}

// These assertions turn a wrong signature into a compile error.
var (
	_ mqtt.OnPublish    = shouter{}
	_ mqtt.OnPublished  = shouter{}
	_ mqtt.OnDisconnect = shouter{}
)

func main() {
	addr := flag.String("addr", ":1883", "address to listen on")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	server := mqtt.New(&mqtt.Options{
		SysTopicResendInterval: -1, // the hook would report $SYS messages too
	})
	tcp := listeners.NewTCP("t1", *addr, nil)
	if err := errors.Join(server.AddHook(shouter{}, nil), server.AddListener(tcp)); err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening on", tcp.Address())
	if err := server.Run(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("stopped")
}
