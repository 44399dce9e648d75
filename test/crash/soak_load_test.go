//go:build acceptance

package crash

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	mqttclient "github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
)

const (
	soakPassword = "a password"
	soakExpiry   = 30 // seconds, for sessions and retained messages
)

// Each of these must get every acknowledged message.
const (
	soakTarget = "the HTTP bridge's target"
	soakRemote = "the remote broker"
	soakWorker = "a worker"
)

type soakArrival struct{ receiver, message string }

// soakLoad is a stream of devices that never return, and the receivers of their messages.
type soakLoad struct {
	mu           sync.Mutex
	arrived      map[soakArrival]bool
	acknowledged []string // since takeAcknowledged
}

// run connects new devices of a user until ctx ends. They can fail, because nodes are killed.
func (l *soakLoad) run(ctx context.Context, address, username string) {
	for n := 0; retry.Wait(ctx.Done(), 300*time.Millisecond); n++ {
		_ = l.device(ctx, address, username, n%2 == 0)
	}
}

// device has a new client ID and new topics. It leaves a session, a subscription and a retained message behind, all of which expire.
func (l *soakLoad) device(ctx context.Context, address, username string, withWill bool) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	id := rand.Text()
	o := mqttclient.Options{
		URL: "mqtt://" + address, ClientID: id, Username: username, Password: []byte(soakPassword),
		KeepSession: true, Properties: packets.Properties{SessionExpiryInterval: soakExpiry},
	}
	if withWill {
		o.Will = &packets.Will{Topic: "status/" + id, QoS: 1, Payload: []byte("offline")}
	}
	c, err := mqttclient.Dial(ctx, o)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Subscribe(ctx, packets.Properties{}, packets.Subscription{Filter: "+/" + id + "/#", QoS: 1})
	for i := 0; i < 4 && err == nil; i++ {
		message, padding := fmt.Sprint(id, i), make([]byte, 2000)
		_, _ = rand.Read(padding) // it never fails
		err = c.Publish(ctx, &packets.Publish{
			Topic: fmt.Sprint("data/", id, "/", i), QoS: packets.QoS(1 + i%2), Payload: fmt.Appendf(nil, `{"id":%q,"n":%d,"padding":"%x"}`, message, i, padding),
		})
		if err == nil {
			l.acknowledge(message)
		}
	}
	if err != nil {
		return err
	}
	return c.Publish(ctx, &packets.Publish{
		Topic: "status/" + id, QoS: 1, Retain: true, Payload: []byte("online"), Properties: packets.Properties{MessageExpiryInterval: soakExpiry},
	})
}

func (l *soakLoad) acknowledge(message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = append(l.acknowledged, message)
}

func (l *soakLoad) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	for message := range strings.FieldsSeq(string(body)) {
		l.arrive(soakTarget, message)
	}
}

func (l *soakLoad) arrive(receiver, message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.arrived[soakArrival{receiver, message}] = true
}

func (l *soakLoad) takeAcknowledged() (messages []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	messages, l.acknowledged = l.acknowledged, nil
	return messages
}

func (l *soakLoad) checkArrivals(messages []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, message := range messages {
		for _, receiver := range []string{soakTarget, soakRemote, soakWorker} {
			if !l.arrived[soakArrival{receiver, message}] {
				return fmt.Errorf("the acknowledged message %s has not reached %s", message, receiver)
			}
		}
	}
	return nil
}
