//go:build acceptance

//acceptance:part repairs

package broker_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// security writes the files of one way to secure Mosquitto, intact or broken, and returns its settings.
type security func(t *testing.T, dir string, broken bool) (settings string)

func byPassword(t *testing.T, dir string, broken bool) string {
	file, password := filepath.Join(dir, "passwords"), map[bool]string{false: "secret", true: "other"}[broken]
	must(t, exec.Command(need.Program(t, "mosquitto_passwd"), "-b", "-c", file, "site", password).Run())
	return "password_file " + file + "\n"
}

func byACL(t *testing.T, dir string, broken bool) string {
	file, access := filepath.Join(dir, "acl"), map[bool]string{false: "write", true: "read"}[broken]
	must(t, os.WriteFile(file, []byte("topic write #\npattern read #\nuser site\ntopic "+access+" #\n"), 0o600))
	return "acl_file " + file + "\n"
}

// byPlugin refuses subscriptions, which an ACL file never does.
func byPlugin(t *testing.T, dir string, broken bool) string {
	plugins, _ := filepath.Glob("/usr/lib/*/mosquitto_dynamic_security.so")
	if len(plugins) == 0 {
		t.Fatal("Mosquitto's dynamic security plugin is not installed")
	}
	file := filepath.Join(dir, "security.json")
	must(t, os.WriteFile(file, fmt.Appendf(nil, `{"defaultACLAccess":{"publishClientSend":true,"publishClientReceive":true,"subscribe":%t}}`, !broken), 0o600))
	return "plugin " + plugins[0] + "\nplugin_opt_config_file " + file + "\n"
}

func mosquittoCell(t *testing.T, direction broker.Direction, user, cause string, secure security) (repairtest.Cell, *bridgetest.Mosquitto) {
	dir, topic := t.TempDir(), repairtest.Name(t)
	m := bridgetest.StartMosquitto(t, secure(t, dir, false))
	o := broker.Options{
		URLs: []string{m.URL()}, ClientID: "site", Version: packets.V5, NoState: true, Topics: []broker.Topic{{Pattern: topic, QoS: 1, Direction: direction}},
	}
	if user != "" {
		o.Username, o.Password = user, "secret"
	}
	target, err := broker.New(o)
	must(t, err)
	set := func(broken bool) func() { return func() { secure(t, dir, broken); m.Restart() } }
	c := repairtest.Cell{Target: target, Cause: cause, Break: set(true), Repair: set(false)}
	publish := func(payload string) { m.Dial(mqtttest.Connect("publisher")).Publish(topic, payload, 1, false) }
	if direction == broker.In {
		c.Produce = publish
		return c, m
	}
	connect := &packets.Connect{Version: packets.V311, ClientID: "reader"}
	reader := m.Dial(connect)
	reader.Subscribe(topic, 1)
	reader.Close()
	c.Received = func() (all []string) {
		publish("end")
		for reader = m.Dial(connect); len(all) == 0 || all[len(all)-1] != "end"; {
			pk := mqtttest.Expect[*packets.Publish](reader)
			reader.Send(&packets.Puback{PacketID: pk.PacketID})
			all = append(all, string(pk.Payload))
		}
		return all
	}
	return c, m
}

func TestRepairsOfMosquitto(t *testing.T) {
	cell := func(direction broker.Direction, user, cause string, secure security) func(*testing.T) repairtest.Cell {
		return func(t *testing.T) repairtest.Cell {
			c, _ := mosquittoCell(t, direction, user, cause, secure)
			return c
		}
	}
	noParts := repairtest.Inapplicable("Mosquitto is one process")
	t.Run("out", func(t *testing.T) {
		t.Parallel()
		repairtest.Row{
			repairtest.Deleted:   repairtest.Inapplicable("MQTT topics are not created or deleted"),
			repairtest.Forbidden: cell(broker.Out, "site", "authorized", byACL),
			repairtest.Password:  cell(broker.Out, "site", "authorized", byPassword),
			repairtest.Full:      repairtest.Inapplicable("Mosquitto acknowledges a message that it drops from a full queue"),
			repairtest.PartDown:  noParts,
		}.Run(t)
	})
	t.Run("in", func(t *testing.T) {
		t.Parallel()
		repairtest.Row{
			repairtest.Deleted: func(t *testing.T) repairtest.Cell {
				c, m := mosquittoCell(t, broker.In, "site", "nothing is listening", byPassword)
				c.Break, c.Repair = m.Kill, m.Start // which deletes the session and its subscription
				return c
			},
			repairtest.Forbidden: cell(broker.In, "", "refused subscriptions", byPlugin),
			repairtest.Password:  cell(broker.In, "site", "authorized", byPassword),
			repairtest.Full:      repairtest.Inapplicable("reading needs no room"),
			repairtest.PartDown:  noParts,
		}.Run(t)
	})
}
