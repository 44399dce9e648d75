// Command listener is a broker with a custom listener, which admits a limited
// number of connections at a time and makes the rest wait.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

// turnstile implements mqtt.Listener.
type turnstile struct {
	addr  string
	slots chan struct{} // one token for each connection
	net.Listener
}

func (*turnstile) ID() string        { return "turnstile" }
func (*turnstile) Protocol() string  { return "tcp" }
func (t *turnstile) Address() string { return t.Addr().String() }
func (t *turnstile) Listen(*slog.Logger) (err error) {
	t.Listener, err = net.Listen("tcp", t.addr)
	return err
}

// Serve accepts connections until Close. establish blocks until its connection is closed.
func (t *turnstile) Serve(establish func(net.Conn) error) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	for {
		t.slots <- struct{}{}
		conn, err := t.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil { // temporary, such as too many open files
			log.Print(err)
			<-t.slots
			time.Sleep(100 * time.Millisecond)
			continue
		}
		connections.Go(func() {
			defer func() { <-t.slots }()
			fmt.Println("seated", len(t.slots))
			_ = establish(conn) // the server has logged the error
		})
	}
}

func (t *turnstile) Close(context.Context) error {
	if err := t.Listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

var _ mqtt.Listener = (*turnstile)(nil)

func main() {
	addr := flag.String("addr", ":1883", "address to listen on")
	slots := flag.Int("seats", 100, "maximum number of concurrent connections")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	server := mqtt.New(nil)
	own := &turnstile{addr: *addr, slots: make(chan struct{}, *slots)}
	if err := errors.Join(server.AddHook(new(auth.AllowHook), nil), server.AddListener(own)); err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening on", own.Address())
	if err := server.Run(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("stopped")
}
