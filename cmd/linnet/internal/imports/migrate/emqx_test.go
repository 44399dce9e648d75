package migrate_test

import (
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// export was made by export.escript beside it, which says what is in it.
const export = "testdata/emqx/export.tar.gz"

// installation is a directory of EMQX's.
type installation struct {
	conf     string
	files    map[string]string // by their paths below it
	environ  []string
	exported bool // the export is named, too
}

const builtIn = "{mechanism = password_based, backend = built_in_database, password_hash_algorithm {name = sha256, salt_position = suffix}}"

// noWebSocket leaves no listener at which a proxy could hide addresses.
const noWebSocket = "listeners.ws.default.enable = false\n"

func (in installation) run(t *testing.T) (*config.Config, error) {
	t.Helper()
	dir := t.TempDir()
	files := map[string]string{"etc/emqx.conf": in.conf, "etc/acl.conf": "{allow, all}.", "data/configs/cluster.hocon": ""}
	maps.Copy(files, in.files)
	writeFiles(t, dir, files)
	names := []string{filepath.Join(dir, "etc/emqx.conf")}
	if in.exported {
		names = append(names, export)
	}
	return migrate.ImportEMQX(filepath.Join(dir, "linnet"), in.environ, names...)
}

func (in installation) imported(t *testing.T) *config.Config {
	t.Helper()
	cfg, err := in.run(t)
	if err != nil {
		t.Fatalf("%v\n%s", err, in.conf)
	}
	return cfg
}

// broker decides as the program does with a configuration.
type broker struct {
	*mqtt.Server
	t       *testing.T
	clients sync.WaitGroup
}

func start(t *testing.T, cfg *config.Config) *broker {
	t.Helper()
	b := &broker{Server: mqtt.New(nil), t: t}
	a, err := access.Add(b.Server, cfg, slog.New(slog.DiscardHandler))
	if err == nil {
		err = b.Serve()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		b.Close()
		a.Close()
		b.clients.Wait()
	})
	return b
}

// who is a client at the listener tcp:default.
type who struct{ id, user, password, from string }

type connFrom struct {
	net.Conn
	from string
}

func (c connFrom) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(c.from), 1))
}

func (c connFrom) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1883} }

// connect returns nil for a client that is refused.
func (b *broker) connect(w who) *mqtttest.Client {
	here, there := net.Pipe()
	b.clients.Go(func() { b.EstablishConnection("tcp:default", connFrom{there, w.from}) })
	c, pk := mqtttest.NewClient(b.t, here, packets.V5), mqtttest.Connect(w.id)
	if w.user != "" {
		pk = mqtttest.Login(w.id, w.user, w.password)
	}
	if c.Send(pk); mqtttest.Expect[*packets.Connack](c).Code.Failed() {
		c.Close()
		return nil
	}
	return c
}

// may asks about "publish TOPIC" or "subscribe FILTER".
func may(c *mqtttest.Client, action, topic string) bool {
	if action == "subscribe" {
		c.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: topic, RetainHandling: 2}}})
		code := answer[*packets.Suback](c).Codes[0]
		c.Send(&packets.Unsubscribe{PacketID: 1, Filters: []string{topic}})
		answer[*packets.Unsuback](c)
		return !code.Failed()
	}
	c.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: 1})
	return !answer[*packets.Puback](c).Code.Failed()
}

// answer passes over messages, such as those below $SYS.
func answer[P packets.Packet](c *mqtttest.Client) P {
	for {
		if pk, ok := c.Receive().(P); ok {
			return pk
		}
	}
}

// What the settings become. A line of want is "key = value", or a part of what is missing.
func TestEMQXSettings(t *testing.T) {
	t.Parallel()
	const pg = `server = "db:5432", database = mqtt, username = emqx, password = "p@ss"`
	for _, tt := range []struct {
		name string
		in   installation
		want []string
	}{
		{"defaults", installation{}, []string{
			"listeners[0].id = tcp:default", "listeners[0].anonymous = everybody", "listeners[1].address = 0.0.0.0:8083", "listeners[2].id = ",
			"capabilities.maximum_packet_size = 1MiB", "access.order.otherwise = allow", "emqx.enabled = true",
			"delayed.enabled = true", "capabilities.exclusive_subscription_available = false",
		}},
		{"delayed messages and exclusive subscriptions", installation{conf: "delayed {enable = false, max_delayed_messages = 7}, mqtt.exclusive_subscription = true"}, []string{
			"delayed.enabled = false", "delayed.maximum_messages = 7", "capabilities.exclusive_subscription_available = true",
		}},
		{"Redis without is_superuser", installation{
			conf: `authentication = [{mechanism = password_based, backend = redis, server = "r:6379", cmd = "HMGET u:${username} password_hash"}]`,
		}, []string{"even though cmd does not read that field"}},
		{"files and variables in their order", installation{
			conf: "node {name = \"e@host\", data_dir = var}\nmqtt {max_inflight = 3, max_topic_levels = 3}\ninclude \"more.conf\"",
			files: map[string]string{
				"etc/base.hocon": "mqtt {max_qos_allowed = 1, max_mqueue_len = 1}", "var/configs/cluster.hocon": "mqtt {max_mqueue_len = 2, max_inflight = 2}",
				"etc/more.conf": "listeners.ws.default.enable = false\nmqtt.idle_timeout = 1m",
			},
			environ: []string{"EMQX_MQTT__MAX_TOPIC_LEVELS=4", "EMQX_LISTENERS__TCP__DEFAULT__BIND=[::1]:1", "EMQX_HOST=x"},
		}, []string{
			"capabilities.maximum_qos = 1", "queues.maximum_messages = 2", "capabilities.maximum_inflight = 3", "limits.topic_levels = 4",
			"limits.connect_timeout = 1m", "listeners[0].address = [::1]:1", "listeners[1].id = ", "emqx.node = e@host",
		}},
		{"certificates as usernames", installation{
			conf:  "mqtt.peer_cert_as_username = cn\nlisteners.ssl.default.ssl_options {verify = verify_peer, fail_if_no_peer_cert = true, versions = [tlsv1.3]}",
			files: map[string]string{"etc/certs/cert.pem": ""},
		}, []string{"listeners[1].tls.verify_client = required", "listeners[1].tls.identity = common_name", "listeners[1].tls.minimum_version = 1.3", "listeners[0].ignore_users = true"}},
		{"the depth of chains", installation{
			conf:  "listeners {ssl.default.ssl_options {verify = verify_peer, depth = 1}, wss.default.ssl_options {verify = verify_peer, depth = 10}}",
			files: map[string]string{"etc/certs/cert.pem": ""},
		}, []string{"has no equivalent. Listener ssl:default also accepts longer certificate chains"}},
		{"a rule by address, and WebSockets", installation{
			files: map[string]string{"etc/acl.conf": `{deny, {'or', [{ipaddrs, ["::1", "10.0.0.1"]}]}, all, ["#"]}.`},
		}, []string{"acl.conf:1 depends on the client's address, but behind a proxy, Linnet sees the proxy's address on ws:default"}},
		{"a ban by address, and WebSockets", installation{exported: true}, []string{"the ban of "}},
		{"a question with the address, and WebSockets", installation{
			conf: `authorization.sources = [{type = mysql, server = m, query = "SELECT * FROM acl WHERE ip = ${peerhost}"}]`,
		}, []string{"${peerhost} at "}},
		{"addresses from the PROXY protocol", installation{conf: "listeners.ws.default.proxy_protocol = true", exported: true}, nil},
		{"rewriting to $delayed", installation{
			conf: `rewrite = [{action = publish, source_topic = "a/#", re = "^a/(.+)$", dest_topic = "$delayed/5/$1"}]`,
		}, []string{"emqx.rewrite[0].to = $delayed/5/$1"}},
		{"QUIC and CoAP", installation{
			conf: `listeners {tcp.mine.bind = 1883, ws.default = marked_for_deletion, ssl.default.enable = false, wss.default.enable = false, quic.q.ssl_options.verify = verify_peer}
				gateway {stomp.enable = true, coap.listeners {udp.u.bind = 5683, dtls.d {mountpoint = "${endpoint_name}/", dtls_options.versions = ["dtlsv1.2"]}}}`,
			files: map[string]string{"etc/certs/cert.pem": ""},
		}, []string{
			"listeners[0].id = tcp:mine", "listeners[1].protocol = quic", "listeners[1].tls.verify_client = required", "listeners[2].id = coap:udp:u", "listeners[2].anonymous = everybody",
			"listeners[3].address = 127.0.0.1:5684", "listener coap:dtls:d: all clients are refused", "the stomp gateway",
		}},
		{"a mountpoint", installation{conf: `listeners.tcp.default.mountpoint = "a/${username}/${clientid}/"`}, []string{"listeners[0].mount_point = a/%u/%c/"}},
		{"a mountpoint that ACLs see", installation{conf: `authorization.include_mountpoint = true, gateway.coap {mountpoint = "c/", listeners.udp.u.bind = 5683}`}, []string{
			"listeners[2].mount_point = c/", "listeners[2].mount_point_in_acl = true",
		}},
		{"a mountpoint that lets users reach each other", installation{conf: `listeners.tcp.default.mountpoint = "${username}"`}, []string{"listener tcp:default: all clients are refused"}},
		{"CoAP with logins of its own", installation{conf: "gateway.coap {authentication {mechanism = jwt}, listeners.udp.u.bind = 5683}"}, []string{
			"listeners[2].anonymous = nobody", "listener coap:udp:u: all clients are refused",
		}},
		{"zones and rates", installation{
			conf: `zones.small.mqtt.max_packet_size = 64KB, listeners.tcp.z {bind = 1884, zone = small, messages_rate = "120/m", bytes_rate = "1MB/s"}`,
		}, []string{"capabilities.maximum_packet_size = 64KiB", "listeners[1].message_rate.per_second = 2", "listeners[1].byte_rate.per_second = 1MiB", "max_packet_size differs between zones"}},
		{"databases in their order", installation{
			conf: `
			authentication = [
				{mechanism = password_based, backend = redis, server = "r:6379", database = 1, cmd = "HMGET u:${username} password_hash salt is_superuser"},
				{mechanism = password_based, backend = postgresql, ` + pg + `, password_hash_algorithm {name = sha, salt_position = suffix}
				 query = """SELECT password_hash FROM u WHERE name = "${username}" LIMIT 1"""}]
			authorization.sources = [{type = mysql, server = m, database = d, query = "SELECT * FROM acl WHERE id = ${clientid}"}, {type = file}]`,
		}, []string{
			"access.order.users = redis, postgresql", "access.order.rights = mysql, acl_file", "access.redis.users_key = u", "access.postgresql.rights_query = none",
			"access.postgresql.users_query = SELECT password_hash FROM u WHERE name = ${username} LIMIT 1", "access.postgresql.password_hash = sha1", "access.postgresql.salt = behind",
		}},
		{"rights of a database that does not know every client", installation{
			conf: `
			listeners.tcp.default.enable_authn = false
			authentication = [{mechanism = password_based, backend = postgresql, ` + pg + `, query = "SELECT ${username}"}]
			authorization.sources = [{type = postgresql, ` + pg + `, query = "SELECT ${username}"}, {type = file}]`,
		}, []string{"access.order.rights = acl_file, postgresql", "access.order.otherwise = deny", "emqx.conf:4: postgresql authorizer: only partially imported"}},
		{"what clients expect", installation{
			conf: `
			rewrite = [{action = publish, source_topic = "a/#", re = "^a/(.+)$", dest_topic = "b/$1"}, {action = all, source_topic = c, re = c, dest_topic = d}]
			auto_subscribe.topics = [{topic = "c/${clientid}", qos = 1, nl = 1}]
			delayed.max_delayed_messages = 7, mqtt.exclusive_subscription = true`,
		}, []string{"delayed.maximum_messages = 7", "capabilities.exclusive_subscription_available = true", "ACL rules for these subscriptions in terms of d", "emqx.rewrite[0].filter = c", "emqx.rewrite[1].to = b/$1", "emqx.subscriptions[0].filter = c/${clientid}", "emqx.subscriptions[0].no_local = true"}},
		{"no limits", installation{conf: "mqtt {max_mqueue_len = 0, max_topic_levels = 0, shared_subscription_strategy = local}"}, []string{
			"queues.maximum_messages = none", "limits.topic_levels = none", "sessions.shared_strategy = random",
		}},
		{"a service whose certificate is not checked", installation{
			conf: `authentication = [{mechanism = password_based, backend = http, url = "https://h", request_timeout = 20s}]`,
		}, []string{"Linnet always verifies this server's certificate", "access.http.timeout = 20s"}},
		{"actions and sources without a rule", installation{
			conf: `
			connectors {mqtt.c.server = "c:1", kafka_producer.k.bootstrap_hosts = "k:9092", http.h.url = "http://h"}
			actions.kafka_producer.a {connector = k, local_topic = "k/#", parameters {
				topic = t, message.value = "${payload}", kafka_ext_headers = [{kafka_ext_header_key = from, kafka_ext_header_value = "${topic}"}]}}
			actions.http.b {connector = h, local_topic = "h/#", parameters.path = "/${topic}"}
			sources.mqtt.down {connector = c, parameters {topic = "cmd/#", local {topic = "from/${topic}", payload = "${payload}"}}}
			sources.mqtt.whole {connector = c, parameters {topic = "x", local.topic = y}}`,
		}, []string{
			"bridges[0].http.headers = content-type: application/json", "has a placeholder in its URL path", "actions.http.b sends the entire message as JSON",
			"rules[1].split = emqx(`SELECT * FROM \"k/#\"`, {action: \"kafka\", payload: \"${payload}\", \"properties.from\": \"${topic}\"})",
			"bridges[2].mqtt.topics[0].local_prefix = from/", "sources.mqtt.whole is active without a rule, but is not imported",
		}},
		{"rules and bridges", installation{
			conf: `
			connectors {http.web.url = "http://web/", mqtt.cloud {server = "cloud:8883", ssl.enable = true}, pgsql.db {` + pg + `}}
			actions.http.hook {connector = web, parameters {path = "/d", body = "${clientid} ${t}"}}
			actions.pgsql.rows {connector = db, parameters.sql = "INSERT INTO r VALUES (${t})"}
			sources.mqtt.down {connector = cloud, parameters.topic = "cmd/#"}
			rule_engine.rules {
				a {sql = "SELECT payload.t AS t, clientid FROM \"s/+\" WHERE t > 3", actions = ["http:hook", "pgsql:rows", {function = republish, args {topic = "hot/${clientid}", payload = "${t}"}}]}
				b {sql = "SELECT * FROM \"$bridges/mqtt:down\"", actions = [{function = republish, args.topic = "in/${topic}"}]}
				c {sql = "SELECT * FROM \"$events/client_connected\"", actions = ["http:hook"]}
				d {sql = "SELECT * FROM x", actions = ["influxdb:i"]}
			}
			bridges.influxdb.i.server = i
			bridges.mqtt.old {server = "old:1883", egress {local.topic = "up/#", remote {topic = "site/${topic}", payload = "${payload}"}}}`,
		}, []string{
			"rules[0].split = emqx(`SELECT payload.t AS t, clientid FROM \"s/+\" WHERE t > 3`, {action: \"http\", payload: \"${clientid} ${t}\"})",
			"bridges[0].http.url = http://web/d", "bridges[0].http.body = ${payload}", "bridges[1].sql.statement = INSERT INTO r VALUES (${payload[0]})",
			"rules[2].to[0].within = hot/#", "bridges[2].mqtt.addresses = mqtts://cloud:8883", "bridges[2].mqtt.topics[0].local_prefix = in/",
			"rules[3].filters = up/#", "rules[3].to[0].bridge = old", "emqx.conf:9: rule c is not imported: rules process messages", "emqx.conf:10: rule d is not imported: influxdb:i",
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cfg := tt.in.imported(t)
			checkImport(t, cfg, tt.want)
		})
	}
}

func TestEMQX5WithALeftoverKey(t *testing.T) {
	t.Parallel()
	cfg := installation{conf: noWebSocket + "listeners.tcp.default.bind = 1999\nallow_anonymous = false"}.imported(t)
	if missing := strings.Join(cfg.Imported.Missing, "\n"); !strings.Contains(missing, "emqx.conf:3: allow_anonymous has no effect") || cfg.Listeners[0].Address != "0.0.0.0:1999" {
		t.Errorf("%s, and %s", cfg.Listeners[0].Address, missing)
	}
}

func TestEMQXInvalidInput(t *testing.T) {
	t.Parallel()
	for conf, want := range map[string]string{
		"allow_anonymous = false":                  "is for EMQX 4",
		"listener.tcp.external = 0.0.0.0:1883":     "is for EMQX 4",
		"\nauthorization.no_match = dney":          `emqx.conf:2: "dney" is not valid; use allow or deny`,
		"listeners.tcp.default.enable_authn = yes": `emqx.conf:1: "yes" is not valid`,
		"mqtt.max_packet_size = 1XB":               `emqx.conf:1: "1XB" is not valid; use a value such as 1MB`,
		`listeners {tcp.default.enable = false, ws.default.enable = false, ssl.default.ssl_options.certfile = absent.pem}`: "absent.pem",
		`include "auth.conf"`: "emqx.conf:1: included file auth.conf not found",
		"\x1f\x8b":            "read export ",
	} {
		if _, err := (installation{conf: conf}).run(t); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %s", conf, err, want)
		}
	}
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// checkImport compares an import with lines like those of TestEMQXSettings.
func checkImport(t *testing.T, cfg *config.Config, wants []string) {
	t.Helper()
	values, missing := cfg.Values(), cfg.Imported.Missing
	for _, want := range wants {
		key, value, isKey := strings.Cut(want, " = ")
		before := len(missing)
		missing = slices.DeleteFunc(missing, func(m string) bool { return strings.Contains(m, want) })
		if isKey && values[key] != value || !isKey && len(missing) == before {
			t.Errorf("have %q, want %s", values[key], want)
		}
	}
	if len(missing) > 0 {
		t.Errorf("also missing: %q", missing)
	}
}
