package kafka_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
)

// limited is a listener that ends connections at a request above its limit.
type limited struct {
	net.Listener
	limit int
	ended atomic.Int32
}

type limitedConn struct {
	net.Conn
	listener *limited
	request  bytes.Buffer
}

func (l *limited) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &limitedConn{Conn: conn, listener: l}, err
}

func (c *limitedConn) Read(b []byte) (int, error) {
	if c.request.Len() == 0 {
		if _, err := io.CopyN(&c.request, c.Conn, 4); err != nil {
			return 0, err
		}
		size := int(binary.BigEndian.Uint32(c.request.Bytes()))
		if 4+size > c.listener.limit {
			c.listener.ended.Add(1)
			return 0, errors.Join(io.EOF, c.Close())
		}
		if _, err := io.CopyN(&c.request, c.Conn, int64(size)); err != nil {
			return 0, err
		}
	}
	return c.request.Read(b)
}

func limitedCluster(t *testing.T, limit int) (*kfake.Cluster, *limited) {
	t.Helper()
	l := &limited{limit: limit}
	return cluster(t, kfake.NumBrokers(1), kfake.ListenFn(func(network, address string) (_ net.Listener, err error) {
		l.Listener, err = net.Listen(network, address)
		return l, err
	})), l
}

// A record just below 1 MiB gets through by default.
func TestDefaultSize(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	target, _ := open(t, c, kafka.Options{})
	send(t, target, published("pump", strings.Repeat("x", 1<<20-500)))
	read(t, c, "mqtt", 1)
}

// The manual's setting keeps to what Azure Event Hubs takes: requests of 1,046,528 bytes, not compressed.
func TestEventHubsLimits(t *testing.T) {
	t.Parallel()
	c, l := limitedCluster(t, 1_046_528)
	target, _ := open(t, c, kafka.Options{Linger: 200 * time.Millisecond, MaximumMessageSize: 1021 << 10})
	messages := bridgetest.Load{Devices: 40, Messages: 1}.Published("site/1")
	for _, m := range messages {
		m.Payload = make([]byte, 100_000)
	}
	messages[0].Payload = make([]byte, 1_045_000)
	send(t, target, messages...)
	if r := read(t, c, "mqtt", len(messages))[0]; l.ended.Load() > 0 || r.Attrs.CompressionType() != 0 {
		t.Errorf("%d requests were too large, compression %d", l.ended.Load(), r.Attrs.CompressionType())
	}
}

// One record is answered by the end of the connection, or by an error that says nothing. The bridge
// is to decide about it, and gets back what is behind it.
func TestSuspects(t *testing.T) {
	t.Parallel()
	for want, payload := range map[string]string{"lower maximum_message_size": strings.Repeat("x", 20_000), "UNKNOWN_SERVER_ERROR": "odd one"} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			c, _ := limitedCluster(t, 10_000)
			c.ControlKey(int16(kmsg.Produce), func(request kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				if bytes.Contains(request.AppendTo(nil), []byte("odd one")) {
					c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.UnknownServerError})
				}
				return nil, nil, false
			})
			target, _ := open(t, c, kafka.Options{Linger: 200 * time.Millisecond})
			messages := numbered(3)
			messages[1].Payload = []byte(payload)
			errs := bridgetest.Send(t, target, messages...)
			if errs[0] != nil || !bridge.IsSuspect(errs[1]) || !strings.Contains(errs[1].Error(), want) || !errors.Is(errs[2], bridge.ErrRecalled) {
				t.Fatal(errs)
			}
			send(t, target, published("pump", "1"))
			wantNumbered(t, c, "mqtt", 2)
		})
	}
}

// What Kafka or its client would never take holds up nothing.
func TestRefusedAtOnce(t *testing.T) {
	t.Parallel()
	target, _ := open(t, cluster(t), kafka.Options{Topic: "${payload.to}"})
	var messages []*bridge.Message
	for _, payload := range []string{`{"to":"` + strings.Repeat("x", 250) + `"}`, `{"to":".."}`, `{}`, `{"to":"mqtt"`, `{"to":"mqtt"}`} {
		messages = append(messages, published("pump", payload))
	}
	for i, err := range bridgetest.Send(t, target, messages...) {
		if (err == nil) != (i == len(messages)-1) || bridge.IsSuspect(err) {
			t.Errorf("%.20s: %v", messages[i].Payload, err)
		}
	}
}

// Errors that are due to a setting say which.
func TestErrorsNameTheSettingToFix(t *testing.T) {
	t.Parallel()
	for cure, err := range map[string]*kerr.Error{"set compression to none": kerr.UnsupportedForMessageFormat, "and Create": kerr.TopicAuthorizationFailed} {
		c := cluster(t)
		target, link := open(t, c, kafka.Options{Compression: "snappy", CreateTopics: true})
		link.AwaitUp(t)
		c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: err, Count: -1})
		target.Send(published("pump", "0"), func(err error) { t.Errorf("done with %v", err) })
		link.AwaitDown(t, cure)
	}
}

// The login to Amazon MSK is a signed request, which this Kafka cannot check
// (README.md of github.com/aws/aws-msk-iam-auth).
func TestLoginByAccessKey(t *testing.T) { //nolint:paralleltest // it sets the environment
	t.Setenv("AWS_REGION", "eu-west-1") // which MSK has in the names of its hosts
	c := cluster(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "ann", "secret"))
	logins := make(chan string, 1)
	c.ControlKey(int16(kmsg.SASLHandshake), func(request kmsg.Request) (kmsg.Response, error, bool) {
		return request.ResponseKind(), nil, true
	})
	c.ControlKey(int16(kmsg.SASLAuthenticate), func(request kmsg.Request) (kmsg.Response, error, bool) {
		logins <- string(request.AppendTo(nil))
		return nil, io.EOF, true
	})
	open(t, c, kafka.Options{Username: "KEY", Password: "hush", Mechanism: "aws-msk-iam"})
	if login := <-logins; !strings.Contains(login, `"KEY/`) || !strings.Contains(login, "/eu-west-1/kafka-cluster/") || strings.Contains(login, "hush") {
		t.Error(login)
	}
}
