//go:build acceptance

package broker_test

import (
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

// Mosquitto has no topics to delete and no parts, and drops messages silently when a queue is full.
func TestRepairsOfMosquitto(t *testing.T) {
	cell := func(cause, brokenPassword, brokenAccess string) func(*testing.T) repairtest.Cell {
		return func(t *testing.T) repairtest.Cell {
			dir := t.TempDir()
			passwords, acl := filepath.Join(dir, "passwords"), filepath.Join(dir, "acl")
			write := func(password, access string) {
				must(t, exec.Command(need.Program(t, "mosquitto_passwd"), "-b", "-c", passwords, "site", password).Run())
				must(t, os.WriteFile(acl, []byte("pattern read #\nuser site\ntopic "+access+" #\n"), 0o600))
			}
			write("secret", "readwrite")
			m := bridgetest.StartMosquitto(t, "password_file "+passwords+"\nacl_file "+acl+"\n")
			connect := &packets.Connect{Version: packets.V311, ClientID: "reader"}
			reader := m.Dial(connect)
			reader.Subscribe(repairtest.Topic, 1)
			reader.Close()
			target, err := broker.New(broker.Options{
				URLs: []string{m.URL()}, ClientID: "site", Username: "site", Password: "secret", Version: packets.V5, NoState: true,
				Topics: []broker.Topic{{Pattern: repairtest.Topic, QoS: 1}},
			})
			must(t, err)
			return repairtest.Cell{
				Target: target, Cause: cause,
				Break:  func() { write(brokenPassword, brokenAccess); m.Restart() },
				Repair: func() { write("secret", "readwrite"); m.Restart() },
				Received: func() (all []string) {
					for reader = m.Dial(connect); len(all) == 0 || all[len(all)-1] != "24"; {
						pk := mqtttest.Expect[*packets.Publish](reader)
						reader.Send(&packets.Puback{PacketID: pk.PacketID})
						all = append(all, string(pk.Payload))
					}
					return all
				},
			}
		}
	}
	repairtest.Row{
		repairtest.Forbidden: cell("authorized", "secret", "read"),
		repairtest.Password:  cell("authorized", "other", "readwrite"),
	}.Run(t)
}
