package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/test/testcert"
)

// With Cluster.Mistakes, the nodes are set up as on separate hosts. Each has its own host name, configuration file and
// certificate files, and finds the others by name.

// The ports that the nodes have for HAProxy.
const (
	proxiedPort   = 7404
	websocketPort = 7405
)

func hostName(i int) string { return fmt.Sprint("node", i, ".test") }

// onHost is a script that takes a host name, a hosts file and a command. It runs in new UTS and mount namespaces.
const onHost = `hostname "$1" && mount --bind "$2" /etc/hosts && shift 2 && exec "$@"`

// prepareSite creates the files and the remote broker, and the directories of an earlier cluster at the same addresses.
func (c *Cluster) prepareSite(ctx context.Context) error {
	if c.Network == nil {
		return errors.New("operating mistakes need network namespaces, and so root on Linux")
	}
	c.authority = testcert.Authority("first")
	program, err := filepath.Abs(c.Program) // the nodes have their own working directories
	err = errors.Join(err, c.writeHosts(0, 0))
	for i, m := range c.nodes {
		m.WorkDir, m.Env, m.Args, m.OwnListeners = m.Dir+".etc", c.Env, slices.Concat([]string{"--allow-anonymous", "-c", "linnet.yaml"}, c.Args), true
		m.Program = program
		m.Through = append(c.Network.through(i), "unshare", "--uts", "--mount", "sh", "-c", onHost, "sh", hostName(i), c.hostsFile())
		err = errors.Join(err, os.MkdirAll(m.WorkDir, 0o700), c.configure(i, ""), c.trust(i, c.authority), c.issue(i, c.authority))
	}
	for _, m := range c.nodes[:c.size()] {
		err = cmp.Or(err, m.launch())
	}
	if err != nil {
		return err
	}
	if err := c.awaitService(ctx); err != nil {
		return err
	}
	for i, m := range c.nodes[:c.size()] {
		err = errors.Join(err, c.kill(i), os.Rename(m.Dir, m.Dir+foreignSuffix))
	}
	return cmp.Or(err, c.startBridges(ctx))
}

// secondAddress is an address of a node that only wrong DNS answers have, so that the resulting connections can be counted.
func secondAddress(i int) string { return fmt.Sprint("10.77.0.", 51+i) }

func (c *Cluster) hostsFile() string { return filepath.Join(c.Dir, "hosts") }

// writeHosts makes the name of one node resolve to the second address of another, and all other names to their own. It overwrites
// the file in place, because it is mounted.
func (c *Cluster) writeHosts(name, address int) error {
	hosts := c.Network.hosts()
	if name != address {
		hosts[name] = secondAddress(address)
	}
	text := []byte("127.0.0.1 localhost\n")
	for i, h := range hosts {
		text = fmt.Appendf(text, "%-15s %s\n", h, hostName(i)) // the length never changes
	}
	f, err := os.OpenFile(c.hostsFile(), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}

// put replaces one of the node's files.
func (m *node) put(name, text string) error {
	path := filepath.Join(m.WorkDir, name)
	return errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path))
}

// configure writes a node's configuration file, with additional settings.
func (c *Cluster) configure(i int, more string) error {
	var peers []string
	for i := range c.size() {
		peers = append(peers, hostName(i)+":7401")
	}
	role := fmt.Sprintf("join: [%s]", strings.Join(peers, ", "))
	if i < c.size() {
		role = fmt.Sprintf("address: %s, machines: [%s], allow_join: true", peers[i], strings.Join(peers, ", "))
		more += bridgeSettings
	}
	return c.nodes[i].put("linnet.yaml", fmt.Sprintf(`cluster: {%s, cert_file: node.pem, key_file: node.key, ca_file: ca.pem}
listeners:
  - {id: direct, address: ":%d"}
  - {id: proxied, address: ":%d", proxy_protocol: true, proxy_trusted: [%[5]s/32]}
  - {id: ws, protocol: ws, address: ":%[4]d", proxy_trusted: [%[5]s/32]}
`, role, clientPort, proxiedPort, websocketPort, outsideHost)+more)
}

func (c *Cluster) trust(i int, authorities ...*testcert.Certificate) error {
	var all strings.Builder
	for _, ca := range authorities {
		all.WriteString(ca.PEM())
	}
	return c.nodes[i].put("ca.pem", all.String())
}

// issue gives a node a new certificate. As with the Helm chart, that of a data node is valid for all of them.
func (c *Cluster) issue(i int, ca *testcert.Certificate) error {
	var names []string
	for i := range c.size() {
		names = append(names, hostName(i))
	}
	if i >= c.size() {
		names = []string{"edge-node.linnet.invalid"}
	}
	about := testcert.ForHosts(names...)
	about.Subject.CommonName = hostName(i)
	cert := ca.Issue(about)
	return errors.Join(c.nodes[i].put("node.key", cert.KeyPEM()), c.nodes[i].put("node.pem", cert.PEM()))
}

// operate runs a linnet command on a node.
func (m *node) operate(args ...string) (output string, ok bool) {
	out, err := m.command(append(args, "--data", m.Dir)...).CombinedOutput()
	return string(out), err == nil
}

// awaitStatus runs "cluster status --wait" on the leader until done accepts the result.
func (c *Cluster) awaitStatus(ctx context.Context, wait string, done func(output string, safe bool) bool) error {
	return await(ctx, func() error {
		if out, safe := c.nodes[c.leader.Load()].operate("cluster", "status", "--wait", wait); !done(out, safe) {
			return fmt.Errorf("cluster status reports:\n%s\n%s", out, c.Log())
		}
		return nil
	})
}

// awaitSafe waits until the cluster reports that a node may be restarted.
func (c *Cluster) awaitSafe(ctx context.Context) error {
	return c.awaitStatus(ctx, "10s", func(_ string, safe bool) bool { return safe })
}

// awaitUnsafe waits until the status has the given text, and returns an error if it calls a restart safe.
func (c *Cluster) awaitUnsafe(ctx context.Context, text string) error {
	var wrong error
	err := c.awaitStatus(ctx, "300ms", func(out string, safe bool) bool {
		if safe {
			wrong = fmt.Errorf("cluster status --wait calls a restart safe:\n%s", out)
		}
		return safe || strings.Contains(out, text)
	})
	return cmp.Or(wrong, err)
}

// await repeats check until it succeeds, for up to serviceTimeout.
func await(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	for {
		if err := check(); err == nil || !retry.Wait(ctx.Done(), 200*time.Millisecond) {
			return err
		}
	}
}
