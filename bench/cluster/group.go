//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

// group is a single broker, or the nodes of a cluster with TLS between them.
type group struct {
	program, profiles string
	name              string // the prefix of its profiles
	edges             int    // the number of edge nodes
	passwords         string // if set, clients use TLS, and this is the content of the password file

	dir      string
	nodes    []*node  // the leader comes first, and the edge nodes last
	releases []func() // of ports
}

// node is one broker process.
type node struct {
	*brokerproc.Process
	address string // for clients
	number  int    // in the name of its profile
}

// withGroups runs a measurement with a new group of n nodes for each program.
func (o options) withGroups(ctx context.Context, programs []string, n int, measure func(context.Context, []*group) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(o.rounds+1)*time.Minute)
	defer cancel()
	var groups []*group
	for i := 0; i < len(programs) && err == nil; i++ {
		groups = append(groups, &group{program: programs[i], profiles: o.profiles, name: filepath.Base(programs[i]) + "-"})
		err = groups[i].start(ctx, n)
	}
	if err == nil {
		err = measure(ctx, groups)
	}
	for _, g := range groups {
		err = errors.Join(err, g.stop())
	}
	return err
}

// start starts n data nodes and the edge nodes, and waits until one of them serves. The group must be stopped even after an error.
func (g *group) start(ctx context.Context, n int) (err error) {
	if g.program, err = filepath.Abs(g.program); err != nil { // the nodes run in their own directory
		return err
	}
	if g.dir, err = os.MkdirTemp("", "linnet-cluster"); err != nil {
		return err
	}
	addresses, err := g.reserve(2*n + g.edges)
	if err != nil {
		return err
	}
	certs := exec.CommandContext(ctx, g.program, "certs", "--dir", g.dir, "--machine", "127.0.0.1") //nolint:gosec // the user names the program
	if g.edges > 0 {                                                                                // earlier releases lack the flag
		certs.Args = append(certs.Args, "--edge", "edge")
	}
	if out, err := certs.CombinedOutput(); err != nil {
		return fmt.Errorf("generate certificates: %w: %s", err, out)
	}
	if err := os.WriteFile(filepath.Join(g.dir, "passwords"), []byte(g.passwords), 0o600); err != nil {
		return err
	}
	for i := range n + g.edges {
		file := filepath.Join(g.dir, fmt.Sprint(i, ".yaml"))
		if err := os.WriteFile(file, []byte(g.configuration(i, addresses[n+i], addresses[:n])), 0o600); err != nil {
			return err
		}
		p, err := brokerproc.Start(ctx, brokerproc.Options{Command: []string{g.program, "serve", "-c", file}, Dir: g.dir})
		if err != nil {
			return err
		}
		g.nodes = append(g.nodes, &node{p, addresses[n+i], i + 1})
	}
	var exited error
	err = g.nodes[0].Await(ctx, func() error {
		if exited = g.checkRunning(); exited != nil {
			return nil // stop waiting
		}
		return g.findLeader()
	})
	for _, m := range g.nodes[n:] {
		if err == nil && exited == nil {
			err = m.AwaitListening(ctx, "tcp", m.address)
		}
	}
	return errors.Join(err, exited)
}

// checkRunning returns an error if a node has exited.
func (g *group) checkRunning() error {
	for _, m := range g.nodes {
		select {
		case <-m.Done():
			return fmt.Errorf("a node exited during startup: %s\n%s", m.State(), m.Log())
		default:
		}
	}
	return nil
}

// findLeader moves the data node that has logged "ready" to the front, or returns an error if none has.
func (g *group) findLeader() error {
	for i, m := range g.nodes[:len(g.nodes)-g.edges] {
		select {
		case <-m.Ready():
			g.nodes[0], g.nodes[i] = g.nodes[i], g.nodes[0]
			return nil
		default:
		}
	}
	return errors.New("no node is serving")
}

func (g *group) reserve(n int) (addresses []string, err error) {
	for range n {
		port, release, err := testport.Reserve()
		if err != nil {
			return nil, err
		}
		g.releases = append(g.releases, release)
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	return addresses, nil
}

// configuration returns the configuration of node i.
func (g *group) configuration(i int, clients string, all []string) string {
	text := fmt.Sprintf("data_dir: '%d'\nlisteners: [{protocol: tcp, address: %q}]\nadmin: {address: '127.0.0.1:0'}\n", i, clients)
	if g.passwords != "" {
		text = strings.Replace(text, "protocol: tcp", // brokerproc needs a TCP listener to notice that a node is ready
			"protocol: tcp, address: '127.0.0.1:0'}, {protocol: tls, tls: {cert_file: 127.0.0.1.pem, key_file: 127.0.0.1.key}", 1)
		text += "access: {password_file: passwords}\n"
	}
	if i >= len(all) {
		text += fmt.Sprintf("cluster: {join: [%q], cert_file: edge.pem, key_file: edge.key, ca_file: ca.pem}\n", all[0])
	} else if len(all) > 1 {
		text += fmt.Sprintf("cluster: {address: %q, machines: ['%s'], cert_file: 127.0.0.1.pem, key_file: 127.0.0.1.key, ca_file: ca.pem}\n",
			all[i], strings.Join(all, "', '"))
	}
	if g.profiles != "" {
		text += fmt.Sprintf("profile: {cpu_file: %q}\n", filepath.Join(g.profiles, fmt.Sprintf("%s%d-of-%d.pprof", g.name, i+1, len(all)+g.edges)))
	}
	return text
}

// entrance returns the address for the client with the given number: that of an edge node if there are any.
func (g *group) entrance(client int) string {
	if g.edges == 0 {
		return g.nodes[0].address
	}
	return g.nodes[len(g.nodes)-1-client%g.edges].address
}

// stop stops all nodes at once.
func (g *group) stop() (err error) {
	for _, m := range g.nodes {
		err = errors.Join(err, m.Process.Process.Signal(syscall.SIGTERM))
	}
	for _, m := range g.nodes {
		if failed := m.Wait(); failed != nil {
			err = errors.Join(err, fmt.Errorf("%w: %s", failed, m.Log()))
		}
	}
	for _, release := range g.releases {
		release()
	}
	return errors.Join(err, os.RemoveAll(g.dir))
}

// costs returns the CPU time per message of each node, in microseconds. The group must be stopped.
func (g *group) costs(messages int64) (costs []float64) {
	for _, m := range g.nodes {
		costs = append(costs, float64(m.CPUTime().Microseconds())/float64(messages))
	}
	return costs
}
