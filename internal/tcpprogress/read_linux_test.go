//go:build linux && !386

package tcpprogress

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
)

func TestSocketUnderLayers(t *testing.T) {
	t.Parallel()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	sender, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	receiver, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	var sending, receiving Watch
	layered := tls.Client(sender, nil)
	if p := sending.Check(layered); p.Sending || p.Receiving {
		t.Errorf("an idle connection: %+v", p)
	}
	written := make(chan error)
	go func() {
		_, err := sender.Write(make([]byte, 64<<20)) // more than the buffers hold
		written <- err
	}()
	if _, err := io.CopyN(io.Discard, receiver, 1<<20); err != nil {
		t.Fatal(err)
	}
	for !sending.Check(layered).Sending { // until the writer has refilled the buffers
		if _, err := io.CopyN(io.Discard, receiver, 1<<10); err != nil {
			t.Fatal("the upload was never reported: ", err)
		}
		sending = Watch{}
	}
	if p := receiving.Check(receiver); !p.Receiving || p.Sending {
		t.Errorf("the receiver: %+v", p)
	}
	sender.Close()
	<-written
}
