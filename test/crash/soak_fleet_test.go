//go:build acceptance

package crash

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	mqttclient "github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// work runs workers of a tenant's consumer group until ctx ends. Each is replaced after a few seconds.
func (l *soakLoad) work(ctx context.Context, address, tenant string) {
	for retry.Wait(ctx.Done(), time.Second) {
		c, err := mqttclient.Dial(ctx, mqttclient.Options{
			URL: "mqtt://" + address, ClientID: rand.Text(), Username: tenant, Password: []byte(soakPassword),
			OnMessage: func(pk *packets.Publish) { l.receive(soakWorker, pk) },
		})
		if err != nil {
			continue // nodes are killed
		}
		if _, err := c.Subscribe(ctx, packets.Properties{}, packets.Subscription{Filter: "$share/" + tenant + "/data/#", QoS: 1}); err == nil {
			retry.Wait(c.Done(), 5*time.Second)
		}
		_ = c.Close()
	}
}

// OnPublished is the hook of the broker at the other end of the MQTT bridge.
func (l *soakLoad) OnPublished(_ *mqtt.Client, pk *packets.Publish) { l.receive(soakRemote, pk) }

func (l *soakLoad) receive(receiver string, pk *packets.Publish) {
	if _, message, ok := strings.Cut(pk.Topic, "data/"); ok {
		l.arrive(receiver, strings.ReplaceAll(message, "/", ""))
	}
}

// connectWithCertificate issues a certificate to a user, and connects with it to the second node, which is never killed.
func (s *soak) connectWithCertificate(username string) (c *mqttclient.Client) {
	var issued struct {
		Certificate string `json:"certificate"`
		Key         string `json:"private_key"`
		CA          string `json:"ca_certificate"`
	}
	_, text := s.call(s.nodes[1], http.MethodPost, "certificates", map[string]string{"username": username})
	s.must(json.Unmarshal([]byte(text), &issued))
	pair, err := tls.X509KeyPair([]byte(issued.Certificate), []byte(issued.Key))
	s.must(err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AppendCertsFromPEM([]byte(issued.CA))
	s.eventually(func() (err error) {
		c, err = mqttclient.Dial(s.ctx, mqttclient.Options{
			URL: "mqtts://" + s.tlsAddresses[1], TLS: config, ClientID: "device",
			KeepSession: true, Properties: packets.Properties{SessionExpiryInterval: 600},
		})
		return err
	})
	s.checkConnected(c)
	return c
}

func (s *soak) checkConnected(c *mqttclient.Client) {
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	if err := c.Publish(ctx, &packets.Publish{Topic: "kept", QoS: 1}); err != nil {
		s.must(fmt.Errorf("round %d: the device with a certificate has lost its connection: %w", s.round, err))
	}
}

// revoke revokes a user's certificates, which must disconnect its client.
func (s *soak) revoke(username string, c *mqttclient.Client) {
	s.call(s.nodes[0], http.MethodDelete, "certificates?username="+username, nil, http.StatusNotFound)
	if retry.Wait(c.Done(), time.Minute) {
		s.must(errors.New("a device with a revoked certificate is still connected"))
	}
}
