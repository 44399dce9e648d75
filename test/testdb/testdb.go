// Package testdb starts real database servers for tests, with comqtt's tables for users and permissions. It
// does not depend on the broker.
package testdb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // for Run
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/linnetmq/linnet/test/need"
)

// Server is a private database server in a temporary directory.
type Server struct {
	// Name is postgresql, mysql, redis or ldap.
	Name string

	program string          // the executable
	prepare func() error    // creates the data files
	args    func() []string // the command that runs it
	run     func(text string) error
	url     func() string
	tables  []string

	first   sync.Once // guards Begin
	failure error     // the result of Begin
	dir     string
	port    int // for TLS
	process *exec.Cmd
	ended   chan struct{} // closed when the process has exited
}

// Use is Begin for a test, which is skipped if the server is not available. See [need.Program].
func (s *Server) Use(t testing.TB) {
	t.Helper()
	need.Program(t, s.program, postgresDir)
	if err := s.Begin(); err != nil {
		t.Fatal(err)
	}
}

// Begin starts the server and creates its tables on the first call.
func (s *Server) Begin() error {
	s.first.Do(func() {
		if err := s.begin(); err != nil {
			s.failure = fmt.Errorf("%s: %w (the tests need the Debian packages in scripts/test-packages.txt)", s.Name, err)
		}
	})
	return s.failure
}

func (s *Server) begin() error {
	var err error
	if s.dir, err = os.MkdirTemp("", "db"); err != nil { // short enough for a socket
		return err
	}
	if err := chownForServer(s.dir); err != nil {
		return err
	}
	if err := s.encrypt(); err != nil {
		return err
	}
	if s.prepare != nil {
		if err := s.prepare(); err != nil {
			return err
		}
	}
	if err := s.Start(); err != nil {
		return err
	}
	return s.Run(s.tables...)
}

// End stops the server and removes its files.
func (s *Server) End() {
	s.Kill()
	if s.dir != "" {
		_ = os.RemoveAll(s.dir) // best effort
	}
}

// URL returns the server's address in the format of the broker's configuration.
func (s *Server) URL() string { return s.url() }

// Run executes SQL statements, or for Redis, commands with one per line.
func (s *Server) Run(statements ...string) error {
	for _, text := range statements {
		if err := s.run(text); err != nil {
			return fmt.Errorf("%s: %s: %w", s.Name, text, err)
		}
	}
	return nil
}

// chownForServer changes a file's ownership to the user that the servers run as, since PostgreSQL does not
// run as root.
func chownForServer(path string) error {
	if os.Getuid() != 0 {
		return nil
	}
	return exec.Command("chown", "nobody", path).Run() //nolint:gosec,noctx // a command of this package
}

func command(args ...string) *exec.Cmd {
	if os.Getuid() == 0 {
		args = append([]string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"}, args...)
	}
	return exec.Command(args[0], args[1:]...) //nolint:gosec,noctx // a command of this package
}

// Start starts the server, or restarts it after Kill, and waits until it responds.
func (s *Server) Start() error {
	if err := s.launch(); err != nil {
		return err
	}
	for deadline := time.Now().Add(time.Minute); ; {
		err := s.run(s.hello())
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return errors.Join(errors.New("it does not answer"), err)
		}
		<-time.After(10 * time.Millisecond)
		select {
		case <-s.ended: // PostgreSQL exits while children of the killed server still exist
			if err := s.launch(); err != nil {
				return err
			}
		default:
		}
	}
}

func (s *Server) launch() error {
	process, ended := command(s.args()...), make(chan struct{})
	process.Dir = s.dir
	if err := process.Start(); err != nil {
		return err
	}
	s.process, s.ended = process, ended
	go func() { //arch:ok Kill waits for it
		_ = process.Wait() // Start and Kill need no reason
		close(ended)
	}()
	return nil
}

func (s *Server) hello() string {
	switch s.Name {
	case "redis":
		return "PING"
	case "ldap":
		return ""
	}
	return "SELECT 1"
}

// Kill simulates a crash of the server.
func (s *Server) Kill() {
	if s.process == nil {
		return
	}
	_ = s.process.Process.Kill() // it may have ended already
	<-s.ended
	s.process = nil
}

// postgresDir is where Debian installs PostgreSQL's programs.
const postgresDir = "/usr/lib/postgresql/*/bin"

// find returns the path of a program, or its name, so that starting it reports the error.
func find(name string) string {
	if path, err := need.Find(name, postgresDir); err == nil {
		return path
	}
	return name
}

// The tables from comqtt's README, and one for EMQX-style ACL rules.
const (
	pgUsers  = `CREATE TABLE mqtt_user (id serial PRIMARY KEY, username text UNIQUE NOT NULL, password text NOT NULL, allow smallint DEFAULT 1 NOT NULL, created timestamptz DEFAULT now(), updated timestamp)`
	pgRights = `CREATE TABLE mqtt_acl (id serial PRIMARY KEY, username text NOT NULL, topic text NOT NULL, access smallint DEFAULT 3 NOT NULL, created timestamptz DEFAULT now(), updated timestamp)`
	myUsers  = "CREATE TABLE auth (id int AUTO_INCREMENT PRIMARY KEY, username varchar(255) UNIQUE NOT NULL, password varchar(255) NOT NULL, allow smallint DEFAULT 1 NOT NULL, created timestamp DEFAULT now(), updated timestamp NULL)"
	myRights = "CREATE TABLE acl (id int AUTO_INCREMENT PRIMARY KEY, username varchar(255) NOT NULL, topic varchar(255) NOT NULL, access smallint DEFAULT 3 NOT NULL, created timestamp DEFAULT now(), updated timestamp NULL)"
	rules    = `CREATE TABLE rules (id int, test varchar(255), who varchar(255), permission varchar(5), action varchar(9), topic varchar(255))`
)

func newPostgreSQL() *Server {
	s := &Server{Name: "postgresql", program: "postgres", tables: []string{pgUsers, pgRights, rules}}
	s.url = func() string {
		return fmt.Sprintf("postgres://mqtt@/postgres?port=%d&host=%s", s.port, url.QueryEscape(s.dir))
	}
	s.prepare = func() error {
		out, err := command(find("initdb"), "-D", filepath.Join(s.dir, "data"), "-U", "mqtt", "-A", "trust", "-E", "UTF8", "--locale=C", "-N").CombinedOutput()
		if err != nil {
			return fmt.Errorf("initdb: %w: %s", err, out)
		}
		return nil
	}
	s.args = func() []string {
		return []string{
			find("postgres"), "-D", filepath.Join(s.dir, "data"), "-k", s.dir, "-c", "listen_addresses=127.0.0.1", "-c", fmt.Sprint("port=", s.port), "-c", "fsync=off",
			"-c", "ssl=on", "-c", "ssl_cert_file=" + s.Certificate(), "-c", "ssl_key_file=" + s.Key(), "-c", "ssl_ca_file=" + s.Certificate(),
			"-c", "max_connections=60", "-c", "shared_buffers=8MB",
		}
	}
	s.run = func(text string) error {
		conn, err := pgconn.Connect(context.Background(), s.url())
		if err != nil {
			return err
		}
		defer conn.Close(context.Background()) //nolint:errcheck // the answer has come
		return conn.Exec(context.Background(), text).Close()
	}
	return s
}

func newMariaDB() *Server {
	s := &Server{Name: "mysql", program: "mariadbd", tables: []string{myUsers, myRights, rules}}
	socket := func() string { return filepath.Join(s.dir, "s") }
	s.url = func() string { return "mysql://mqtt@/mqtt?socket=" + url.QueryEscape(socket()) }
	s.prepare = func() error { return command("mkdir", "-p", filepath.Join(s.dir, "data", "mqtt")).Run() }
	s.args = func() []string {
		return []string{
			find("mariadbd"), "--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"), "--socket=" + socket(),
			"--skip-grant-tables", "--bind-address=127.0.0.1", fmt.Sprint("--port=", s.port), "--ssl-cert=" + s.Certificate(), "--ssl-key=" + s.Key(), "--ssl-ca=" + s.Certificate(),
			"--innodb-buffer-pool-size=8M", "--innodb-log-file-size=4M", "--innodb-flush-log-at-trx-commit=2",
		}
	}
	s.run = func(text string) error {
		db, err := sql.Open("mysql", s.dsn())
		if err != nil {
			return err
		}
		defer db.Close() //nolint:errcheck // the answer has come
		_, err = db.ExecContext(context.Background(), text)
		return err
	}
	return s
}

// dsn returns the data source name for the MariaDB driver.
func (s *Server) dsn() string { return "mqtt@unix(" + filepath.Join(s.dir, "s") + ")/mqtt" }

func newRedis() *Server {
	s := &Server{Name: "redis", program: "redis-server"}
	s.url = func() string { return "unix://" + filepath.Join(s.dir, "s") }
	s.args = func() []string {
		return []string{
			"redis-server", "--port", "0", "--unixsocket", filepath.Join(s.dir, "s"), "--dir", s.dir, "--appendonly", "yes", "--appendfsync", "always",
			"--bind", "127.0.0.1", "--tls-port", fmt.Sprint(s.port), "--tls-cert-file", s.Certificate(), "--tls-key-file", s.Key(), "--tls-ca-cert-file", s.Certificate(), "--tls-auth-clients", "no",
		}
	}
	s.run = func(text string) error {
		c, err := newRedisClient(s.url())
		if err != nil {
			return err
		}
		defer c.Close() //nolint:errcheck // the answer has come
		var words []any
		for word := range strings.SplitSeq(text, "\n") {
			words = append(words, word)
		}
		return c.Do(context.Background(), words...).Err()
	}
	return s
}
