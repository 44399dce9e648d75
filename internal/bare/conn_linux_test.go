package bare

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// pair returns both ends of a connection, the accepted one bare.
func pair(t *testing.T, network, address string) (*Conn, *net.TCPConn) {
	t.Helper()
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(t.Context(), network, address)
	if err != nil {
		t.Fatal(err)
	}
	l, err = Listener(l)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }() // it has served
	peer, err := net.Dial(network, l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = conn.Close(), peer.Close() }) // the test may have closed them
	return conn.(*Conn), peer.(*net.TCPConn)
}

func TestAcceptedConnectionsAreBareUntilSomebodyWaits(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ network, address string }{{"tcp4", "127.0.0.1:0"}, {"tcp6", "[::1]:0"}} {
		t.Run(tc.network, func(t *testing.T) {
			t.Parallel()
			c, peer := pair(t, tc.network, tc.address)
			if c.RemoteAddr().String() != peer.LocalAddr().String() || c.LocalAddr().String() != peer.RemoteAddr().String() {
				t.Errorf("addresses %v and %v, want %v and %v", c.LocalAddr(), c.RemoteAddr(), peer.RemoteAddr(), peer.LocalAddr())
			}
			if Of(c) != c || c.Opened() != nil {
				t.Error("it is not bare")
			}
			if _, err := peer.Write([]byte("in")); err != nil {
				t.Fatal(err)
			}
			got := make([]byte, 2)
			if _, err := io.ReadFull(c, got); err != nil || string(got) != "in" || c.Opened() == nil {
				t.Errorf("read %q, %v, open %v", got, err, c.Opened() != nil)
			}
			if err := c.Strip(func(int) {}, func(int) error { return nil }); err != nil || c.Opened() != nil {
				t.Errorf("strip: %v", err)
			}
			if _, err := c.Write([]byte("out")); err != nil {
				t.Fatal(err)
			}
			if err := c.Close(); err != nil {
				t.Error(err)
			}
			if all, err := io.ReadAll(peer); err != nil || string(all) != "out" {
				t.Errorf("the peer got %q, %v", all, err)
			}
		})
	}
}

// The kernel says with what it gives whether there is more, the end included, also
// if that came with the last bytes.
func TestReceiveReportsWhetherThereIsMore(t *testing.T) {
	t.Parallel()
	c, peer := pair(t, "tcp", "127.0.0.1:0")
	fd := held(t, c)
	b := make([]byte, 4)
	if n, more, err := Receive(fd, b); n > 0 || more || !errors.Is(err, syscall.EAGAIN) {
		t.Errorf("of nothing: %d, more %v, %v", n, more, err)
	}
	if _, err := peer.Write([]byte("123456")); err != nil {
		t.Fatal(err)
	}
	await(t, fd, syscall.EPOLLIN)
	if n, more, err := Receive(fd, b); n != 4 || !more || err != nil {
		t.Errorf("4 of 6 bytes: %d, more %v, %v", n, more, err)
	}
	if n, more, err := Receive(fd, b); n != 2 || more || err != nil {
		t.Errorf("the last 2 of 6 bytes: %d, more %v, %v", n, more, err)
	}
	if _, err := peer.Write([]byte("78")); err != nil {
		t.Fatal(err)
	}
	if err := peer.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	await(t, fd, syscall.EPOLLRDHUP)
	if n, more, err := Receive(fd, b); n != 2 || !more || err != nil {
		t.Errorf("the last bytes and the end: %d, more %v, %v", n, more, err)
	}
	if n, _, err := Receive(fd, b); n != 0 || err != nil {
		t.Errorf("the end: %d, %v", n, err)
	}
}

func TestKernelThatSaysNothing(t *testing.T) {
	t.Parallel()
	for _, said := range [][]byte{nil, make([]byte, inqSize), bytes.Repeat([]byte{1}, syscall.SizeofCmsghdr)} {
		if bytesLeft(said) >= 0 {
			t.Errorf("%v says %d", said, bytesLeft(said))
		}
	}
}

// A deadline that is over when nobody waits holds for whoever waits next, until it is
// lifted.
func TestDeadlineOfABareConnection(t *testing.T) {
	t.Parallel()
	c, peer := pair(t, "tcp", "127.0.0.1:0")
	over := func(name string, err error, is bool) {
		t.Helper()
		if errors.Is(err, os.ErrDeadlineExceeded) != is {
			t.Errorf("%s: %v; over: want %v", name, err, is)
		}
	}
	if err := c.SetDeadline(time.Now()); err != nil || c.Opened() != nil {
		t.Fatalf("%v; open %v", err, c.Opened() != nil)
	}
	_, err := c.Write([]byte("x"))
	over("write", err, true)
	_, err = c.Read(make([]byte, 1))
	over("read", err, true)
	for _, lifted := range []bool{false, true} {
		if err := errors.Join(c.SetDeadline(time.Time{}), c.Strip(func(int) {}, func(int) error { return nil }), c.SetDeadline(time.Now())); err != nil {
			t.Fatal(err)
		}
		if lifted {
			if err := c.SetDeadline(time.Time{}); err != nil {
				t.Fatal(err)
			}
		}
		_, err = c.Write([]byte("x"))
		over("write", err, !lifted)
	}
	if _, err := peer.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	_, err = c.Read(make([]byte, 1))
	over("read", err, false)
}

// Close ends Serve whoever calls it, also what is called by Serve.
func TestCloseOfAServedConnection(t *testing.T) {
	t.Parallel()
	for _, inside := range []bool{false, true} {
		t.Run("inside "+strconv.FormatBool(inside), func(t *testing.T) {
			t.Parallel()
			c, peer := pair(t, "tcp", "127.0.0.1:0")
			open, err := c.Open()
			if err != nil {
				t.Fatal(err)
			}
			began := make(chan struct{}, 2)
			done := make(chan error, 1)
			go func() {
				done <- c.Serve(open, func(uintptr) bool {
					if inside {
						if err := c.Close(); err != nil {
							t.Error(err)
						}
					}
					began <- struct{}{}
					return false
				})
			}()
			<-began
			if !inside {
				if err := c.Close(); err != nil {
					t.Error(err)
				}
			}
			if err := <-done; err == nil {
				t.Error("Serve ends without an error")
			}
			if err := c.Close(); !errors.Is(err, net.ErrClosed) {
				t.Errorf("the second Close: %v", err)
			}
			if err := c.Serve(open, nil); !errors.Is(err, net.ErrClosed) {
				t.Errorf("Serve after Close: %v", err)
			}
			if n, err := peer.Read(make([]byte, 1)); n > 0 || err == nil {
				t.Errorf("the peer read %d bytes, %v", n, err)
			}
			if err := open.Raw.Control(func(uintptr) {}); err == nil {
				t.Error("the descriptor is still open")
			}
		})
	}
}

// A connection that is closed while its descriptor is held ends at once, and leaves the
// descriptor to who holds it.
func TestCloseOfAHeldConnection(t *testing.T) {
	t.Parallel()
	for _, open := range []bool{false, true} {
		t.Run("open "+strconv.FormatBool(open), func(t *testing.T) {
			t.Parallel()
			c, peer := pair(t, "tcp", "127.0.0.1:0")
			if open {
				if _, err := c.Open(); err != nil {
					t.Fatal(err)
				}
			}
			fd, err := c.Hold()
			if err != nil {
				t.Fatal(err)
			}
			socket := func() string {
				name, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd)) // "" if it is closed
				return name
			}
			before := socket()
			if err := c.Close(); err != nil {
				t.Error(err)
			}
			if n, err := peer.Read(make([]byte, 1)); n > 0 || !errors.Is(err, io.EOF) {
				t.Errorf("the peer read %d bytes, %v", n, err)
			}
			if _, err := Send(fd, []byte("x")); !errors.Is(err, syscall.EPIPE) || before == "" || socket() != before {
				t.Errorf("the descriptor is another's: %v", err)
			}
			if _, err := c.Hold(); !errors.Is(err, net.ErrClosed) {
				t.Errorf("a closed connection is held: %v", err)
			}
			c.Release()
			if socket() == before {
				t.Error("the descriptor is still open")
			}
		})
	}
}

// Whoever made a connection with package net may close it, and its descriptor is another's
// then. So it is not given to anybody.
func TestHoldOfANetConnection(t *testing.T) {
	t.Parallel()
	_, peer := pair(t, "tcp", "127.0.0.1:0")
	c := Of(peer)
	if fd, err := c.Hold(); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("held: %d, %v", fd, err)
	}
	if err := c.Strip(func(int) {}, func(int) error { return nil }); err != nil {
		t.Fatal(err)
	}
	fd := held(t, c)
	if _, err := Send(fd, []byte("x")); err != nil {
		t.Error(err)
	}
}

// A listener that cannot be taken over is closed: nobody else would. The test runs
// alone, since it leaves the process no descriptor for a moment.
func TestListenerThatIsNotTakenOver(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	none := syscall.Rlimit{Max: limit.Max}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &none); err != nil {
		t.Fatal(err)
	}
	_, failed := Listener(l)
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(failed, syscall.EMFILE) {
		t.Errorf("Listener: %v", failed)
	}
	if err := l.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("it was still open: %v", err)
	}
}

// Who comes by IPv4 to a port for both has an IPv4 address.
func TestIPv4OfADualStackPort(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	if l, err = Listener(l); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }() // it has served
	peer, err := net.Dial("tcp4", net.JoinHostPort("127.0.0.1", strconv.Itoa(l.Addr().(*net.TCPAddr).Port)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = peer.Close() }() // the same
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }() // the same
	if conn.RemoteAddr().String() != peer.LocalAddr().String() || conn.LocalAddr().String() != peer.RemoteAddr().String() {
		t.Errorf("addresses %v and %v, want %v and %v", conn.LocalAddr(), conn.RemoteAddr(), peer.RemoteAddr(), peer.LocalAddr())
	}
}

// A descriptor that somebody has made block, as os.File.Fd does, holds up nobody.
func TestDescriptorThatBlocks(t *testing.T) {
	t.Parallel()
	c, _ := pair(t, "tcp", "127.0.0.1:0")
	_, err := c.IfBare(func(fd int) error {
		if err := syscall.SetNonblock(fd, false); err != nil {
			t.Error(err)
		}
		if n, _, err := Receive(fd, make([]byte, 1)); !errors.Is(err, syscall.EAGAIN) {
			t.Errorf("received %d, %v", n, err)
		}
		b := make([]byte, 1<<20)
		for {
			if _, err := Send(fd, b); err != nil {
				return err
			}
		}
	})
	if !errors.Is(err, syscall.EAGAIN) {
		t.Errorf("sent, %v", err)
	}
}

func TestClosedListener(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l, err = Listener(l)
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan error, 1)
	go func() {
		_, err := l.Accept()
		accepted <- err
	}()
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Errorf("accept: %v", err)
	}
	if err := l.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the second Close: %v", err)
	}
	if conn, err := net.Dial("tcp", l.Addr().String()); err == nil {
		_ = conn.Close()
		t.Error("it is still open")
	}
}

func TestSendPartsKeepsTheirOrder(t *testing.T) {
	t.Parallel()
	c, peer := pair(t, "tcp4", "127.0.0.1:0")
	var parts [][]byte
	var want []byte
	for i := range 200 {
		parts = append(parts, []byte(strconv.Itoa(i)))
		want = append(want, parts[i]...)
	}
	if _, err := c.IfBare(func(fd int) error {
		for sent := 0; sent < len(parts); {
			n, err := SendParts(fd, parts[sent:])
			if err != nil {
				return err
			}
			for ; n > 0; sent++ {
				n -= len(parts[sent])
			}
			if n < 0 {
				t.Fatal("a few bytes were written in part")
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(want))
	if _, err := io.ReadFull(peer, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the peer got %q, %v; want %q", got, err, want)
	}
}
