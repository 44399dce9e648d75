//go:build acceptance

//acceptance:part apps

package deploytest

import (
	"fmt"
	"strings"
	"testing"
)

// home is the broker of docs/guides/clients.md.
type home struct {
	*shell
	password, login string // of the application; login has the flags for Mosquitto's clients
}

func newHome(t *testing.T, user string) *home {
	s := newShell(t)
	_, addUsers, _ := strings.Cut(s.manual("docs/guides/clients.md", "Home automation", 0), "linnet &\n")
	s.run(`tar -xzf "$NEW"/*_linux_$ARCH.tar.gz linnet`)
	_, stop := s.start("./linnet")
	defer stop()
	s.await("./linnet stats")
	s.put("add-users", addUsers)
	s.run("grep 'users add " + user + " ' add-users | PATH=$PWD:$PATH sh >password")
	password := s.run("cat password")
	return &home{s, password, " -u " + user + " -P " + password}
}

// startKillable starts a program, and returns a function that ends it with SIGKILL.
func (h *home) startKillable(command string) (kill func()) {
	pid, stop := h.start(command)
	return func() { h.run(fmt.Sprint("kill -KILL ", pid)); stop() }
}

func (h *home) serve() (kill func()) {
	kill = h.startKillable("./linnet")
	h.await("mosquitto_pub -t ready -n" + h.login)
	return kill
}

// TestAppHomeAssistant covers discovery, commands, and the return of all states after a crash of the broker.
func TestAppHomeAssistant(t *testing.T) {
	h := newHome(t, "homeassistant")
	kill := h.serve()
	h.run(`for i in $(seq 100); do
		mosquitto_pub -q 1 -r -t homeassistant/switch/lamp$i/config -m '{"name": "lamp'$i'", "state_topic": "lamp/'$i'", "command_topic": "set/'$i'", "qos": 1}'` + h.login + `
		mosquitto_pub -q 1 -r -t lamp/$i -m ON` + h.login + `; done`)
	device := "mosquitto_sub -i lamps -c -q 1 -t 'set/+' -v -W 60" + h.login
	h.run(device + " -E")
	pid, _ := h.start(`"$ROOTS/homeassistant/bin/python" "$DEPLOY/test/testdata/run_homeassistant.py" ` + h.password)
	h.await("grep -x '100 on' states")
	kill()
	h.await("grep -x '100 unavailable' states")
	h.serve()
	h.await("grep -x '100 on' states")
	h.run(`[ "$(mosquitto_sub -t "lamp/+" --retained-only -C 100 -W 60` + h.login + ` | grep -cx ON)" = 100 ]`) // Home Assistant may show cached states
	h.run(fmt.Sprintf("kill -USR1 %d; %s -C 1", pid, device), "set/7 OFF")
	h.await("./linnet subscriptions --topic lamp/7 | grep -w lamp/7") // Home Assistant shows the previous states before it resubscribes
	h.run("mosquitto_pub -t lamp/7 -m OFF" + h.login)
	h.await("grep -x '1 off' states")
}

// TestAppNodeRED runs a flow for each MQTT version. It must process what was published while it was down, once and in
// order, although the broker crashes too.
func TestAppNodeRED(t *testing.T) {
	h := newHome(t, "nodered")
	killBroker := h.serve()
	forVersions := func(text string) string {
		return strings.ReplaceAll(text, "@", "3") + "," + strings.ReplaceAll(text, "@", "4") + "," + strings.ReplaceAll(text, "@", "5")
	}
	h.put("flows.json", `[{"id": "flow", "type": "tab"},`+forVersions(`
		{"id": "server@", "type": "mqtt-broker", "broker": "127.0.0.1", "port": 1883, "protocolVersion": "@", "clientid": "flow@", "cleansession": false,
			"sessionExpiry": "3600", "autoUnsubscribe": false, "willTopic": "will/@", "willPayload": "offline", "willRetain": "true"},
		{"id": "in@", "type": "mqtt in", "z": "flow", "x": 0, "y": 0, "broker": "server@", "topic": "input", "qos": "2", "datatype": "utf8", "wires": [["out@"]]},
		{"id": "out@", "type": "mqtt out", "z": "flow", "x": 0, "y": 0, "broker": "server@", "topic": "output/@", "qos": "1", "wires": []}`)+"]")
	h.put("flows_cred.json", "{"+forVersions(`"server@": {"user": "nodered", "password": "`+h.password+`"}`)+"}")
	h.put("settings.js", "module.exports = {flowFile: 'flows.json', credentialSecret: false, httpAdminRoot: false, httpNodeRoot: false, telemetry: {enabled: false}}")
	const nodeRED = `"$ROOTS/node-red/node_modules/.bin/node-red" --userDir "$PWD"`
	killFlows := h.startKillable(nodeRED)
	h.await(`[ "$(./linnet subscriptions | grep -c input)" = 3 ]`)
	killFlows()
	h.run("mosquitto_sub -t 'will/+' -v -C 3 -W 60"+h.login, "will/3 offline", "will/4 offline", "will/5 offline")
	results := "mosquitto_sub -i results -c -q 1 -t 'output/+' -v -W 200" + h.login
	h.run(results + " -E; seq 200 | mosquitto_pub -q 2 -t input -l" + h.login)
	killBroker()
	h.serve()
	h.start(nodeRED)
	h.run(results + ` -C 600 >results; for v in 3 4 5; do sed -n "s,^output/$v ,,p" results | diff - <(seq 200); done`)
}
