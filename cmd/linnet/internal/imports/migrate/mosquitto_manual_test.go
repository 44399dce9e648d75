package migrate

import (
	"crypto/tls"
	"net"
	"net/http"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testcert"
)

// manualScenarios have the options that Debian's Mosquitto 2.0 lacks. Their results are from mosquitto.conf(5) of 2.1.
var manualScenarios = []scenario{
	{"connections", "listener PORT 127.0.0.1; allow_anonymous false; listener_allow_anonymous true; global_max_connections 1", func(r *scenarioRun) {
		r.connect("a")
		r.saw(r.try(packets.Connect{ClientID: "b"}) != nil)
	}, "false"},
	{"no anonymous clients", "per_listener_settings true; listener PORT 127.0.0.1; listener_allow_anonymous false; allow_anonymous true", func(r *scenarioRun) {
		r.saw(r.try(packets.Connect{ClientID: "a"}) != nil)
	}, "false"},
	{"PROXY", "OPEN; enable_proxy_protocol 1", func(r *scenarioRun) {
		r.saw(r.try(packets.Connect{ClientID: "direct"}) != nil, r.acceptsProxied("PROXY TCP4 127.0.0.2 127.0.0.1 5000 1883\r\n"))
	}, "false true"},
	{"PROXY without a certificate", "OPEN; enable_proxy_protocol 2; require_certificate true", func(r *scenarioRun) {
		r.saw(r.try(packets.Connect{ClientID: "direct"}) != nil, r.acceptsProxied("\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\xc0\x00\x02\x01\x7f\x00\x00\x01\x13\x88\x07\x5b"))
	}, "false false"},
	{"origins", "OPEN; protocol websockets; websockets_origin https://a.test; websockets_origin http://b.test:8080", func(r *scenarioRun) {
		r.try(packets.Connect{ClientID: "a"}) // waits for the listener
		for _, origin := range []string{"https://a.test", "http://b.test:8080", "http://b.test"} {
			request, err := http.NewRequestWithContext(r.Context(), http.MethodGet, strings.Replace(r.url, "mqtt:", "http:", 1)+"/mqtt", http.NoBody)
			r.must(err)
			request.Header = http.Header{
				"Origin": {origin}, "Connection": {"Upgrade"}, "Upgrade": {"websocket"},
				"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Protocol": {"mqtt"}, "Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="},
			}
			response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
			r.must(err)
			response.Body.Close()
			r.saw(response.StatusCode)
		}
	}, "101 101 403"},
	{"plugin in use", loadPlugin + "OPEN; plugin_use d", func(r *scenarioRun) { r.accepts(r.connect("a"), "t") }, "false"},
	{"plugin not in use", loadPlugin + "OPEN", func(r *scenarioRun) { r.accepts(r.connect("a"), "t") }, "true"},
	{"MQTT 5.0 bridge", "OPEN; connection b; address REMOTE; topic t; bridge_protocol_version mqttv50; bridge_receive_maximum 7; bridge_session_expiry_interval 60", func(r *scenarioRun) {
		_, pk, _ := r.accept(nil)
		r.saw(pk.Properties.ReceiveMaximum, pk.Properties.SessionExpiryInterval)
	}, "7 60"},
	{"system CAs", "BRIDGE; topic t; bridge_tls_use_os_certs true", func(r *scenarioRun) {
		if runtime.GOOS != "linux" {
			r.Skip("SSL_CERT_FILE may not apply")
		}
		for _, ca := range []*testcert.Certificate{r.fileCA, r.systemCA} {
			conn, err := r.remote.Accept()
			r.must(err)
			r.saw(tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{ca.Issue(testcert.ForHosts("127.0.0.1")).TLS()}}).Handshake() == nil)
			conn.Close()
		}
	}, "false true"},
}

const loadPlugin = "plugin_load d mosquitto_dynamic_security.so; plugin_opt_config_file DIR/dynamic.json; "

// acceptsProxied reports whether a client may connect after a PROXY header.
func (r *scenarioRun) acceptsProxied(header string) bool {
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.url, "mqtt://"))
	r.must(err)
	defer conn.Close()
	b, err := mqtttest.Connect("proxied").Append([]byte(header), packets.V5)
	r.must(err)
	conn.Write(b)
	reader := packets.NewReader(conn, 0)
	reader.SetVersion(packets.V5)
	answer, _ := reader.ReadPacket()
	ack, ok := answer.(*packets.Connack)
	return ok && !ack.Code.Failed()
}

func TestBehaviorByMosquittoManual(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for _, s := range manualScenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			s.run(t, []string{program.Linnet(t), "-c", "mosquitto.conf", "--admin", "off"})
		})
	}
}

// As in Mosquitto, a clean session gets the outbound values again, without a subscription to look them up.
func TestRestartedCleanBridgeResendsItsValue(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	s := scenario{conf: quiet + "; cleansession true; persistence true; bridge_attempt_unsubscribe true", want: "t=old t=old", observe: func(r *scenarioRun) {
		r.publish("t", 1, true, "old") // first, or it could be sent both live and with the initial retained messages
		c := r.bridge()
		r.receive(c, 1)
		c.Publish("there/in", "the acknowledgment has been read", 1, false)
		r.must(r.process.Stop(syscall.SIGTERM, time.Minute))
		r.start()
		r.receive(r.bridge(), 1)
	}}
	s.run(t, []string{program.Linnet(t), "-c", "mosquitto.conf", "--admin", "off"})
}
