package crash

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// Network connects the nodes, each in its own network namespace, through a bridge in another namespace. It
// needs root, and the ip, ss and tc commands of iproute2.
type Network struct {
	name string // the bridge's namespace; those of the nodes add a number

	mu   sync.Mutex
	cuts [][2]int // from and to
}

// NewNetwork creates a Network. The caller must close it.
func NewNetwork() (*Network, error) {
	n := &Network{name: fmt.Sprint("linnet", os.Getpid(), ".", networksUsed.Add(1))}
	err := ip("netns add", n.name)
	if err == nil {
		err = errors.Join(ip("-n", n.name, "link add switch address 02:00:00:00:77:64 up type bridge"), ip("-n", n.name, "link set lo up"),
			ip("-n", n.name, "address add", outsideHost+"/24 dev switch"))
	}
	for i := range maxHosts {
		if err == nil {
			err = n.plug(i)
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("make a network: %w", err), n.Close())
	}
	return n, nil
}

// plug creates a node's namespace and connects it to the bridge.
func (n *Network) plug(i int) error {
	for _, command := range []string{
		"netns add NS",
		"-n SWITCH link add plugI type veth peer name eth0 address " + hardware(i) + " netns NS",
		"-n SWITCH link set plugI master switch up",
		"-n NS link set lo up",
		"-n NS address add " + host(i) + "/24 dev eth0",
		"-n NS address add " + secondAddress(i) + "/24 dev eth0",
		"-n NS link set eth0 up",
	} {
		if err := ip(strings.NewReplacer("SWITCH", n.name, "NS", n.namespace(i), "plugI", fmt.Sprint("plug", i)).Replace(command)); err != nil {
			return err
		}
	}
	return nil
}

func (n *Network) namespace(i int) string {
	if i == outside {
		return n.name
	}
	return fmt.Sprint(n.name, "-", i)
}

func host(i int) string { return fmt.Sprint("10.77.0.", i+1) }

func hardware(i int) string { return fmt.Sprint("02:00:00:00:77:0", i+1) }

func (n *Network) hosts() (all []string) {
	for i := range maxHosts {
		all = append(all, host(i))
	}
	return all
}

// ip runs the command of that name.
func ip(words ...string) error { return iproute("ip", words...) }

// iproute runs a command of iproute2.
func iproute(command string, words ...string) error {
	args := strings.Fields(strings.Join(words, " "))
	if out, err := exec.Command(command, args...).CombinedOutput(); err != nil { //nolint:gosec,noctx // it does not wait
		return fmt.Errorf("%s %s: %w: %s", command, strings.Join(args, " "), err, out)
	}
	return nil
}

// through returns the command prefix that runs a program in a node's namespace.
func (n *Network) through(i int) []string { return []string{"ip", "netns", "exec", n.namespace(i)} }

// dial connects from a node's namespace. A socket stays in the namespace in which it was created.
func (n *Network) dial(ctx context.Context, i int, address string) (conn net.Conn, err error) {
	there, err := os.Open("/run/netns/" + n.namespace(i))
	if err != nil {
		return nil, err
	}
	dialed := make(chan struct{})
	go func() { //arch:ok is waited for below, and takes its thread along
		defer close(dialed)
		runtime.LockOSThread()
		if err = unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err == nil {
			var d net.Dialer
			conn, err = d.DialContext(ctx, "tcp", address)
		}
	}()
	<-dialed
	_ = there.Close() // nothing was written
	return conn, err
}

// cut drops the packets from one node to another by sending them to an unused MAC address.
func (n *Network) cut(from, to int) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts = append(n.cuts, [2]int{from, to})
	return ip("-n", n.namespace(from), "neighbour replace", host(to), "lladdr 02:00:00:00:77:ff nud permanent dev eth0")
}

// throttle limits a node to 256 kbit/s in each direction. Packets queue for up to 200 ms, and are dropped beyond that.
func (n *Network) throttle(i int) error {
	return n.shape(i, "replace", "tbf rate 256kbit burst 4kb latency 200ms")
}

// unthrottle undoes throttle.
func (n *Network) unthrottle(i int) error { return n.shape(i, "delete", "") }

// shape changes the queueing discipline at both ends of a node's connection to the bridge.
func (n *Network) shape(i int, verb, discipline string) error {
	return errors.Join(
		iproute("tc", "-n", n.namespace(i), "qdisc", verb, "dev eth0 root", discipline),
		iproute("tc", "-n", n.name, "qdisc", verb, "dev", fmt.Sprint("plug", i), "root", discipline),
	)
}

// join undoes all cuts.
func (n *Network) join() (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, cut := range n.cuts {
		from, to := cut[0], cut[1]
		err = errors.Join(err, ip("-n", n.namespace(from), "neighbour replace", host(to), "lladdr", hardware(to), "nud permanent dev eth0"))
	}
	n.cuts = nil
	return err
}

// Close removes the namespaces.
func (n *Network) Close() (err error) {
	names := []string{n.name}
	for i := range maxHosts {
		names = append(names, n.namespace(i))
	}
	for _, name := range names {
		if _, missing := os.Stat("/run/netns/" + name); missing == nil {
			err = errors.Join(err, ip("netns delete", name))
		}
	}
	return err
}
