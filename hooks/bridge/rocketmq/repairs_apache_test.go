//go:build acceptance

//acceptance:part repairs

package rocketmq_test

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/rocketmq"
)

// smallDisk mounts a file system of 1 GB on a new directory. The test needs namespaces of its own for that, and because
// the proxy listens on all addresses.
func smallDisk(t *testing.T) (dir string) {
	t.Helper()
	if all, _ := net.Interfaces(); len(all) == 0 || all[0].Flags&net.FlagUp != 0 {
		t.Fatal(`run this test as root, with -exec "unshare --net --mount"`)
	}
	dir = t.TempDir()
	run(t, "ip", "link", "set", "lo", "up")
	run(t, "mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", dir)
	t.Cleanup(func() { run(t, "umount", "--lazy", dir) })
	return dir
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

// keepAdminRunning has one process run all commands of mqadmin.
func (a *apache) keepAdminRunning() {
	cmd := a.java("testdata/Admin.java")
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { end(cmd) })
	var mu sync.Mutex
	lines := bufio.NewScanner(out)
	a.mqadmin = func(command string) (output []byte, err error) {
		mu.Lock()
		defer mu.Unlock()
		_, err = fmt.Fprintln(in, command)
		for lines.Scan() && lines.Text() != "END" {
			output = append(append(output, lines.Bytes()...), '\n')
		}
		return output, err
	}
}

// TestRepairsOfApacheRocketMQ runs against a broker behind a separate proxy.
func TestRepairsOfApacheRocketMQ(t *testing.T) {
	disk := smallDisk(t)
	server := configureApache(t, "cluster", "autoCreateTopicEnable=false", "storePathCommitLog="+filepath.Join(disk, "commitlog"))
	server.keepAdminRunning()
	startBroker := func() {
		server.node = server.start("org.apache.rocketmq.broker.BrokerStartup", "-c", filepath.Join(server.dir, "broker.properties"))
		server.admin("updateTopic -t started")
	}
	t.Cleanup(server.Kill)
	startBroker()
	proxy := server.start("org.apache.rocketmq.proxy.ProxyStartup", "-pc", filepath.Join(server.dir, "proxy.json"))
	t.Cleanup(func() { end(proxy) })
	_, link := open(t, server.proxy, rocketmq.Options{AccessKey: "admin", SecretKey: "secret", Topic: "started"})
	link.AwaitUp(t)

	body := regexp.MustCompile(`(?m) BODY: (\d+)$`)
	cell := func(cause string, fault, repair func(a *apache, name string)) func(*testing.T) repairtest.Cell {
		return func(t *testing.T) repairtest.Cell {
			a, name := *server, repairtest.Name(t)
			a.t = t
			a.admin("createUser -p sesame -u " + name)
			a.admin("createAcl -r Topic:* -a Pub -d Allow -s User:" + name)
			a.admin("updateTopic -a +message.type=FIFO -t " + name)
			target, err := rocketmq.New(rocketmq.Options{Endpoints: []string{a.proxy}, Topic: "${topic}", AccessKey: name, SecretKey: "sesame"})
			if err != nil {
				t.Fatal(err)
			}
			received := func() (all []string) {
				for _, m := range body.FindAllSubmatch(a.consume(name), -1) {
					all = append(all, string(m[1]))
				}
				return all
			}
			return repairtest.Cell{Target: target, Cause: cause, Break: func() { fault(&a, name) }, Repair: func() { repair(&a, name) }, Received: received}
		}
	}
	admin := func(command string) func(*apache, string) {
		return func(a *apache, name string) { a.admin(command + name) }
	}
	ballast := filepath.Join(disk, "ballast")
	repairtest.Row{
		repairtest.Deleted:   cell("does not exist", admin("deleteTopic -t "), admin("updateTopic -a +message.type=FIFO -t ")),
		repairtest.Forbidden: cell("grant access", admin("updateAcl -r Topic:* -a Pub -d Deny -s User:"), admin("updateAcl -r Topic:* -a Pub -d Allow -s User:")),
		repairtest.Password:  cell("check access_key", admin("updateUser -p other -u "), admin("updateUser -p sesame -u ")),
		// The broker refuses messages once 90% are used (diskSpaceWarningLevelRatio in MessageStoreConfig.java).
		repairtest.Full: cell("disk is full", func(a *apache, _ string) { run(a.t, "fallocate", "-l", "950M", ballast) }, func(a *apache, _ string) {
			if err := os.Remove(ballast); err != nil {
				a.t.Error(err)
			}
		}),
		// The proxy denies all access once its cached users or ACLs have expired.
		repairtest.PartDown: cell("start the broker", func(*apache, string) { server.Kill() }, func(*apache, string) { startBroker() }),
	}.Run(t, repairtest.Full, repairtest.PartDown)
}
