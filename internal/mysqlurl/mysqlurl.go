// Package mysqlurl connects to MySQL and MariaDB databases using a URL from the
// configuration.
package mysqlurl

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	driver "github.com/go-sql-driver/mysql"

	"github.com/linnetmq/linnet/internal/hosts"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// Database is a database on one or several hosts. It is safe for concurrent use.
type Database struct {
	// Config applies to every host, except for the address. It may be changed before the first
	// Connect.
	Config *driver.Config

	hosts  hosts.List
	writes bool
}

// Parse reads a URL like mysql://user:password@host:3306/database. With ?tls=true the
// connection is encrypted and the server's certificate verified, against the system's CAs
// or those in the file named by &ca=; &cert= and &key= name the files of the broker's own
// certificate. ?socket= names a Unix socket. With several comma-separated hosts, a client
// that writes skips the read-only ones. Errors never quote the URL, which contains a
// password.
func Parse(text string, writes bool) (*Database, error) {
	u, addresses, err := hosts.Parse(text, "3306")
	if errors.Is(err, hosts.ErrPassword) {
		return nil, err
	}
	if err != nil || u.Scheme != "mysql" {
		return nil, fmt.Errorf("%w; use the form mysql://user:password@host:3306/database", hosts.ErrSyntax)
	}
	d := &Database{writes: writes}
	if d.Config, err = configOf(u); err != nil {
		return nil, err
	}
	if d.hosts.Names = addresses; len(addresses) == 0 || d.Config.Net == "unix" {
		d.hosts.Names = []string{d.Config.Addr}
	}
	return d, nil
}

// String names the hosts and the database, without secrets.
func (d *Database) String() string {
	return "mysql://" + strings.Join(d.hosts.Names, ",") + "/" + d.Config.DBName
}

// Conn is a connection.
type Conn struct {
	*sql.Conn
	db *sql.DB // has only this connection
}

// Close closes the connection.
func (c *Conn) Close() error { return errors.Join(c.Conn.Close(), c.db.Close()) }

// Connect connects to a host that answers.
func (d *Database) Connect(ctx context.Context) (conn *Conn, err error) {
	err = d.hosts.Try(ctx, func(ctx context.Context, host int) (err error) {
		if conn, err = d.connect(ctx, d.hosts.Names[host]); err != nil || !d.writes || len(d.hosts.Names) == 1 {
			return err
		}
		if err = conn.writable(ctx); err != nil {
			_ = conn.Close() // the error no longer matters
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return conn, nil
}

func (d *Database) connect(ctx context.Context, address string) (*Conn, error) {
	config := d.Config.Clone()
	if config.Addr = address; config.TLS != nil {
		config.TLS.ServerName, _, _ = net.SplitHostPort(address) // a socket has no name
	}
	connector, err := driver.NewConnector(config)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	conn, err := db.Conn(ctx)
	if err != nil {
		_ = db.Close() // it has no connection
		return nil, err
	}
	return &Conn{conn, db}, nil
}

// writable returns an error for a replica. A replica has read_only set or, in Amazon Aurora,
// innodb_read_only
// (https://repost.aws/knowledge-center/aurora-mysql-db-cluser-read-only-error).
func (c *Conn) writable(ctx context.Context) error {
	var name, value string
	err := c.QueryRowContext(ctx, "SHOW VARIABLES WHERE Variable_name IN ('read_only', 'innodb_read_only') AND Value NOT IN ('OFF', '0')").Scan(&name, &value)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return nil
	case err == nil:
		return fmt.Errorf("the server is read-only: %s is %s", name, value)
	}
	return err
}

func configOf(u *url.URL) (c *driver.Config, err error) {
	c = driver.NewConfig()
	c.Logger = discardLogger{}
	c.User, c.DBName = u.User.Username(), strings.TrimPrefix(u.Path, "/")
	c.Passwd, _ = u.User.Password()
	c.Net, c.Addr = "tcp", ":3306"
	q := u.Query()
	for name := range q {
		if !slices.Contains([]string{"tls", "ca", "cert", "key", "socket"}, name) {
			return nil, fmt.Errorf("unknown parameter %q; the valid parameters are tls, ca, cert, key and socket", name)
		}
	}
	if socket := q.Get("socket"); socket != "" {
		c.Net, c.Addr = "unix", socket
	}
	switch q.Get("tls") {
	case "", "false":
		for _, name := range []string{"ca", "cert", "key"} {
			if q.Has(name) {
				return nil, fmt.Errorf("parameter %s requires tls=true", name)
			}
		}
	case "true":
		c.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		err = readCertificates(c.TLS, q.Get("ca"), q.Get("cert"), q.Get("key"))
	default:
		return nil, errors.New("parameter tls must be true or false")
	}
	return c, err
}

func readCertificates(c *tls.Config, ca, cert, key string) error {
	if ca != "" {
		var err error
		if c.RootCAs, err = pemfile.PoolIn(ca); err != nil {
			return err
		}
	}
	if cert == "" && key == "" {
		return nil
	}
	pair, err := pemfile.Pair(cert, key)
	if err != nil {
		return fmt.Errorf("load client certificate from the cert and key parameters: %w", err)
	}
	c.Certificates = []tls.Certificate{pair}
	return nil
}

// discardLogger discards what the driver would write to standard error. The driver also returns those errors.
type discardLogger struct{}

func (discardLogger) Print(...any) {}

// UnavailableCodes lists the error numbers of a server that refuses connections or is shutting
// down: too many connections, no access to the database, shutdown, blocked or unknown
// host, user quotas (MariaDB's list of error codes).
var UnavailableCodes = []uint16{1040, 1044, 1045, 1049, 1053, 1129, 1130, 1203, 1226, 1698}
