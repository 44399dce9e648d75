//go:build unix

package rabbitmq_test

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
)

// TestMain ends the server that the tests share.
func TestMain(m *testing.M) {
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	go func() { // the server has its own process group, which Ctrl-C does not reach
		<-interrupted
		shared.end()
		os.Exit(1)
	}()
	code := m.Run()
	shared.end()
	os.Exit(code)
}

// server is a RabbitMQ on this machine, with users, exchanges and queues from definitions.
// It and epmd, which Erlang needs, listen on loopback alone, under ports that no other
// process gets by chance.
type server struct {
	dir           string
	plain, secure string // addresses; the second with TLS
	epmdPort      int
	distPort      int
	cert          tls.Certificate // of the server, and of the user "device"
	roots         *x509.CertPool
	epmd, node    *exec.Cmd
	ended         chan struct{} // closed when node has
}

var shared = &server{}

var begin = sync.OnceValue(shared.begin)

// rabbit returns the server that the tests share. Its first use starts it.
func rabbit(t testing.TB) *server {
	t.Helper()
	need.Program(t, "rabbitmq-server")
	if err := begin(); err != nil {
		t.Fatal(err)
	}
	return shared
}

func (s *server) begin() error {
	var err error
	if s.dir, err = os.MkdirTemp("", "linnet-rabbitmq"); err != nil {
		return err
	}
	ports, err := quietPorts(4)
	if err != nil {
		return err
	}
	s.plain, s.secure = "127.0.0.1:"+strconv.Itoa(ports[0]), "127.0.0.1:"+strconv.Itoa(ports[1])
	s.epmdPort, s.distPort = ports[2], ports[3]
	s.certificates()
	if err := s.configure(); err != nil {
		return err
	}
	s.epmd = exec.Command("epmd", "-port", strconv.Itoa(s.epmdPort), "-address", "127.0.0.1")
	if err := s.epmd.Start(); err != nil {
		return err
	}
	return s.start()
}

// quietPorts finds ports below those that Linux gives to outgoing connections, which end
// with 32768 and above: one that is free stays so while the server starts.
func quietPorts(n int) (ports []int, err error) {
	for try := 0; len(ports) < n && try < 1000; try++ {
		offset, err := rand.Int(rand.Reader, big.NewInt(12_000))
		if err != nil {
			return nil, err
		}
		l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(20_000+int(offset.Int64())))
		if err != nil {
			continue
		}
		defer l.Close()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	if len(ports) < n {
		return nil, errors.New("no free ports between 20000 and 32000")
	}
	return ports, nil
}

func (s *server) write(name, text string) error {
	return os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600)
}

func (s *server) configure() error {
	definitions, err := json.Marshal(definitions())
	if err != nil {
		return err
	}
	in := func(name string) string { return filepath.Join(s.dir, name) }
	return errors.Join(
		s.write("definitions.json", string(definitions)),
		s.write("enabled_plugins", "[rabbitmq_auth_mechanism_ssl]."),
		s.write(".erlang.cookie", rand.Text()),
		os.Chmod(in(".erlang.cookie"), 0o400),
		s.write("rabbitmq.conf", fmt.Sprintf(`
listeners.tcp.1 = %s
listeners.ssl.1 = %s
ssl_options.cacertfile = %s
ssl_options.certfile = %s
ssl_options.keyfile = %s
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = false
ssl_cert_login_from = common_name
auth_mechanisms.1 = PLAIN
auth_mechanisms.2 = EXTERNAL
max_message_size = 200000
load_definitions = %s
`, s.plain, s.secure, in("ca.pem"), in("device.pem"), in("device.key"), in("definitions.json"))),
	)
}

// definitions are imported at every start, before RabbitMQ accepts connections. All users have the
// password "secret"; pump may only write to topics under "pump.", and reader to none.
//
// Tests that kill the server have their queues and bindings here. RabbitMQ 3.10 sometimes loses a binding
// that was confirmed shortly before SIGKILL, although it recovers the queue and its messages.
func definitions() map[string]any {
	type object = map[string]any
	user := func(name string) object {
		salted := sha256.Sum256([]byte("saltsecret"))
		return object{
			"name": name, "password_hash": base64.StdEncoding.EncodeToString(append([]byte("salt"), salted[:]...)),
			"hashing_algorithm": "rabbit_password_hashing_sha256", "tags": "",
		}
	}
	may := func(name, write string) object {
		return object{"user": name, "vhost": "/", "configure": ".*", "write": write, "read": ".*"}
	}
	queue := func(name string) object {
		return object{"name": name, "vhost": "/", "durable": true, "auto_delete": false, "arguments": object{}}
	}
	bind := func(name, key string) object {
		return object{"source": "amq.topic", "vhost": "/", "destination": name, "destination_type": "queue", "routing_key": key, "arguments": object{}}
	}
	return object{
		"queues":            []object{queue("killed"), queue("kills")},
		"bindings":          []object{bind("killed", "killed"), bind("kills", "kills.*")},
		"users":             []object{user("ann"), user("pump"), user("reader"), user("device")},
		"vhosts":            []object{{"name": "/"}, {"name": "other"}},
		"permissions":       []object{may("ann", ".*"), may("pump", ".*"), may("reader", "^$"), may("device", ".*")},
		"topic_permissions": []object{{"user": "pump", "vhost": "/", "exchange": "amq.topic", "write": `^pump\.`, "read": ".*"}},
	}
}

// certificates makes an authority, and by it one certificate for both the server and the
// user "device": Erlang takes none that signs itself.
func (s *server) certificates() {
	authority := testcert.Authority("authority")
	about := testcert.ForHosts("127.0.0.1")
	about.Subject.CommonName = "device"
	device := authority.Issue(about)
	authority.Write(s.dir, "ca")
	device.Write(s.dir, "device")
	s.roots, s.cert = authority.Pool(), device.TLS()
}

func (s *server) environment() []string {
	return append(os.Environ(),
		"HOME="+s.dir, "ERL_EPMD_PORT="+strconv.Itoa(s.epmdPort), "ERL_EPMD_ADDRESS=127.0.0.1",
		"RABBITMQ_CONF_ENV_FILE=/dev/null", "RABBITMQ_NODENAME=linnet"+strconv.Itoa(s.distPort)+"@localhost",
		"RABBITMQ_DIST_PORT="+strconv.Itoa(s.distPort), "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_MNESIA_BASE="+filepath.Join(s.dir, "data"), "RABBITMQ_LOG_BASE="+filepath.Join(s.dir, "log"), "RABBITMQ_LOGS=-",
		"RABBITMQ_ENABLED_PLUGINS_FILE="+filepath.Join(s.dir, "enabled_plugins"), "RABBITMQ_CONFIG_FILE="+filepath.Join(s.dir, "rabbitmq.conf"),
		"RABBITMQ_PID_FILE="+filepath.Join(s.dir, "pid"),
	)
}

// start starts the node and waits until it answers.
func (s *server) start() error {
	// The script that Debian has in the path changes the user; this is RabbitMQ's own.
	s.node = exec.Command("/usr/lib/rabbitmq/bin/rabbitmq-server")
	s.node.Env = s.environment()
	log, err := os.OpenFile(filepath.Join(s.dir, "log.txt"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	s.node.Stdout, s.node.Stderr = log, log
	s.node.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // the script waits for Erlang, which is to end too
	if err := s.node.Start(); err != nil {
		return err
	}
	s.ended = make(chan struct{})
	go func() {
		defer close(s.ended)
		_ = s.node.Wait() // it is killed
	}()
	for { // a busy machine may need minutes
		conn, err := amqp.Dial("amqp://ann:secret@" + s.plain)
		if err == nil {
			return conn.Close()
		}
		select {
		case <-s.ended:
			text, err := os.ReadFile(log.Name())
			return errors.Join(fmt.Errorf("RabbitMQ does not start:\n%s", text[max(0, len(text)-4000):]), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// kill ends the node as a lost machine would.
func (s *server) kill() {
	_ = syscall.Kill(-s.node.Process.Pid, syscall.SIGKILL)
	<-s.ended
}

// control runs RabbitMQ's program for its administration.
func (s *server) control(t testing.TB, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/usr/lib/rabbitmq/bin/rabbitmqctl", args...)
	cmd.Env = s.environment()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// diagnostics returns the server's queues, its bindings and the problems in its log. They show whether
// RabbitMQ itself lost something in a crash.
func (s *server) diagnostics(t testing.TB) string {
	t.Helper()
	log, _ := os.ReadFile(filepath.Join(s.dir, "log.txt"))
	problems := regexp.MustCompile(`.*\[(warning|error|critical)\].*\n`).FindAllString(string(log), -1)
	return s.control(t, "list_queues", "name", "state", "messages") + s.control(t, "list_bindings") +
		strings.Join(problems[max(0, len(problems)-40):], "")
}

func (s *server) end() {
	if s.ended != nil {
		s.kill()
	}
	if s.epmd != nil && s.epmd.Process != nil {
		_ = s.epmd.Process.Kill()
		_ = s.epmd.Wait()
	}
	if s.dir != "" {
		_ = os.RemoveAll(s.dir)
	}
}

// channel opens one for the test itself.
func (s *server) channel(t testing.TB) *amqp.Channel {
	t.Helper()
	conn, err := amqp.Dial("amqp://ann:secret@" + s.plain)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	return ch
}

// queue makes a durable one, bound to amq.topic.
func (s *server) queue(t testing.TB, name, key string, args amqp.Table) {
	t.Helper()
	ch := s.channel(t)
	_, err := ch.QueueDeclare(name, true, false, false, false, args)
	if err == nil {
		err = ch.QueueBind(name, key, "amq.topic", false, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// consume reads a queue from its beginning.
func (s *server) consume(t testing.TB, name string) <-chan amqp.Delivery {
	t.Helper()
	messages, err := s.channel(t).Consume(name, "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	return messages
}
