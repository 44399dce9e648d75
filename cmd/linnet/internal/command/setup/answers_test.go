package setup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/pemfile"
)

func TestUserDatabaseIsRecommended(t *testing.T) {
	for _, tt := range []struct {
		flags, input string
		want         bool
	}{
		{"", "\n\n\n\n\n", true},
		{"", "\n\n\n\nno\n", false},
		{"user-database", "\n\n\n\n", false},
		{"cert key host plain user", "", false},
	} {
		s := &setup{std: cli.Streams{Err: io.Discard}, dir: t.TempDir()}
		err := s.questions(bufio.NewReader(strings.NewReader(tt.input)), func(flag string) bool { return slices.Contains(strings.Fields(tt.flags), flag) })
		if err != nil || s.userDatabase != tt.want {
			t.Errorf("%+v: got %t, %v", tt, s.userDatabase, err)
		}
	}
}

func TestSeveralHosts(t *testing.T) {
	s := &setup{std: cli.Streams{Out: io.Discard, Err: io.Discard}, dir: t.TempDir(), host: "b.example,a.example, 192.0.2.1", restrictCA: true}
	if err := errors.Join(s.ask(nil), s.makeCertificate()); err != nil || s.host != "b.example" {
		t.Fatalf("the host is %q: %v", s.host, err)
	}
	for _, host := range []string{"a.example", "b.example", "192.0.2.1"} {
		if err := pemfile.Certificates(s.cert)[0].VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
}

func TestHostFlag(t *testing.T) {
	for args, want := range map[string]string{
		"--host a --host b,c":                       "hosts: a [b c]",
		"--host my_broker,::1":                      "hosts: my_broker [::1]",
		"--host a.example:8883":                     "omit the port, scheme or brackets\nhosts: a.example:8883 []",
		"--host a.example:8883,b":                   `error: --host "a.example:8883" is not a valid name`,
		"--host ,":                                  `error: --host "," contains no host`,
		"--acme --host a.example.com,b.example.com": `domains: ["a.example.com", "b.example.com"]`,
		"--acme --host a.example.com,192.168.1.2":   `; got "192.168.1.2"`,
	} {
		var got strings.Builder
		s, flags := &setup{std: cli.Streams{Err: &got}}, pflag.NewFlagSet("setup", pflag.ContinueOnError)
		s.register(flags)
		if err := errors.Join(flags.Parse(strings.Fields(args)), s.ask(flags.Changed)); err != nil {
			fmt.Fprintln(&got, "error:", err)
		} else {
			fmt.Fprintln(&got, "hosts:", s.host, s.otherHosts, s.tlsSettings())
		}
		if !strings.Contains(got.String(), want) {
			t.Errorf("%s: got %q, want %q", args, &got, want)
		}
	}
}
