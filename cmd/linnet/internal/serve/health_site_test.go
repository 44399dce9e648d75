package serve

import (
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
)

const (
	siteDevices = 12
	siteACL     = "deny clientid * 3 secret/#\nallow clientid * 3 #\n"
	siteStep    = 15 * time.Second
	reading     = `{"temp":20}`
)

// site is a whole broker with a small fleet. Its listener is closed, so it runs in fake time. Its devices are named d0 to d11.
type site struct {
	*testing.T
	dir, settings string
	disk          bridgetest.Disk
	broker        *testBroker
	api           *rest.Handler
	stop          func()
	devices       []*mqtttest.Client
}

func newSite(t *testing.T, settings string) *site {
	s := &site{T: t, dir: t.TempDir(), disk: bridgetest.NewDisk()}
	s.settings = strings.ReplaceAll("data_dir: 'DIR'\nadmin: {address: off}\nlisteners: [{id: plain, address: '127.0.0.1:0'}]\n"+
		"access: {password_file: 'DIR/users', acl_file: 'DIR/acl'}\n"+settings+"\n", "DIR", s.dir)
	s.write("linnet.yaml", s.settings)
	s.write("acl", siteACL)
	s.setUsers(0)
	s.start()
	t.Cleanup(func() { s.stop() })
	s.connectAll()
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// write gives a file the fake time, which the broker compares with its clock.
func (s *site) write(name, text string) {
	path := filepath.Join(s.dir, name)
	s.check(os.WriteFile(path, []byte(text), 0o600))
	s.check(os.Chtimes(path, time.Now(), time.Now()))
}

// setUsers writes a password file with the user "app", and the devices from the given one on.
func (s *site) setUsers(first int) {
	const salt = "twelve bytes"
	sum, encode := sha512.Sum512([]byte("password"+salt)), base64.StdEncoding.EncodeToString
	names := []string{"app"}
	for i := first; i < siteDevices; i++ {
		names = append(names, fmt.Sprint("d", i))
	}
	s.write("users", strings.Join(append(names, ""), fmt.Sprintf(":$6$%s$%s\n", encode([]byte(salt)), encode(sum[:]))))
}

func (s *site) load() (*config.Config, error) {
	path := filepath.Join(s.dir, "linnet.yaml")
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	cfg, err := config.Parse(path, text)
	if err == nil {
		err = cfg.Validate()
	}
	return effective(cfg, err)
}

func (s *site) start() {
	cfg, err := s.load()
	s.check(err)
	log := slog.New(slog.DiscardHandler)
	in := &instance{process: &process{starts: newStarts(), load: s.load}, config: cfg, log: &logs{Logger: log}, store: s.disk.Options(s.T).Store}
	s.check(in.startBroker(mqttStage, managementStage))
	s.broker = &testBroker{in.broker, in}
	s.check(s.broker.CloseListener(s.Context(), "plain"))
	s.check(s.broker.Serve())
	for _, r := range in.running {
		if r.serve != nil {
			in.onClose(neverFails(r.serve()))
		}
	}
	s.stop = func() {
		if s.api != nil {
			s.api.Close()
		}
		s.api = nil
		for _, r := range in.running {
			if r.quiesce != nil {
				r.quiesce()
			}
		}
		s.check(errors.Join(s.broker.Close(), in.close()))
	}
}

func (s *site) restart() { s.stop(); s.start() }
func (s *site) reload()  { s.check(s.broker.in.reload.Reload()) }

// call sends a request such as "GET /health", and expects a substring in the status or the body. The first call starts the API.
func (s *site) call(request, body, want string) {
	s.Helper()
	if s.api == nil {
		o := rest.Options{Server: s.broker.Server, Logger: s.broker.log, Secret: platformSecret}
		for _, r := range s.broker.in.running {
			if r.manage != nil {
				r.manage(&o)
			}
		}
		var err error
		s.api, err = rest.New(o)
		s.check(err)
	}
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, "/api/v1"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth(rest.AdminUser, platformSecret)
	s.api.ServeHTTP(w, r)
	if got := fmt.Sprint(w.Code, " ", w.Body); !strings.Contains(got, want) {
		s.Errorf("%s: %s\nwant %s", request, got, want)
	}
}

type hostConn struct {
	net.Conn
	host int
}

func (c hostConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, byte(c.host)), Port: 1}
}

// dial logs in from a host. A client ID that begins with "durable" gets a durable session.
func (s *site) dial(host int, clientID, username, password string) (*mqtttest.Client, net.Conn) {
	near, far := net.Pipe()
	go s.broker.EstablishConnection("plain", hostConn{far, host}) //arch:ok it ends with the connection
	c, pk := mqtttest.NewClient(s, near, packets.V5), mqtttest.Login(clientID, username, password)
	if pk.KeepAlive = 0; strings.HasPrefix(clientID, "durable") {
		pk.CleanStart, pk.Properties.SessionExpiryInterval = false, 1e6
	}
	s.Cleanup(c.Close)
	c.Send(pk)
	mqtttest.Expect[*packets.Connack](c)
	return c, near
}

// login returns a client that ignores everything that it receives.
func (s *site) login(host int, clientID, username, password string) *mqtttest.Client {
	c, conn := s.dial(host, clientID, username, password)
	s.check(conn.SetDeadline(time.Time{}))
	go io.Copy(io.Discard, conn) //arch:ok it ends with the connection
	synctest.Wait()
	return c
}

func (s *site) app(clientID string) *mqtttest.Client {
	return s.login(100, clientID, "app", "password")
}

func (s *site) subscribe(c *mqtttest.Client, filter string, qos byte) *mqtttest.Client {
	c.Send(&packets.Subscribe{PacketID: c.PacketID(), Subscriptions: []packets.Subscription{{Filter: filter, QoS: qos}}})
	synctest.Wait()
	return c
}

func (s *site) connect(i int) *mqtttest.Client {
	return s.login(i, fmt.Sprint("d", i), fmt.Sprint("d", i), "password")
}

func (s *site) connectAll() {
	s.devices = nil
	for i := range siteDevices {
		s.devices = append(s.devices, s.connect(i))
	}
}

// cut closes the connections of the first n devices without DISCONNECT.
func (s *site) cut(n int) {
	for _, c := range s.devices[:n] {
		c.Close()
	}
	synctest.Wait()
}

func (s *site) publish(c *mqtttest.Client, topic, payload string) {
	c.Send(&packets.Publish{PacketID: c.PacketID(), QoS: 1, Topic: topic, Payload: []byte(payload), Retain: payload == ""})
	synctest.Wait()
}

// report has every device publish a reading.
func (s *site) report() {
	for i, c := range s.devices {
		s.publish(c, fmt.Sprint("plant/", i), reading)
	}
}

func (*site) wait(d time.Duration) { <-time.After(d); synctest.Wait() }

// repeat calls the functions every siteStep for a minute and a half.
func (s *site) repeat(steps ...func()) {
	for range 6 {
		for _, step := range steps {
			step()
		}
		s.wait(siteStep)
	}
}

func (s *site) failHandshakes(from, to int) {
	for host := from; host < to; host++ {
		s.broker.handshakes.failed("plain", hostConn{host: host}.RemoteAddr(), errors.New("TLS handshake: bad certificate"))
	}
}

func (s *site) expectAlarms(want string) {
	s.Helper()
	s.wait(time.Second)
	var names []string
	active := s.broker.in.alarms.Active()
	for _, a := range active {
		names = append(names, a.Name)
	}
	if slices.Sort(names); strings.Join(slices.Compact(names), " ") != want {
		s.Errorf("alarms: %+v, want %q", active, want)
	}
}

// moveToAPI makes a user of the password file the API's only user, with the same password.
func (s *site) moveToAPI(name string) {
	path := filepath.Join(s.dir, "users")
	hashes, err := passwd.Hashes(path)
	s.check(err)
	s.write(datadir.APIUsersFile, name+":"+hashes[name]+"\n")
	s.check(passwd.Delete(path, name))
	s.broker.access.ReloadPasswords()
}
