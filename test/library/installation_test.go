package library

import (
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

// installation is a running program with the users u0, u1 and so on, whose password is "secret".
type installation struct {
	*brokerproc.Process
	dir, address string
}

func startProgram(t *testing.T, path string, users int, env ...string) *installation {
	t.Helper()
	in := &installation{dir: t.TempDir(), address: testport.Address(t)}
	hash, err := passwd.Hash(passwd.Argon2id, []byte("secret"))
	check(t, err)
	var lines []byte
	for i := range users {
		lines = fmt.Appendf(lines, "u%d:%s\n", i, hash)
	}
	settings := fmt.Appendf(nil, "data_dir: data\naccess: {password_file: users}\nadmin: {address: '127.0.0.1:0'}\nlimits: {connect_timeout: 5m}\nlisteners: [{address: %q}]\n", in.address)
	check(t, errors.Join(os.WriteFile(in.dir+"/users", lines, 0o600), os.WriteFile(in.dir+"/linnet.yaml", settings, 0o600)))
	in.Process, err = brokerproc.Start(t.Context(), brokerproc.Options{Command: []string{path, "-c", "linnet.yaml"}, Dir: in.dir, LogFile: in.dir + "/output", Env: env})
	check(t, err)
	t.Cleanup(func() {
		if <-in.Done(); t.Failed() {
			t.Log(in.Log())
		}
	})
	return in
}

// sendConnect does not wait for the CONNACK.
func (in *installation) sendConnect(t *testing.T, user string) *mqtttest.Client {
	t.Helper()
	var conn net.Conn
	check(t, in.Await(t.Context(), func() (err error) {
		conn, err = new(net.Dialer).DialContext(t.Context(), "tcp", in.address)
		return err
	}))
	c := mqtttest.NewClient(t, conn, packets.V5)
	c.Send(&packets.Connect{Version: packets.V5, ClientID: user, Username: user, UsernameFlag: true, Password: []byte("secret"), PasswordFlag: true})
	return c
}

func expectAccepted(t *testing.T, c *mqtttest.Client) {
	t.Helper()
	if code := mqtttest.ExpectWithin[*packets.Connack](c, 5*time.Minute).Code; code.Failed() {
		t.Fatal(code)
	}
}
