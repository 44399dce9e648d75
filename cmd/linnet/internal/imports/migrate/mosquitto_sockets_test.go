package migrate

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/internal/bindaddr"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// socketScenarios compare the addresses at which the brokers listen, and the mode of a Unix socket.
func socketScenarios() (all []scenario) {
	for lines, want := range map[string]string{
		"listener PORT":                                        "127.0.0.1 127.0.0.2 ::1",
		"listener PORT 0.0.0.0":                                "127.0.0.1 127.0.0.2",
		"listener PORT; socket_domain ipv4":                    "127.0.0.1 127.0.0.2",
		"listener PORT; socket_domain ipv6":                    "::1",
		"listener PORT ::":                                     "::1",
		"listener PORT 0.0.0.0; listener PORT ::":              "127.0.0.1 127.0.0.2 ::1",
		"listener PORT 127.0.0.1; listener PORT ::":            "127.0.0.1 ::1",
		"listener PORT; bind_interface lo":                     "127.0.0.1 ::1",
		"listener PORT; bind_interface lo; socket_domain ipv4": "127.0.0.1",
	} {
		if need.HasLoopbackAliases && (testport.HasIPv6() || !strings.Contains(want, "::1")) {
			all = append(all, scenario{lines, "allow_anonymous true; " + lines + "; listener 0 socket", observeSockets, want + " -rwxrwx---"})
		}
	}
	return all
}

func observeSockets(r *scenarioRun) {
	port := r.url[strings.LastIndex(r.url, ":")+1:]
	short, err := os.MkdirTemp("", "") // the path of a socket has about 100 bytes at most
	r.must(err)
	defer os.RemoveAll(short)
	socket := short + "/socket"
	r.must(os.Symlink(r.dir+"/socket", socket))
	r.must(r.process.AwaitListening(r.Context(), "unix", socket))
	r.url = "unix://" + socket
	r.connect("ready")
	for _, host := range []string{"127.0.0.1", "127.0.0.2", "::1"} {
		if conn, err := new(net.Dialer).DialContext(r.Context(), "tcp", net.JoinHostPort(host, port)); err == nil {
			conn.Close()
			r.saw(host)
		}
	}
	info, err := os.Stat(socket)
	r.must(err)
	r.saw(info.Mode().Perm())
}

func TestMosquittoListenersOnLocalhost(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "127.0.0.1:1883 [::1]:1883",
		// A listener that the import closes must not prevent the start.
		"listener 1 ::\npsk_hint x":                               "127.0.0.1:1",
		"listener 1\nsocket_domain ipv6\npsk_hint x":              "127.0.0.1:1",
		"listener 1\nsocket_domain ipv6\nbind_interface missing0": "127.0.0.1:1",
	} {
		c, err := Import(Mosquitto, "f", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := bindaddr.Resolve(c.Listeners[0].Address, c.Listeners[0].AddressFamily); strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, %v, want %s", text, got, err, want)
		}
	}
}
