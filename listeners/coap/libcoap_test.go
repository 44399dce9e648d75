package coap

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
)

func TestLibcoap(t *testing.T) {
	t.Parallel()
	cert := testcert.Local()
	caFile, _ := cert.Write(t.TempDir(), "ca")
	for _, tt := range []struct {
		program string
		flags   []string
		config  *tls.Config
	}{
		{"coap-client-notls", nil, nil},
		{"coap-client-openssl", []string{"-C", caFile}, &tls.Config{Certificates: []tls.Certificate{cert.TLS()}}},
	} {
		t.Run(tt.program, func(t *testing.T) {
			t.Parallel()
			need.Program(t, tt.program)
			s := mqtttest.NewServer(t, logins(), new(rules))
			l := New("coap", "127.0.0.1:0", s.Server, Options{TLSConfig: tt.config, HandshakeTimeout: time.Minute})
			if err := s.AddListener(l); err != nil {
				t.Fatal(err)
			}
			_, port, _ := net.SplitHostPort(l.Address())
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			command := func(uri string, flags ...string) *exec.Cmd {
				return exec.CommandContext(ctx, tt.program, append(append(flags, tt.flags...), l.Protocol()+"://127.0.0.1:"+port+uri)...)
			}
			run := func(want, uri string, flags ...string) {
				t.Helper()
				if out, err := command(uri, flags...).CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
					t.Fatalf("%s: %v, printed %.200q, want %.50q", uri, err, out, want)
				}
			}
			large, file := strings.Repeat("0123456789", 1000), filepath.Join(t.TempDir(), "payload")
			os.WriteFile(file, []byte(large), 0o600)
			run("4.01", "/ps/a/b", "-m", "put", "-e", "x")
			run("4.03", "/ps/secret"+ann, "-m", "put", "-e", "x")
			run("4.04", "/ps/a/b"+ann)
			run("", "/ps/a/b"+ann+"&retain=true", "-m", "put", "-f", file, "-b", "1024")
			run(large, "/ps/a/b"+ann)

			observer := command("/ps/a/%2B"+ann, "-s", "120", "-B", "120", "-w")
			out, _ := observer.StdoutPipe()
			if err := observer.Start(); err != nil {
				t.Fatal(err)
			}
			defer observer.Wait()
			defer cancel()
			lines := bufio.NewScanner(out)
			for _, want := range []string{large, "live"} {
				for lines.Scan() && lines.Text() == "" {
					continue
				}
				if lines.Text() != want {
					t.Fatalf("the observer printed %.50q, want %.50q", lines.Text(), want)
				}
				s.Publish("a/c", []byte("live"), false, 1)
			}
		})
	}
}
