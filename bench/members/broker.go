//go:build unix

package main

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/brokerproc"
)

// broker runs in its own process, so that its CPU time excludes the clients'. It prints its addresses, then
// prints its CPU time for each line that it reads, and exits when its input is closed.
type broker struct {
	process       *brokerproc.Process
	address, link string
}

// start starts the broker "alone", the member "a", or the member "b", which dials a at link.
func start(name, link string) (*broker, error) {
	p, err := brokerproc.StartSelf(context.Background(), "-broker", name, link)
	if err != nil {
		return nil, err
	}
	b := &broker{process: p}
	if _, err := fmt.Fscanln(b.process.Stdout, &b.address, &b.link); err != nil {
		b.stop()
		return nil, fmt.Errorf("start broker %s: %w", name, err)
	}
	return b, nil
}

func (b *broker) stop() {
	_ = b.process.Stdin.Close() // this makes it exit
	_ = b.process.Wait()        // it has printed its own error
}

func (b *broker) cpuTime() (time.Duration, error) { return b.command("") }

// command sends a line for followProfile, and returns the broker's CPU time.
func (b *broker) command(line string) (cpuTime time.Duration, err error) {
	if _, err = fmt.Fprintln(b.process.Stdin, line); err == nil {
		_, err = fmt.Fscanln(b.process.Stdout, (*int64)(&cpuTime))
	}
	return cpuTime, err
}

// serve is the main function of a broker process.
func serve(name, dial string) error {
	defer runtime.KeepAlive(make([]byte, 32<<20)) // a ballast that keeps garbage collections as rare as in linnet
	dir, err := os.MkdirTemp("", "linnet-members")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it is temporary
	store, err := pebble.NewStore(pebble.Options{Dir: dir}, storage.Options{})
	if err != nil {
		return err
	}
	clients := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	o := &mqtt.Options{Store: store, Hooks: []any{new(auth.AllowHook)}, Listeners: []mqtt.Listener{clients}}
	if other, ok := map[string]string{"a": "b", "b": "a"}[name]; ok {
		o.Members = &mqtt.MembersOptions{Name: name, Others: []string{other}}
	}
	links, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	var linking sync.WaitGroup
	defer linking.Wait()
	defer links.Close()
	s := mqtt.New(o)
	defer func() { _ = s.Close() }() // its store is thrown away
	if err := s.Serve(); err != nil {
		return err
	}
	linking.Go(func() { _ = link(s.Members(), links, dial) }) // without it the load fails
	_, _ = fmt.Fprintln(os.Stdout, clients.Address(), links.Addr())
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		if err := followProfile(in.Text()); err != nil {
			return err
		}
		var use syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &use); err != nil {
			return err
		}
		_, _ = fmt.Fprintln(os.Stdout, use.Utime.Nano()+use.Stime.Nano())
	}
	return nil
}

// link serves one link with TLS.
func link(m *mqtt.Members, links net.Listener, dial string) error {
	if m == nil {
		return nil
	}
	if m.Name() == "b" {
		conn, err := new(net.Dialer).DialContext(context.Background(), "tcp", dial)
		if err != nil {
			return err
		}
		return m.ServeDialed("a", tls.Client(listeners.Beneath(conn), &tls.Config{InsecureSkipVerify: true})) //nolint:gosec // only its cost counts
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	certificate, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), public, private)
	if err != nil {
		return err
	}
	conn, err := links.Accept()
	if err != nil {
		return err
	}
	config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}}, MinVersion: tls.VersionTLS13}
	return m.ServeAccepted(tls.Server(listeners.Beneath(conn), config), nil)
}
