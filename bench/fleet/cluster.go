package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

// configuration is that of a data node. The devices never retry, so one slow login on a busy host must not time out.
const configuration = `data_dir: %q
listeners: [{id: devices, protocol: tcp, address: '127.0.0.1:0'}]
admin: {address: '127.0.0.1:0'}
access: {%s}
limits: {connect_timeout: 1m}
cluster: {address: %q, machines: ['%s'], allow_join: true, cert_file: 127.0.0.1.pem, key_file: 127.0.0.1.key, ca_file: ca.pem}
`

const edgeConfiguration = `listeners: [{id: devices, protocol: tcp, address: '127.0.0.1:0'}]
admin: {address: '127.0.0.1:0'}
cluster: {join: ['%s'], cert_file: edge.pem, key_file: edge.key, ca_file: ca.pem}
`

// cluster is three data nodes on the loopback interface, and any real edge nodes.
type cluster struct {
	program, dir, logs string
	anonymous          bool
	edgeTLS            *tls.Config
	nodes, edges       []*node
	leader             *node
	releases           []func() // of ports and log files
}

type node struct {
	*brokerproc.Process
	address string // of a data node's cluster port, or an edge node's listener
	dir     string

	electedAt atomic.Pointer[time.Time] // when it last became the leader
}

// start starts the nodes, and waits for a leader. The cluster must be stopped even after an error.
func (c *cluster) start(ctx context.Context, program string) (err error) {
	if c.program, err = filepath.Abs(program); err != nil {
		return err
	}
	if c.dir, err = os.MkdirTemp("", "linnet-fleet"); err != nil {
		return err
	}
	if err := c.createCertificates(ctx); err != nil {
		return err
	}
	var addresses []string
	for range 3 {
		port, release, err := testport.Reserve()
		if err != nil {
			return err
		}
		c.releases, addresses = append(c.releases, release), append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	access := "user_database: true"
	if c.anonymous {
		access = "anonymous: everybody"
	}
	for i, address := range addresses {
		n := &node{address: address, dir: filepath.Join(c.dir, fmt.Sprint("node", i+1))}
		if err := c.startNode(ctx, n, fmt.Sprintf(configuration, n.dir, access, address, strings.Join(addresses, "', '"))); err != nil {
			return err
		}
		c.nodes = append(c.nodes, n)
	}
	return c.awaitLeader(ctx)
}

// startEdges starts real edge nodes.
func (c *cluster) startEdges(ctx context.Context, count int) (err error) {
	join := c.nodes[0].address + "', '" + c.nodes[1].address + "', '" + c.nodes[2].address
	for i := range count {
		n := &node{dir: filepath.Join(c.dir, fmt.Sprint("edge", i+1))}
		if err := c.startNode(ctx, n, fmt.Sprintf(edgeConfiguration, join)); err != nil {
			return err
		}
		c.edges = append(c.edges, n)
		if n.address, err = n.AwaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) createCertificates(ctx context.Context) error {
	if err := c.command(ctx, nil, "certs", "--dir", c.dir, "--machine", "127.0.0.1", "--edge", "edge"); err != nil {
		return err
	}
	cert, err := tls.LoadX509KeyPair(filepath.Join(c.dir, "edge.pem"), filepath.Join(c.dir, "edge.key"))
	ca, readErr := os.ReadFile(filepath.Join(c.dir, "ca.pem"))
	c.edgeTLS = &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert}, RootCAs: x509.NewCertPool()}
	c.edgeTLS.RootCAs.AppendCertsFromPEM(ca)
	return errors.Join(err, readErr)
}

func (c *cluster) startNode(ctx context.Context, n *node, configuration string) (err error) {
	if err := os.WriteFile(n.dir+".yaml", []byte(configuration), 0o600); err != nil {
		return err
	}
	o := brokerproc.Options{Command: []string{c.program, "serve", "-c", n.dir + ".yaml"}, Dir: c.dir, OnMessage: n.recordMessage}
	if c.logs != "" {
		log, err := os.Create(filepath.Join(c.logs, filepath.Base(n.dir)+".log"))
		if err != nil {
			return err
		}
		o.Stderr, c.releases = log, append(c.releases, func() { _ = log.Close() })
	}
	n.Process, err = brokerproc.Start(ctx, o)
	return err
}

func (n *node) recordMessage(message string) {
	if message == "this node is the cluster leader" {
		n.electedAt.Store(new(time.Now()))
	}
}

// awaitLeader waits until a node starts serving.
func (c *cluster) awaitLeader(ctx context.Context) error {
	running := c.nodes[0]
	if running == c.leader {
		running = c.nodes[1]
	}
	return running.Await(ctx, func() error {
		for _, n := range c.nodes {
			select {
			case <-n.Ready():
				c.leader = n
				return nil
			default:
			}
		}
		return errors.New("no node is serving")
	})
}

// stop kills the nodes, and removes their data.
func (c *cluster) stop() error {
	for _, n := range slices.Concat(c.edges, c.nodes) {
		_ = n.Kill() // it may have exited
	}
	for _, release := range c.releases {
		release()
	}
	return os.RemoveAll(c.dir)
}

// command runs a linnet command.
func (c *cluster) command(ctx context.Context, stdin io.Reader, args ...string) error {
	cmd := exec.CommandContext(ctx, c.program, args...) //nolint:gosec // the user names the program
	cmd.Stdin = stdin
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("linnet %s: %w: %s", args[0], err, out)
	}
	return nil
}

// get requests a path from the node's management API.
func (n *node) get(ctx context.Context, path string) ([]byte, error) {
	return n.request(ctx, http.MethodGet, path)
}

func (n *node) request(ctx context.Context, method, path string) ([]byte, error) {
	url, err := os.ReadFile(filepath.Join(n.dir, "admin-url"))
	secret, secretErr := os.ReadFile(filepath.Join(n.dir, "admin-secret"))
	if err := errors.Join(err, secretErr); err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimSpace(string(url))+path, nil)
	if err != nil {
		return nil, err
	}
	req.SetBasicAuth("admin", strings.TrimSpace(string(secret)))
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, res.Status, body)
	}
	return body, err
}

// metrics returns the node's Prometheus samples, by name and labels.
func (n *node) metrics(ctx context.Context) (map[string]float64, error) {
	text, err := n.get(ctx, "/metrics")
	all := make(map[string]float64)
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 2 {
			all[fields[0]], _ = strconv.ParseFloat(fields[1], 64) // 0 for a comment
		}
	}
	return all, err
}
