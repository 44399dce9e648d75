package migrate

import (
	"math"
	"net"
	"regexp"
	"strconv"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// gmqttFile is the configuration of gmqtt's built-in broker, 2018.
type gmqttFile struct {
	retry       int64 // seconds
	inflight    int64
	queueQoS0   bool
	queue       int64
	cpu, memory string
	logging     bool
	http        struct {
		addr  string
		users []config.Pair
	}
	listeners []gmqttListener
}

type gmqttListener struct{ protocol, addr, cert, key string }

func (g *gmqttFile) keys() config.Keys {
	return config.Keys{
		key("delivery_retry_interval", config.Number(&g.retry, 20, 0, 86_400)),
		key("max_inflight_messages", config.Number(&g.inflight, 20, 0, math.MaxInt32)),
		key("queue_qos0_messages", config.Boolean(&g.queueQoS0, true)),
		key("max_msgqueue_messages", config.Number(&g.queue, 0, 0, math.MaxInt32)),
		group("profile", key("cpu", config.File(&g.cpu, "")), key("mem", config.File(&g.memory, ""))),
		key("logging", config.Boolean(&g.logging, false)),
		group("http_server", key("addr", config.AnyText(&g.http.addr, "", "an address such as :8080")), key("user", config.Pairs(&g.http.users, "passwords"))),
		key("listener", config.ListOf("listener", &g.listeners, (*gmqttListener).keys, func() []gmqttListener { return nil })),
	}
}

func (l *gmqttListener) keys() config.Keys {
	return config.Keys{
		key("protocol", config.Choice(&l.protocol, "mqtt", "mqtt", "websocket", "websockets")),
		key("addr", config.AnyText(&l.addr, "", "an address such as :1883")),
		key("certfile", config.File(&l.cert, "")),
		key("keyfile", config.File(&l.key, "")),
	}
}

// wrappedComment is a comment whose second line has lost its #, like one in the
// sample in gmqtt's documentation. It is not a key: those begin with lowercase
// letters.
var wrappedComment = regexp.MustCompile(`(?m)^(#.*\n)([A-Z][^:\n]*)$`)

// gmqtt imports a gmqtt configuration file.
func (im *importer) gmqtt(text []byte) error {
	if isGMQTTD(text) {
		return im.gmqttd(text)
	}
	var g gmqttFile
	text = wrappedComment.ReplaceAll(text, []byte("$1# $2"))
	if _, err := config.Decode(im.File, text, g.keys()); err != nil {
		return err
	}
	c := im.Config
	c.Access.Anonymous = config.Everybody
	im.note("access.anonymous", "gmqtt's built-in broker allows all clients. Linnet's default is loopback, which allows only clients on localhost.")
	im.gmqttLimits(&g)
	c.Profile = config.Profile{CPUFile: g.cpu, MemoryFile: g.memory}
	if g.logging {
		c.Log.Level = "debug"
		im.note("log.level", "gmqtt's logging shows every packet. Linnet's debug level logs client activity, but not every packet.")
	}
	im.gmqttListeners(&g)
	im.gmqttAPI(&g)
	return nil
}

// gmqttAPI imports http_server as the management API. The only listener it can share a port with is a
// WebSocket listener without TLS.
func (im *importer) gmqttAPI(g *gmqttFile) {
	if g.http.addr == "" {
		return
	}
	for i := range g.listeners {
		l := &g.listeners[i]
		if l.addr != g.http.addr {
			continue
		}
		if im.Config.Listeners[i].Protocol != config.WebSocket {
			im.skipMinor("http_server.addr: %s is also used by the %s listener. The management API has its own port, admin.address, which defaults to %s.", g.http.addr, l.protocol, config.DefaultAdmin)
			im.gmqttUsers(g)
			return
		}
		im.Config.Admin.Address = g.http.addr
		im.warnOpenAdmin("http_server")
		im.note("admin.address", "The management API, including gmqtt's routes, shares the port of the WebSocket listener, as in gmqtt's documentation, and "+
			"is not encrypted. Linnet's default is %s, which is reachable from localhost only.", config.DefaultAdmin)
		im.gmqttUsers(g)
		return
	}
	if _, _, err := net.SplitHostPort(g.http.addr); err != nil {
		im.skipMinor("http_server.addr: %s is not a valid address such as :9090, so admin.address keeps its default.", g.http.addr)
		return
	}
	im.Config.Admin.Address = g.http.addr
	im.warnOpenAdmin("http_server")
	im.note("admin.address", "The management API includes gmqtt's routes and is not encrypted unless admin.tls specifies a certificate. Linnet's default "+
		"is %s, which is reachable from localhost only.", config.DefaultAdmin)
	im.gmqttUsers(g)
}

// gmqttUsers imports the users of the management API.
func (im *importer) gmqttUsers(g *gmqttFile) {
	for _, user := range g.http.users {
		switch why := config.LoginNameProblem(user.Name); {
		case why != "":
			im.skipMinor("http_server.user %s: %s.", strconv.Quote(user.Name), why)
		case user.Text == "":
			im.skipMinor("http_server.user %s: the password is empty.", strconv.Quote(user.Name))
		default:
			short := len(user.Text) < config.MinPasswordLength
			im.Config.Admin.Users = append(im.Config.Admin.Users, config.AdminUser{Name: user.Name, Password: config.NewSecret(user.Text), Loopback: short})
			if short {
				im.warn("http_server.user %q: the password is shorter than %d characters and easy to guess, so this user can log in from localhost only.", user.Name, config.MinPasswordLength)
				im.trustLoopback()
			}
			im.note("admin.users", "The users from http_server. They have more permissions in Linnet, because its management API has more features. Use "+
				"password_file to keep passwords out of this file.")
		}
	}
}

// trustLoopback treats requests from a loopback address as local, which users with loopback: true need.
func (im *importer) trustLoopback() {
	trusted, path := &im.Config.Admin.ProxyTrusted, "admin.proxy_trusted"
	for i := range im.Config.Listeners {
		if l := &im.Config.Listeners[i]; l.Address == im.Config.Admin.Address && l.Protocol == config.WebSocket {
			trusted, path = &l.ProxyTrusted, config.Element("listeners", i)+".proxy_trusted"
		}
	}
	*trusted = []string{"127.0.0.0/8", "::1/128"}
	im.note(path, "Required for users with loopback: true. Remove it if a local HTTP proxy forwards requests without X-Forwarded-For or Forwarded, "+
		"because the proxy's clients would be treated as local.")
}

func (im *importer) gmqttLimits(g *gmqttFile) {
	c := im.Config
	c.Sessions.RetryInterval = time.Duration(g.retry) * time.Second
	im.note("sessions.retry_interval", "Applies only to MQTT 3.x clients, because MQTT 5.0 does not allow such retries.")
	c.Capabilities.MaximumInflight = uint16(g.inflight)
	if g.inflight == 0 || g.inflight > math.MaxUint16 {
		c.Capabilities.MaximumInflight = math.MaxUint16
	}
	if g.queue > 0 { // 0 is unlimited; gmqtt's default is left out, because it drops acknowledged messages
		c.Queues.MaximumMessages, c.Queues.MaximumDurableQueueMessages, c.Queues.Policy = int(g.queue), int(g.queue), "drop_oldest"
	}
	c.Queues.QoS0 = g.queueQoS0
	im.note("queues.qos0_messages", "gmqtt 2018 ignores queue_qos0_messages and always queues QoS 0 messages.")
}

func (im *importer) gmqttListeners(g *gmqttFile) {
	im.Config.Listeners = nil
	if len(g.listeners) == 0 {
		g.listeners = []gmqttListener{{protocol: "mqtt", addr: ":1883"}}
	}
	for _, from := range g.listeners {
		web := from.protocol != "mqtt"
		l, path := im.addListener(config.NewListener("", protocolOf(web, from.cert != ""), from.addr))
		l.TLS.CertFile, l.TLS.KeyFile = from.cert, from.key
		if web {
			im.openWebSocket(l, path)
		}
	}
}
