package migrate

import (
	"cmp"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// gmqttdFile is the configuration of gmqttd, the program that gmqtt has had since
// 2020, with its defaults: config/config.go and config/mqtt.go there.
type gmqttdFile struct {
	listeners []gmqttdListener
	http      []gmqttdAPI
	mqtt      gmqttdOptions
	store     string
	redis     struct {
		addr, password string
		database       int64
	}
	order         []string
	level, format string
}

type gmqttdListener struct {
	address string
	tls     gmqttdTLS
	path    string // the WebSocket path; "" for a plain listener
}

type gmqttdAPI struct {
	address string
	tls     gmqttdTLS
}

// gmqttdTLS are the files for TLS, if there is a certificate.
type gmqttdTLS struct {
	ca, cert, key string
	verify        bool
}

type gmqttdOptions struct {
	sessionExpiry, messageExpiry         time.Duration
	packetSize                           int64
	receiveMaximum, keepAlive, aliases   uint16
	ids, wildcards, shared, retain, qos0 bool
	qos                                  byte
	queue                                int
	inflight                             uint16
	allowEmptyClientID                   bool
}

func (g *gmqttdFile) keys() config.Keys {
	skip := func(name string) config.Key { return ignored(name) }
	return config.Keys{
		key("listeners", config.ListOf("listener", &g.listeners, (*gmqttdListener).keys, func() []gmqttdListener { return nil })),
		group("api", skip("grpc"), key("http", config.ListOf("endpoint", &g.http, (*gmqttdAPI).keys, func() []gmqttdAPI { return nil }))),
		group("mqtt", g.mqtt.keys()...),
		group("persistence",
			key("type", config.Choice(&g.store, "memory", "memory", "redis")),
			group("redis",
				key("addr", config.AnyText(&g.redis.addr, "127.0.0.1:6379", "an address such as localhost:6379")),
				key("password", config.AnyText(&g.redis.password, "", "a string")),
				key("database", config.Number(&g.redis.database, 0, 0, math.MaxInt32)),
				skip("max_idle"), skip("max_active"), skip("idle_timeout"),
			),
		),
		key("plugin_order", config.Words(&g.order, "plugin names", nil)),
		group("log",
			key("level", config.Choice(&g.level, "info", "debug", "info", "warn", "error")),
			key("format", config.Choice(&g.format, "text", "text", "json")),
			skip("dump_packet"),
		),
		skip("plugins"), skip("topic_alias_manager"), skip("pid_file"), skip("config_dir"), skip("gRPC"),
	}
}

func (l *gmqttdListener) keys() config.Keys {
	return config.Keys{
		key("address", config.AnyText(&l.address, "", "an address such as :1883")),
		group("tls", l.tls.keys()...),
		group("websocket", key("path", config.AnyText(&l.path, "", "a path"))),
	}
}

func (a *gmqttdAPI) keys() config.Keys {
	return config.Keys{key("address", config.AnyText(&a.address, "", "an address such as tcp://127.0.0.1:8083")), ignored("map"), group("tls", a.tls.keys()...)}
}

func (t *gmqttdTLS) keys() config.Keys {
	return config.Keys{
		key("cacert", config.File(&t.ca, "")),
		key("cert", config.File(&t.cert, "")),
		key("key", config.File(&t.key, "")),
		key("verify", config.Boolean(&t.verify, false)),
	}
}

// applyTo copies the TLS settings to c, if there is a certificate.
func (t *gmqttdTLS) applyTo(c *config.Certificates) {
	if t.cert == "" {
		return
	}
	c.CertFile, c.KeyFile = t.cert, t.key
	if t.verify {
		c.CAFile, c.VerifyClient = t.ca, config.Required
	}
}

func (o *gmqttdOptions) keys() config.Keys {
	skip := func(name string) config.Key { return ignored(name) }
	return config.Keys{
		key("session_expiry", config.Duration(&o.sessionExpiry, 2*time.Hour, 0, math.MaxUint32*time.Second, 1)),
		key("message_expiry", config.Duration(&o.messageExpiry, 2*time.Hour, 0, math.MaxUint32*time.Second, 1)),
		key("max_packet_size", config.Number(&o.packetSize, config.MaxPacketSize, 0, math.MaxUint32)),
		key("server_receive_maximum", config.Number(&o.receiveMaximum, 100, 0, math.MaxUint16)),
		key("max_keepalive", config.Number(&o.keepAlive, 300, 0, math.MaxUint16)),
		key("topic_alias_maximum", config.Number(&o.aliases, 10, 0, math.MaxUint16)),
		key("subscription_identifier_available", config.Boolean(&o.ids, true)),
		key("wildcard_subscription_available", config.Boolean(&o.wildcards, true)),
		key("shared_subscription_available", config.Boolean(&o.shared, true)),
		key("maximum_qos", config.Number(&o.qos, 2, 0, 2)),
		key("retain_available", config.Boolean(&o.retain, true)),
		key("max_queued_messages", config.Number(&o.queue, 0, 0, math.MaxInt32)), // its default would drop acknowledged messages
		key("max_inflight", config.Number(&o.inflight, 100, 0, math.MaxUint16)),
		key("queue_qos0_messages", config.Boolean(&o.qos0, true)),
		key("allow_zero_length_clientid", config.Boolean(&o.allowEmptyClientID, true)),
		skip("session_expiry_check_timer"), skip("session_expiry_check_interval"), skip("inflight_expiry"), skip("delivery_mode"),
	}
}

// isGMQTTD reports whether a gmqtt file is for gmqttd rather than the original broker.
func isGMQTTD(text []byte) bool {
	for line := range strings.Lines(string(text)) {
		name, _, _ := strings.Cut(line, ":")
		if slices.Contains(new(gmqttdFile).keys().Names(), name) {
			return true
		}
	}
	return false
}

// gmqttd imports a gmqttd configuration file.
func (im *importer) gmqttd(text []byte) error {
	var g gmqttdFile
	given, err := config.Decode(im.File, text, g.keys())
	if err != nil {
		return err
	}
	c := im.Config
	c.Access.Anonymous = config.Everybody
	im.note("access.anonymous", "Without its auth plugin, gmqtt allows all clients. Linnet's default is loopback, which allows only clients on localhost.")
	c.Log.Level, c.Log.Format = g.level, g.format
	im.gmqttdListeners(&g)
	im.gmqttdOptions(&g.mqtt)
	if g.store == "redis" {
		c.Store.Engine = config.Redis
		c.Store.RedisURL = RedisURL(g.redis.addr, "", g.redis.password, g.redis.database)
		im.skipMinor("persistence: data stored by gmqtt is not imported, because its record format is different.")
	}
	for _, api := range g.http {
		address, isTCP := strings.CutPrefix(api.address, "tcp://")
		if _, _, err := net.SplitHostPort(address); err != nil || !isTCP && strings.Contains(address, "://") {
			im.skipMinor("api.http %s: the management API requires a TCP address such as 127.0.0.1:8083.", api.address)
			continue
		}
		c.Admin.Address = address
		api.tls.applyTo(&c.Admin.TLS)
		im.openAdmin("api.http")
		im.skipMinor("api.http: Linnet's management API has different routes; see docs/reference/rest.md.")
		break
	}
	if slices.Contains(g.order, "federation") {
		im.skipImportant("plugin federation: messages do not reach the clients of other nodes. Use a bridge (docs/guides/bridge-mqtt.md) or a cluster (docs/scale/cluster.md).")
	}
	for _, name := range g.order {
		if !slices.Contains([]string{"prometheus", "admin", "federation"}, name) { // the auth plugin, or a custom one
			im.closeAllListeners(restriction("the plugin "+name, "access.password_file"))
		}
	}
	if given("plugins.prometheus") || slices.Contains(g.order, "prometheus") {
		im.skipMinor("plugin prometheus: metrics are served at /metrics on the management API.")
	}
	return nil
}

func (im *importer) gmqttdListeners(g *gmqttdFile) {
	if len(g.listeners) == 0 {
		g.listeners = []gmqttdListener{{address: "0.0.0.0:1883"}, {address: "0.0.0.0:8883", path: "/"}}
	}
	im.Config.Listeners = nil
	for _, from := range g.listeners {
		l, path := im.addListener(config.NewListener("", protocolOf(from.path != "", from.tls.cert != ""), from.address))
		from.tls.applyTo(&l.TLS)
		if from.path != "" {
			l.Path, l.Origins = from.path, []string{"*"}
			im.note(path+".origins", "gmqtt allows WebSocket connections from any origin. Consider listing only the origins of your own web pages.")
		}
	}
}

func (im *importer) gmqttdOptions(o *gmqttdOptions) {
	c, q := &im.Config.Capabilities, &im.Config.Queues
	c.MaximumSessionExpiryInterval = o.sessionExpiry.Truncate(time.Second)
	q.MaximumDurableQueueAge = o.messageExpiry.Truncate(time.Second)
	c.MaximumPacketSize = uint32(max(min(cmp.Or(o.packetSize, config.MaxPacketSize), config.MaxPacketSize), 16))
	c.ReceiveMaximum, c.MaximumInflight = cmp.Or(o.receiveMaximum, math.MaxUint16), cmp.Or(o.inflight, math.MaxUint16)
	c.ServerKeepAlive = time.Duration(o.keepAlive) * time.Second
	c.TopicAliasMaximum, c.MaximumQoS, c.RetainAvailable = o.aliases, o.qos, o.retain
	c.SubscriptionIdentifierAvailable, c.WildcardSubscriptionAvailable, c.SharedSubscriptionAvailable = o.ids, o.wildcards, o.shared
	q.MaximumMessages, q.MaximumDurableQueueMessages = o.queue, o.queue
	q.QoS0 = o.qos0
	if !o.allowEmptyClientID {
		im.warn("mqtt.allow_zero_length_clientid: clients that connect without a client ID are assigned one.")
	}
}
