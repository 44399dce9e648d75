package commands

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

// slip is what somebody writes who is new here or comes from another program, and what is to
// stand in the answer: the cause, or what to write.
type slip struct{ written, answer string }

// wrongCommands are command lines.
var wrongCommands = []slip{
	// Commands of other programs.
	{"publish -t a -m b", "use linnet pub"},
	{"mosquitto_pub -h localhost -t a -m b", "use linnet pub"},
	{"subscribe -t a", "use linnet sub"},
	{"subscrib -t a", "did you mean sub?"},
	{"import users.csv", "linnet users import FILE"},
	{"export", "linnet users export"},
	{"login", "need no login"},
	{"update", "linnet upgrade"},
	{"support", "available commands are"}, // resembles port
	{"uptime", "available commands are"},  // begins with up
	{"start", "use linnet serve"},
	{"run -c linnet.yaml", "use linnet serve"},
	{"server", "use linnet serve"},
	{"sevre", "did you mean serve?"},
	{"stop", "press Ctrl-C"},
	{"restart", "linnet reload --restart"},
	{"metrics", "--scope metrics"},
	{"admin add bob --role viewer", "linnet accounts add"},
	{"cert status", "linnet status shows when"},
	{"clients delete pump", "linnet clients retire CLIENT"},
	{"trace pump", "linnet trace --client CLIENT"},
	{"alarms add silent", "silence=10m"},
	{"dashboard", "--admin 0.0.0.0:8081"},
	{"clients offline", "linnet clients --offline"},
	{"clients set a --rate 5", "linnet clients limit"},
	{"subscriptions sensor1", "--client CLIENT"},
	{"why pump", "linnet connections --search"},
	{"bans add pump", "after --client"},
	{"health", "linnet status"},
	{"bridges add web --url x", "http.url="},
	{"rules add", "linnet rules add hot"},
	{"rules set r filters=a filters=b", "filters is set twice"},
	{"retained clear a", "linnet retained delete"},
	{"bridge add cloud mqtt://localhost", "mqtt.addresses="},
	{"acl add alice a", "linnet users add-rule"},
	{"tls", "linnet listeners add secure protocol=tls"},
	{"websocket", "use linnet listeners"},
	{"adduser alice", "linnet passwd add FILE USER"},
	{"mosquitto_passwd -c users alice", "linnet passwd add FILE USER"},
	{"passwd -c users alice", "linnet passwd add FILE USER"},
	{"passwd -b users alice secret", "linnet passwd add FILE USER"},
	{"passwd -D users alice", "linnet passwd delete FILE USER"},
	{"passwd users alice", "available commands are add, delete, generate, hash, list, verify"},
	{"passwd remove users alice", "linnet passwd delete FILE USER"},
	{"passwd", "requires a subcommand: add"},
	{"store", "requires a subcommand: backup"},
	{"help publish", "use linnet pub"},
	{"passwd add alice", "missing argument; expected a file and a username"},
	{"passwd add users alice secret", `unexpected argument "secret"`},
	{"passwd add users alice -p secret", "prompts for the password"},
	{"check linnet.yaml", "linnet config check FILE"},
	{"config validate linnet.yaml", "linnet config check FILE"},
	{"config check -c linnet.yaml", "linnet config check FILE"},
	{"config import vernemq vernemq.conf", "use hmq, gmqtt, comqtt, mosquitto or emqx"},
	{"config import mosquitto.conf", "and its configuration file are required"},
	{"config doc port", "use listeners:"},
	{"config doc password", "use access:"},
	{"clients ls", "did you mean list?"},
	{"user remove ann", "did you mean delete?"},
	{"history a --since 1h", "linnet history export FILTER"},
	{"clients kick c", "linnet clients disconnect CLIENT"},
	{"sessions rm c", "linnet sessions delete CLIENT"},
	{"kick c", "linnet clients disconnect CLIENT"},
	{"dashboard", "prints the dashboard URL"},
	{"logs", "the log goes to standard error"},
	{"conn -c 1000", "linnet bench"},
	{"clients --data nowhere", "no broker is running with the data directory nowhere"},
	{"mosquitto.conf", "linnet -c mosquitto.conf"},
	{"/etc/linnet/linnet.yaml", "linnet -c /etc/linnet/linnet.yaml"},
	{"users add alice --password secret", "prompts for the password"},
	{"serve linnet.yaml", "linnet -c linnet.yaml"},
	{"1884", "linnet -p 1884"},

	// Flags of a broker.
	{"--prot 1884", "did you mean --port?"},
	{"-f linnet.yaml", "use -c FILE"},
	{"--config-file linnet.yaml", "use -c FILE"},
	{"-c", "flag --config requires a value"},
	{"-c missing.yaml", "missing.yaml: " + syscall.ENOENT.Error()},
	{"-v", "use -d for debug logging"},
	{"--verbose", "use -d for debug logging"},
	{"--quiet", "use --log-level error"},
	{"--loglevel debug", "did you mean --log-level?"},
	{"--log-level verbose", "use debug, info, warn or error"},
	{"-p mqtt", "use a number from 0 to 65535"},
	{"-p 99999", "use a number from 0 to 65535"},
	{"-p 1883,8883", "use a number from 0 to 65535"},
	{"--admin 0.0.0.0", "optionally with a host"},
	{"-p tcp://0.0.0.0:1883", "use a port or host:port"},
	{"--bind 127.0.0.1", "use --host ADDRESS"},
	{"--listen 1883", "use --host ADDRESS, and -p for the port"},
	{"--host localhost:1883", "use --host localhost --port 1883"},
	{"--host mqtt://localhost", "pass only the host name"},
	{"--ws-port 8083", "did you mean --wsport?"},
	{"--websocket-port 8083", "use --wsport PORT"},
	{"--http-port 8080", "use --http PORT"},
	{"--admin-port 8081", "did you mean --admin?"},
	{"--admin http://localhost:8081", "use a port or host:port"},
	{"--tls", "use --cert FILE and --key FILE"},
	{"--cafile ca.pem", "use --ca FILE"},
	{"--certfile cert.pem", "use --cert FILE"},
	{"--cert cert.pem", "TLS requires both --cert and --key"},
	{"--anonymous", "did you mean --allow-anonymous?"},
	{"--allow_anonymous", "did you mean --allow-anonymous?"},
	{"--allow-anonymous yes", "use = to give a boolean flag a value"},
	{"--pasword-file users", "did you mean --password-file?"},
	{"--user alice --password secret", "linnet passwd add FILE USER"},
	{"--acl rules", "use --acl-file FILE"},
	{"--data-dir data", "did you mean --data?"},
	{"--persistence data", "use --data DIRECTORY"},
	{"--daemon", "service manager"},
	{"--durability sync", "use fsync, os or none"},
	{"--shutdown-timeout -1s", "use a duration such as 30s"},
	{"--shutdown-timeout 10", "use a duration such as 30s"},
	{"-w many", "must be an integer"},
	{"\u2013p 1884", "retype it with -"},

	// Flags of a client.
	{"pub -topic a -message b -host localhost:1883", "use --host localhost --port 1883"},
	{"pub -t a --payload b", "--message (-m)"},
	{"pub -t a --mesage b", "did you mean --message?"},
	{"pub -t a", "-m text, -f file, -l, -s and -n"},
	{"pub -m b", "-t topic"},
	{"pub a b", "put the topic after -t"},
	{"pub -t a -m good morning", "quote values that contain spaces"},
	{"pub -t a/# -m b", "wildcard"},
	{"pub \u2013t a \u2013m b", "retype it with -"},
	{"pub -t a -m b --retain true", "use = to give a boolean flag a value"},
	{"pub -t a -m b --host", "flag --host requires a value"},
	{"pub -t a -m b -h localhost:1883", "use --host localhost --port 1883"},
	{"pub -t a -m b -h mqtt://localhost", "pass only the host name"},
	{"pub -t a -m b --broker localhost", "use --host (-h)"},
	{"pub -t a -m b --hostname localhost", "use --host (-h)"},
	{"pub -t a -m b -p localhost:1883", "use a number from 1 to 65535"},
	{"pub -t a -m b -p mqtt", "use a number from 1 to 65535"},
	{"pub -t a -m b --prot 1883", "did you mean --port?"},
	{"pub -t a -m b -L localhost:1883", "use mqtt://localhost:1883"},
	{"pub -t a -m b -L http://localhost:8083", "ws://host:8083/mqtt"},
	{"pub -t a -m b --user alice", "use --username (-u)"},
	{"pub -t a -m b -u alice --password secret", "use --pw (-P)"},
	{"pub -t a -m b -u alice --pasword secret", "use --pw (-P)"},
	{"pub -t a -m b --client-id c", "use --id (-i)"},
	{"pub -t a -m b -I c", "use --id (-i)"},
	{"pub -t a -m b -c", "flag -c requires -i"},
	{"pub -t a -m b -q 3", "use 0, 1 or 2"},
	{"pub -t a -m b --qos high", "must be an integer"},
	{"pub -t a -m b -V 5.1", "use 5, 311 or 31"},
	{"pub -t a -m b --mqtt-version 5", "use --protocol-version (-V)"},
	{"pub -t a -m b --ca ca.pem", "use --cafile FILE"},
	{"pub -t a -m b --capath /etc/ssl/certs", "use --cafile FILE"},
	{"pub -t a -m b --cafile missing.pem", "missing.pem: " + syscall.ENOENT.Error()},
	{"pub -t a -m b --cert cert.pem", "--cert and --key must be used together"},
	{"pub -t a -m b --tls-version tlsv1.2", "omit it"},
	{"pub -t a -m b --psk 1234", "pre-shared keys are not supported"},
	{"pub -t a -m b --protocol ws", "ws://HOST:8083/mqtt"},
	{"pub -t a -m b --will-payload gone", "requires --will-topic"},
	{"sub", "-t 'sensors/#'"},
	{"sub a", "put the topic after -t"},
	{"sub -t a/#/b", "not the last level"},
	{"sub -t a -C", "flag --count requires a value"},
	{"sub -t a --output json", "use -F %j to print JSON"},
	{"sub -t a --random-filter 10", "omit it"},
}

// wrongFiles are configuration files.
var wrongFiles = []slip{
	// Keys that stand elsewhere, or have another name.
	{"port: 1883", `listeners: [{protocol: tcp, address: ":1883"}]`},
	{"listener: 1883", "did you mean listeners?"},
	{"Listeners: []", "did you mean listeners?"},
	{"listeners: 1883", `listeners: [{protocol: tcp, address: ":1883"}]`},
	{"listeners: [1883]", `listeners: [{protocol: tcp, address: ":1883"}]`},
	{"listeners: {tcp: {default: {bind: '0.0.0.0:1883'}}}", `listeners: [{protocol: tcp, address: ":1883"}]`},
	{"listeners: [{port: 1883}]", `use address: ":1883"`},
	{"listeners: [{address: 1883}]", ":port for all interfaces"},
	{"listeners: [{address: localhost}]", "use host:port"},
	{"listeners: [{address: 'mqtt://localhost:1883'}]", "use host:port"},
	{"listeners: [{protocol: mqtt}]", "use tcp, tls, ws, wss, unix, quic, coap, coaps, http or sources"},
	{"listeners: [{protocol: WebSocket}]", "use tcp, tls, ws, wss, unix, quic, coap, coaps, http or sources"},
	{"listeners: [{protocol: tls, cert_file: c, key_file: k}]", "listeners[N].tls.cert_file"},
	{"listeners: [{protocol: tls, tls: {cert: c, key: k}}]", "did you mean cert_file?"},
	{"mqtt: {port: 1883}", `listeners: [{protocol: tcp, address: ":1883"}]`},
	{"websocket: {port: 8083}", "the protocol can also be tls, ws or wss"},
	{"tls: {cert_file: c}", "the protocol can also be tls, ws or wss"},
	{"allow_anonymous: true", "access: {anonymous: everybody}"},
	{"access: {allow_anonymous: true}", "access: {anonymous: everybody}"},
	{"access: {anonymous: true}", "use everybody, loopback or nobody"},
	{"users: [{username: alice, password: secret}]", "linnet passwd add FILE USER"},
	{"access: {users: [alice]}", "linnet passwd add FILE USER"},
	{"password_file: users", "did you mean access.password_file?"},
	{"acl_file: rules", "did you mean access.acl_file?"},
	{"persistence: true", "use data_dir for the storage location"},
	{"data: /var/lib/broker", "did you mean data_dir?"},
	{"data-dir: /var/lib/broker", "did you mean data_dir?"},
	{"log_level: debug", "did you mean log.level?"},
	{"logging: {level: debug}", "did you mean log?"},
	{"log: debug", "use a mapping with the keys level"},
	{"max_connections: 100", "did you mean limits.maximum_clients?"},
	{"limits: {max_clients: 100}", "did you mean maximum_clients?"},
	{"max_packet_size: 1000", "did you mean capabilities.maximum_packet_size?"},
	{"dashboard: true", "use admin:"},
	{"admin: {port: 8081}", "use admin:"},
	{"http: 8080", "listeners: [{protocol: http}]"},
	{"bridge: {}", "did you mean bridges?"},
	{"bridges: [{name: a, url: 'mqtt://localhost'}]", `mqtt: {addresses: ["mqtt://HOST:1883"]}`},
	{"bridges: [{name: a, mqtt: {addresses: ['127.0.0.1:1883'], topics: [{filter: a}]}}]", "mqtt://127.0.0.1:1883"},
	{"plugins: [auth]", "access, bridges, rules and webhooks"},

	// YAML.
	{"log:\n\tlevel: debug", "this line is indented with a tab"},
	{"listeners:\n  - protocol: tcp\n   address: ':1'", "did not find expected '-' indicator"},
	{"listeners:\n- address: ':1'\nprotocol: tcp", "listeners: [{"},
	{"listeners:\n  -address: ':1'", "add a space after the dash"},
	{"listeners:\n  - address:':1'", "add a space after the colon"},
	{"data_dir:data", "add a space after the colon"},
	{"data_dir: a\ndata_dir: b", "already set on line 1"},
	{`data_dir: "C:\linnet"`, "unknown escape character"},
	{`data_dir: "C:\Users\me"`, "hexadecimal number"},
	{"data_dir: 'data", "unexpected end of stream"},
	{"data_dir: \u201cdata\u201d", "typographic quotes"},
	{"data_dir: @data", "cannot start any token"},
	{"data_dir: a: b", "mapping values are not allowed"},
	{"[log]\nlevel = 'debug'", `lines such as "key: value"`},

	// Values.
	{"shutdown_timeout: 10", "such as 10s"},
	{"shutdown_timeout: 10 seconds", "such as 10s"},
	{"capabilities: {maximum_packet_size: 1 megabyte}", "such as 64KiB"},
	{"capabilities: {retain_available: enabled}", "use true or false"},
	{"capabilities: {retain_available: 'true'}", "without quotes"},
	{"limits: {maximum_clients: 10k}", "use an integer"},
	{"store: {engine: sqlite}", "use pebble, bolt, badger, redis or none"},

	// Files of Mosquitto.
	{"listner 1883\nallow_anonymous true", "did you mean listener?"},
	{"port = 1883\nallow_anonymous = true", "write port 1883"},
	{"listener 1883\nallow_anonymous yes", "use true or false"},
	{"listener 1883\nlistener 1883 127.0.0.1", "broker.txt:2"},
}

// TestSlips holds that every slip has an answer that names its cause or the way on. Their
// context has ended, so that one that is taken for right reaches no broker.
func TestSlips(t *testing.T) {
	t.Chdir(t.TempDir())
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	hold := func(args []string, s slip) {
		var said bytes.Buffer
		code := run(ended, args, cli.Streams{In: strings.NewReader(""), Out: io.Discard, Err: &said})
		if code == cli.ExitOK || !strings.Contains(said.String(), s.answer) {
			t.Errorf("%s\nends with %d and says: %swant: %s", s.written, code, said.String(), s.answer)
		}
	}
	for _, s := range wrongCommands {
		hold(strings.Fields(s.written), s)
	}
	for _, s := range wrongFiles {
		if err := os.WriteFile("broker.txt", []byte(s.written+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		hold([]string{"config", "check", "broker.txt"}, s)
	}
}
