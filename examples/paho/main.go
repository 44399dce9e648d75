// Command paho is a client, not a broker: Eclipse Paho for MQTT 5.0, with a
// durable session. It sends itself a greeting through a running broker, then
// exits.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net/url"
	"time"

	"github.com/eclipse/paho.golang/autopaho"
	"github.com/eclipse/paho.golang/paho"
)

const topic = "greetings/paho"

func main() {
	broker := flag.String("broker", "mqtt://127.0.0.1:1883", "URL of the broker")
	flag.Parse()
	server, err := url.Parse(*broker)
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := greet(ctx, server); err != nil {
		log.Fatal(err)
	}
}

func greet(ctx context.Context, server *url.URL) error {
	subscribed := make(chan error, 1)
	received := make(chan string, 1)
	conn, err := autopaho.NewConnection(ctx, autopaho.ClientConfig{
		ServerUrls:            []*url.URL{server},
		KeepAlive:             30,
		SessionExpiryInterval: 3600, // the broker queues messages while this client is offline
		OnConnectionUp: func(conn *autopaho.ConnectionManager, _ *paho.Connack) { // after each reconnect too
			_, err := conn.Subscribe(ctx, &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: topic, QoS: 1}}})
			select {
			case subscribed <- err:
			default: // it was connected before
			}
		},
		OnConnectError: func(err error) { log.Print("retrying: ", err) }, // the Reason Code says why
		ClientConfig: paho.ClientConfig{
			ClientID: "paho-example", // a durable session belongs to its client identifier
			OnPublishReceived: []func(paho.PublishReceived) (bool, error){func(m paho.PublishReceived) (bool, error) {
				select {
				case received <- string(m.Packet.Payload):
				default: // one is enough
				}
				return true, nil
			}},
		},
	})
	if err != nil {
		return err
	}
	if err := wait(ctx, subscribed); err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	// Publish returns once the broker has acknowledged the message, and so stored it.
	if _, err := conn.Publish(ctx, &paho.Publish{Topic: topic, QoS: 1, Payload: []byte("hello")}); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	select {
	case text := <-received:
		fmt.Println("received", text)
	case <-ctx.Done():
		return ctx.Err()
	}
	return conn.Disconnect(ctx)
}

func wait(ctx context.Context, done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
