package installations

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

const (
	notConnected    = "not connected"
	smallPacketSize = 100
)

func (t *task) connect(ctx context.Context) string {
	name := t.args[0]
	options := t.clientOptions()
	in, details := t.inboxNamed(name), messageDetails{properties: strings.Split(t.option("properties"), ","), packetID: t.has("identifiers")}
	options.OnMessage = func(pk *packets.Publish) { in.add(details.heading(pk), string(pk.Payload)) }
	if t.has("stalled") {
		options.Accept = func(pk *packets.Publish) bool {
			options.OnMessage(pk)
			return false
		}
	}
	d, err := client.Dial(ctx, options)
	t.devices[name] = d
	if err != nil {
		return t.outcome(err)
	}
	t.t.Cleanup(func() { _ = d.Close() }) // it may be closed already
	if d.Connack().SessionPresent {
		return "session present"
	}
	return ok
}

func (t *task) clientOptions() client.Options {
	o := client.Options{ClientID: cmp.Or(t.option("id"), t.args[0]), Username: t.option("user"), Timeout: *taskTimeout, KeepAlive: -1}
	if file := t.option("secret"); file != "" {
		o.Password = []byte(t.secret(file))
	} else if o.Username != "" {
		o.Password = []byte(cmp.Or(t.option("password"), password))
	}
	if t.has("v3") {
		o.Version = packets.V311
	}
	if t.has("durable") {
		o.KeepSession, o.Properties.SessionExpiryInterval = true, math.MaxUint32
	}
	if t.has("small") {
		o.Properties.MaximumPacketSize = smallPacketSize
	}
	scheme := cmp.Or(t.option("scheme"), "mqtt")
	if exists(t.node.path("certs/ca.pem")) {
		o.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		o.TLS.RootCAs.AppendCertsFromPEM([]byte(readFile(t.t, t.node.path("certs/ca.pem"))))
	}
	if name := t.option("cert"); name != "" {
		scheme, o.TLS.Certificates = "mqtts", []tls.Certificate{t.loadCertificate(name).TLS()}
	}
	o.URL = scheme + "://" + t.address(cmp.Or(t.option("port"), t.node.name))
	if address := t.option("address"); address != "" {
		o.URL = scheme + "://" + address
	}
	if t.has("ipv6") {
		o.URL = strings.Replace(o.URL, "127.0.0.1", "[::1]", 1)
	}
	return o
}

// outcome returns the reason code of a refusal. Reason Strings may change.
func (t *task) outcome(err error) string {
	if err == nil {
		return ok
	}
	if code, refused := errors.AsType[packets.Code](err); refused {
		t.detail = err.Error()
		return fmt.Sprintf("refused with 0x%02X", byte(code))
	}
	return t.failed(err)
}

func (t *task) login(ctx context.Context) string {
	result := t.connect(ctx)
	t.disconnect(ctx)
	return result
}

func (t *task) disconnect(ctx context.Context) string {
	d := t.devices[t.args[0]]
	if d == nil {
		return notConnected
	}
	return t.outcome(d.Disconnect(ctx, 0))
}

func (t *task) subscribe(ctx context.Context) string {
	d := t.devices[t.args[0]]
	if d == nil {
		return notConnected
	}
	codes, err := d.Subscribe(ctx, packets.Properties{}, packets.Subscription{Filter: t.args[1], QoS: t.qos("2")})
	if err == nil && codes[0].Failed() {
		err = codes[0]
	}
	return t.outcome(err)
}

func (t *task) qos(fallback string) byte {
	qos, err := strconv.ParseUint(cmp.Or(t.option("qos"), fallback), 10, 2)
	must(t.t, err)
	return byte(qos)
}

func (t *task) publish(ctx context.Context) string {
	d := t.devices[t.args[0]]
	if d == nil {
		return notConnected
	}
	pk := packets.Publish{Topic: t.args[1], QoS: t.qos("1"), Retain: t.has("retain"), Dup: t.has("dup")}
	pk.Properties.ResponseTopic = t.option("response")
	size, err := strconv.Atoi(cmp.Or(t.option("size"), "0"))
	must(t.t, err)
	for _, payload := range expandRange(t.args[2]) {
		pk.Payload = []byte(payload + strings.Repeat(" ", max(size-len(payload), 0)))
		if err := d.Publish(ctx, &pk); err != nil {
			return t.outcome(err)
		}
	}
	return ok
}

// reject connects a worker that answers one message with a negative acknowledgment and a Reason String.
func (t *task) reject(ctx context.Context) string {
	qos := t.qos("1")
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.address(t.node.name))
	must(t.t, err)
	worker, connect := mqtttest.NewClient(t.t, conn, packets.V5), mqtttest.Connect(t.args[0])
	if t.has("durable") {
		connect.CleanStart, connect.Properties.SessionExpiryInterval = false, math.MaxUint32
	}
	worker.Send(connect)
	mqtttest.Expect[*packets.Connack](worker)
	worker.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: t.args[1], QoS: qos}}})
	mqtttest.Expect[*packets.Suback](worker)
	pk := mqtttest.Expect[*packets.Publish](worker)
	code, reason := packets.ErrPayloadFormatInvalid, packets.Properties{ReasonString: t.args[2]}
	if pk.QoS == 2 {
		worker.Send(&packets.Pubrec{PacketID: pk.PacketID, Code: code, Properties: reason})
	} else {
		worker.Send(&packets.Puback{PacketID: pk.PacketID, Code: code, Properties: reason})
	}
	worker.Disconnect(packets.CodeSuccess)
	return string(pk.Payload)
}
