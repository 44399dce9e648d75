package setup

import (
	"bufio"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/test/testcert"
)

func TestQuestions(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		given answers // by flags
		typed string
		want  answers
		asked int
	}{
		{"Enter everywhere", answers{host: "h", user: "u"}, "\n\n\n\n", answers{host: "h", user: "u"}, 4},
		{"all answers", answers{host: "h", user: "u"}, "\n broker.example \r\nyes\nann\n", answers{host: "broker.example", user: "ann", plain: true}, 4},
		{
			"a certificate",
			answers{host: "h", user: "u"},
			"live/fullchain.pem\n\nno\nann\n",
			answers{host: "h", user: "ann", cert: "live/fullchain.pem", key: "live/privkey.pem"},
			4,
		},
		{"ACME", answers{host: "h", user: "u"}, "acme\nmqtt.example.com\n\n\n", answers{host: "mqtt.example.com", user: "u", acme: true}, 4},
		{"its key", answers{host: "h", user: "u"}, "a.pem\na.key\n\n\n", answers{host: "h", user: "u", cert: "a.pem", key: "a.key"}, 4},
		{"flags", answers{host: "h", user: "ann", plain: true}, "\n\n", answers{host: "h", user: "ann", plain: true}, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var told strings.Builder
			s := &setup{std: cli.Streams{Err: &told}, answers: tt.given}
			err := s.questions(bufio.NewReader(strings.NewReader(tt.typed)), func(flag string) bool {
				return flag == "user-database" || tt.name == "flags" && (flag == "user" || flag == "plain")
			})
			if err != nil || s.answers != tt.want || strings.Count(told.String(), "]: ") != tt.asked {
				t.Errorf("%+v, %v, want %+v; asked:\n%s", s.answers, err, tt.want, told.String())
			}
		})
	}
	s := &setup{std: cli.Streams{Err: new(strings.Builder)}}
	if err := s.questions(bufio.NewReader(strings.NewReader("\n")), func(string) bool { return false }); err == nil {
		t.Error("the end of the input is no answer")
	}
}

func TestHostIn(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		hosts []string // of the certificate
		asked string
		want  string
	}{
		{"the one asked for", []string{"a.example", "b.example"}, "b.example", "b.example"},
		{"another one", []string{"a.example"}, "b.example", "a.example"},
		{"below a wildcard", []string{"*.example.com"}, "mqtt.example.com", "mqtt.example.com"},
		{"a wildcard alone", []string{"*.example.com"}, "192.0.2.7", "HOST.example.com"},
		{"an address", []string{"192.0.2.7"}, "", "192.0.2.7"},
	} {
		cert := testcert.Authority("a").Issue(testcert.ForHosts(tt.hosts...))
		if got := hostIn(cert.Certificate, tt.asked); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
