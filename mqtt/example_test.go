package mqtt_test

// The overview in doc.go leads to these examples. They use no helper from another file, so that the documentation
// can show each one as a complete program.

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/bolt"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A broker that runs until it is interrupted, and then shuts down gracefully.
func ExampleServer_Run() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	server := mqtt.New(&mqtt.Options{
		Hooks:     []any{new(auth.AllowHook)},
		Listeners: []mqtt.Listener{listeners.NewTCP("tcp", "127.0.0.1:0", nil)},
	})
	defer server.Close()
	stop() // in place of Ctrl-C
	fmt.Println("stopped:", server.Run(ctx))
	// Output: stopped: <nil>
}

// A broker that serves in the background, and tells its clients when it stops.
func ExampleServer_Shutdown() {
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	server := mqtt.New(&mqtt.Options{
		Listeners: []mqtt.Listener{tcp},
		Hooks:     []any{new(auth.AllowHook)},
	})
	defer server.Close()
	if err := server.Serve(); err != nil {
		panic(err)
	}
	sensor := connectTo(tcp, "sensor", "")
	received := make(chan packets.Code, 1)
	go func() {
		defer sensor.Close()
		received <- mqtttest.Expect[*packets.Disconnect](sensor).Code
	}()

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	fmt.Println("stopped:", server.Shutdown(ctx))
	fmt.Println("DISCONNECT:", <-received)
	// Output:
	// stopped: <nil>
	// DISCONNECT: server shutting down
}

// A TLS listener, and a client that verifies its certificate.
func ExampleServer_AddListener() {
	server := mqtt.New(&mqtt.Options{Hooks: []any{new(auth.AllowHook)}})
	defer server.Close()
	certificate := localhostCertificate() // in a real program, tls.LoadX509KeyPair
	listener := listeners.NewTLS("tls", "127.0.0.1:0", &listeners.Config{
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}},
	})
	if err := server.AddListener(listener); err != nil {
		panic(err)
	}
	if err := server.Serve(); err != nil {
		panic(err)
	}

	trusted := x509.NewCertPool()
	trusted.AddCert(certificate.Leaf)
	conn, err := tls.Dial("tcp", listener.Address(), &tls.Config{RootCAs: trusted, ServerName: "localhost"})
	if err != nil {
		panic(err)
	}
	sensor := connectOver(conn, "sensor", "")
	defer sensor.Close()
	fmt.Println(listener.Protocol(), sensor.Connack.Code)
	// Output: tls success
}

// The program checks passwords itself.
func ExampleHookFuncs_login() {
	passwords := map[string]string{"ann": "correct horse"}
	login := func(_ *mqtt.Client, username string, password []byte) bool {
		right, known := passwords[username]
		return known && subtle.ConstantTimeCompare(password, []byte(right)) == 1
	}
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	server := mqtt.New(&mqtt.Options{
		Listeners: []mqtt.Listener{tcp},
		Hooks:     []any{mqtt.HookFuncs{OnLogin: login}},
	})
	defer server.Close()
	if err := server.Serve(); err != nil {
		panic(err)
	}

	for _, password := range []string{"correct horse", "guess"} {
		ann := connectTo(tcp, "ann", password)
		fmt.Printf("%s: %v\n", password, ann.Connack.Code)
		ann.Close()
	}
	// Output:
	// correct horse: success
	// guess: bad user name or password
}

// adminOnlySecrets is a hook that reserves the topics under secret/ for the user admin.
type adminOnlySecrets struct{}

// OnACLCheck gets the topic of a PUBLISH or of a delivery, or a filter of a SUBSCRIBE.
func (adminOnlySecrets) OnACLCheck(c *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
	if c.Username() == "admin" || !strings.HasPrefix(topic, "secret/") {
		return mqtt.Allow, nil
	}
	return mqtt.Deny, nil
}

// The guest may subscribe to #, but does not receive the secrets.
func ExampleACLChecker() {
	passwords := map[string]string{"admin": "correct horse", "guest": "welcome"}
	login := func(_ *mqtt.Client, username string, password []byte) bool {
		right, known := passwords[username]
		return known && subtle.ConstantTimeCompare(password, []byte(right)) == 1
	}
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	server := mqtt.New(&mqtt.Options{
		Listeners: []mqtt.Listener{tcp},
		Hooks:     []any{mqtt.HookFuncs{OnLogin: login}, adminOnlySecrets{}},
	})
	defer server.Close()
	if err := server.Serve(); err != nil {
		panic(err)
	}
	admin := connectTo(tcp, "admin", "correct horse")
	defer admin.Close()
	guest := connectTo(tcp, "guest", "welcome")
	defer guest.Close()

	admin.Publish("secret/key", "retained secret", 1, true)
	fmt.Println("subscribe to secret/key:", guest.Subscribe("secret/key", 1))
	fmt.Println("subscribe to #:", guest.Subscribe("#", 1))
	admin.Publish("secret/key", "live secret", 1, false)
	admin.Publish("news", "hello", 1, false)
	fmt.Printf("first message: %s\n", guest.Message().Payload)
	// Output:
	// subscribe to secret/key: not authorized
	// subscribe to #: granted qos 1
	// first message: hello
}

func ExampleServer_SubscribeFunc() {
	server := mqtt.New(nil)
	defer server.Close()
	stop, err := server.SubscribeFunc("sensors/#", func(pk *packets.Publish) {
		fmt.Printf("%s: %s\n", pk.Topic, pk.Payload)
	})
	if err != nil {
		panic(err)
	}
	defer stop()
	if err := server.Publish("sensors/kitchen", []byte("21.5"), false, 1); err != nil {
		panic(err)
	}
	// Output: sensors/kitchen: 21.5
}

// auditor is a hook that publishes the size of every message.
type auditor struct{ server *mqtt.Server }

func (a *auditor) Attach(s *mqtt.Server) { a.server = s }

func (a *auditor) OnPublished(_ *mqtt.Client, pk *packets.Publish) {
	size := &packets.Publish{Topic: "sizes/" + pk.Topic, Payload: fmt.Append(nil, len(pk.Payload))}
	if err := a.server.PublishFrom(a, size); err != nil {
		fmt.Println(err) //nolint:forbidigo // the output of the example
	}
}

// The hook's OnPublished calls server.PublishFrom(hook, ...), and is not called for that message.
func ExampleServer_PublishFrom() {
	server := mqtt.New(&mqtt.Options{Hooks: []any{new(auditor)}})
	defer server.Close()
	server.SubscribeFunc("#", func(pk *packets.Publish) { fmt.Printf("%s: %s\n", pk.Topic, pk.Payload) })
	server.Publish("door", []byte("open"), false, 0)
	// Output:
	// door: open
	// sizes/door: 4
}

// presenceEvents is a hook that reports when clients connect and disconnect.
type presenceEvents chan string

func (events presenceEvents) OnSessionEstablished(c *mqtt.Client, _ *packets.Connect) {
	events <- c.ID() + " is online"
}

func (events presenceEvents) OnDisconnect(c *mqtt.Client, _ error, _ bool) {
	events <- c.ID() + " is offline"
}

// The program tracks which clients are online, lists them, and disconnects one.
func ExampleOnDisconnect() {
	events := make(presenceEvents, 16) // keep reading: a hook that blocks holds up its client
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	server := mqtt.New(&mqtt.Options{
		Listeners: []mqtt.Listener{tcp},
		Hooks:     []any{new(auth.AllowHook), events},
	})
	defer server.Close()
	if err := server.Serve(); err != nil {
		panic(err)
	}

	sensor := connectTo(tcp, "sensor", "")
	defer sensor.Close()
	fmt.Println(<-events)
	for c := range server.Clients() {
		fmt.Println("disconnecting", c.ID())
		if err := server.Disconnect(c.ID(), packets.ErrAdministrativeAction, "maintenance"); err != nil {
			panic(err)
		}
	}
	fmt.Println(<-events)
	// Output:
	// sensor is online
	// disconnecting sensor
	// sensor is offline
}

// compactJSON is a hook that rejects payloads that are not JSON, and removes the white space from the others.
type compactJSON struct{}

func (compactJSON) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	var compact bytes.Buffer
	if json.Compact(&compact, pk.Payload) != nil {
		return nil, packets.ErrPayloadFormatInvalid
	}
	pk.Payload = compact.Bytes()
	return pk, nil
}

// A hook changes one message and rejects another. An MQTT 5.0 publisher gets the Reason Code in its PUBACK.
func ExampleOnPublish() {
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	server := mqtt.New(&mqtt.Options{
		Listeners: []mqtt.Listener{tcp},
		Hooks:     []any{new(auth.AllowHook), compactJSON{}},
	})
	defer server.Close()
	if err := server.Serve(); err != nil {
		panic(err)
	}
	stop, err := server.SubscribeFunc("readings", func(pk *packets.Publish) { fmt.Printf("delivered: %s\n", pk.Payload) })
	if err != nil {
		panic(err)
	}
	defer stop()

	sensor := connectTo(tcp, "sensor", "")
	defer sensor.Close()
	sensor.Publish("readings", `{ "celsius": 21.5 }`, 1, false)
	sensor.Send(&packets.Publish{Topic: "readings", Payload: []byte("warm"), QoS: 1, PacketID: sensor.PacketID()})
	fmt.Println("rejected:", mqtttest.Expect[*packets.Puback](sensor).Code)
	// Output:
	// delivered: {"celsius":21.5}
	// rejected: payload format invalid
}

// A retained message survives a restart. The engines pebble (the default), badger and redis are opened like bolt.
func ExampleStore() {
	dir, err := os.MkdirTemp("", "linnet")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	start := func() *mqtt.Server {
		store, err := bolt.NewStore(bolt.Options{Dir: dir}, storage.Options{})
		if err != nil {
			panic(err)
		}
		server := mqtt.New(&mqtt.Options{Store: store, Hooks: []any{new(auth.AllowHook)}})
		if err := server.Serve(); err != nil {
			panic(err)
		}
		return server
	}

	server := start()
	if err := server.Publish("heating/target", []byte("20"), true, 1); err != nil {
		panic(err)
	}
	if err := server.Close(); err != nil { // also closes the store
		panic(err)
	}

	server = start()
	defer server.Close()
	if m, ok := server.RetainedMessage("heating/target"); ok {
		fmt.Printf("after the restart: %s\n", m.Packet().Payload)
	}
	// Output: after the restart: 20
}

// Limits on clients, payloads, queues and memory. Unset fields keep their defaults.
func ExampleCapabilities() {
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	server := mqtt.New(&mqtt.Options{
		Listeners:    []mqtt.Listener{tcp},
		Hooks:        []any{new(auth.AllowHook)},
		Capabilities: mqtt.Capabilities{MaximumClients: 1, MaximumPayloadSize: 1024, MaximumQueueMessages: 10_000},
		MemoryBudget: 256 << 20,
	})
	defer server.Close()
	if err := server.Serve(); err != nil {
		panic(err)
	}

	camera := connectTo(tcp, "camera", "")
	defer camera.Close()
	camera.Send(&packets.Publish{Topic: "images", Payload: make([]byte, 2000), QoS: 1, PacketID: camera.PacketID()})
	fmt.Println("large payload:", mqtttest.Expect[*packets.Puback](camera).Code)
	second := connectTo(tcp, "second", "")
	defer second.Close()
	fmt.Println("second client:", second.Connack.Code)
	// Output:
	// large payload: payload format invalid
	// second client: server busy
}

// The log and the statistics show why a client cannot connect: this server has no authentication hook.
func ExampleServer_Stats() {
	var log bytes.Buffer // in a real program, os.Stderr
	tcp := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	server := mqtt.New(&mqtt.Options{
		Listeners: []mqtt.Listener{tcp},
		Logger:    slog.New(slog.NewJSONHandler(&log, nil)),
	})
	defer server.Close()
	if err := server.Serve(); err != nil {
		panic(err)
	}
	sensor := connectTo(tcp, "sensor", "")
	defer sensor.Close()
	sensor.ExpectClosed()

	stats := server.Stats()
	fmt.Println("connected:", stats.ClientsConnected, "denied:", stats.Denied["connect"])
	if err := server.Close(); err != nil {
		panic(err)
	}
	for line := range bytes.Lines(log.Bytes()) {
		var entry struct{ Msg, Err string }
		if err := json.Unmarshal(line, &entry); err != nil {
			panic(err)
		}
		if entry.Err != "" {
			fmt.Printf("%s: %s\n", entry.Msg, entry.Err)
		}
	}
	// Output:
	// connected: 0 denied: 1
	// connection closed: client error: not authorized: no authentication hook is installed, so all clients are refused
}

// connectTo connects a client to a listener.
func connectTo(tcp *listeners.TCP, username, password string) *mqtttest.Client {
	conn, err := net.Dial("tcp", tcp.Address())
	if err != nil {
		panic(err)
	}
	return connectOver(conn, username, password)
}

// connectOver sends a CONNECT whose ClientID is the username, and waits for the CONNACK.
func connectOver(conn net.Conn, username, password string) *mqtttest.Client {
	c := mqtttest.NewClient(panickingT{}, conn, packets.V5)
	c.Send(&packets.Connect{Version: packets.V5, ClientID: username, Username: username, Password: []byte(password)})
	c.Connack = mqtttest.Expect[*packets.Connack](c)
	return c
}

// panickingT replaces the *testing.T that package mqtttest needs, since examples have none.
type panickingT struct{ testing.TB }

func (panickingT) Helper()                           {}
func (panickingT) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (panickingT) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// localhostCertificate creates a self-signed certificate.
func localhostCertificate() tls.Certificate {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		panic(err)
	}
	template := &x509.Certificate{DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		panic(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		panic(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}
}
