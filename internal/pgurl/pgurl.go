// Package pgurl connects to PostgreSQL using a URL from the configuration, with the settings
// of libpq and the defaults that a broker needs.
package pgurl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/linnetmq/linnet/internal/hosts"
)

// Database is a database on one or several hosts. It is safe for concurrent use.
type Database struct {
	hosts   hosts.List
	configs []*pgconn.Config // for each host
}

// Parse reads a connection URI or string. For a client that writes, servers that are read-only
// are skipped, unless target_session_attrs says otherwise. Errors never quote the URL, which
// contains a password.
func Parse(text string, writes bool) (*Database, error) {
	if hasStrayAt(text) {
		return nil, hosts.ErrPassword
	}
	config, err := pgconn.ParseConfig(text)
	if file, ok := errors.AsType[*fs.PathError](err); ok { // a certificate file could not be read
		return nil, file
	}
	if err != nil {
		return nil, fmt.Errorf("%w; use the form postgres://user:password@host/database", hosts.ErrSyntax)
	}
	// Without client_encoding, the server interprets our bytes in the encoding of the database. PgBouncer
	// passes both settings on (ignore_startup_parameters in its manual).
	for name, value := range map[string]string{"application_name": "linnet", "client_encoding": "UTF8"} {
		config.RuntimeParams[name] = cmp.Or(config.RuntimeParams[name], value)
	}
	if writes && config.ValidateConnect == nil && !strings.Contains(text, "target_session_attrs") && os.Getenv("PGTARGETSESSIONATTRS") == "" {
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	return split(config), nil
}

// hasStrayAt reports whether a URI has an @ in its host or path. For libpq the first @ ends the
// password, unless a slash comes before it.
func hasStrayAt(text string) bool {
	scheme, rest, _ := strings.Cut(text, "://")
	if scheme != "postgres" && scheme != "postgresql" {
		return false
	}
	if i := strings.IndexAny(rest, "@/"); i >= 0 && rest[i] == '@' {
		rest = rest[i+1:]
	}
	rest, _, _ = strings.Cut(rest, "?")
	return strings.Contains(rest, "@")
}

// split creates a configuration for each host. The driver lists a host once or twice in a row:
// with TLS and without.
func split(config *pgconn.Config) *Database {
	d := new(Database)
	first := &pgconn.FallbackConfig{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}
	for _, fallback := range append([]*pgconn.FallbackConfig{first}, config.Fallbacks...) {
		_, name := pgconn.NetworkAddress(fallback.Host, fallback.Port)
		if i := slices.Index(d.hosts.Names, name); i >= 0 {
			d.configs[i].Fallbacks = append(d.configs[i].Fallbacks, fallback)
			continue
		}
		hostConfig := *config
		hostConfig.Host, hostConfig.Port, hostConfig.TLSConfig, hostConfig.Fallbacks = fallback.Host, fallback.Port, fallback.TLSConfig, nil
		d.hosts.Names, d.configs = append(d.hosts.Names, name), append(d.configs, &hostConfig)
	}
	return d
}

// String names the hosts and the database, without secrets.
func (d *Database) String() string {
	return "postgres://" + strings.Join(d.hosts.Names, ",") + "/" + d.configs[0].Database
}

// Connect connects to a host that answers and satisfies target_session_attrs.
func (d *Database) Connect(ctx context.Context) (conn *pgconn.PgConn, err error) {
	secondBest := -1 // a primary, with prefer-standby
	err = d.hosts.Try(ctx, func(ctx context.Context, host int) (err error) {
		config := *d.configs[host]
		if validate := config.ValidateConnect; validate != nil {
			config.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
				err := validate(ctx, conn)
				if _, ok := errors.AsType[*pgconn.NotPreferredError](err); ok {
					secondBest = host
					return errors.New("the server is not a standby")
				}
				return err
			}
		}
		if conn, err = pgconn.ConnectConfig(ctx, &config); err != nil {
			return connectError{err}
		}
		return nil
	})
	if err != nil && secondBest >= 0 {
		return pgconn.ConnectConfig(ctx, d.configs[secondBest])
	}
	return conn, err
}

// connectError lists the distinct reasons why a host was unreachable, on one line. The driver's error has a
// line for each address, with and without TLS.
type connectError struct{ error }

func (e connectError) Unwrap() error { return e.error }

func (e connectError) Error() string {
	err := e.error
	if whole, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		err = whole.Unwrap() // without a heading
	}
	var reasons []string
	for line := range strings.Lines(err.Error()) {
		if line = strings.TrimSpace(line); !slices.Contains(reasons, line) {
			reasons = append(reasons, line)
		}
	}
	if len(reasons) > 1 && strings.HasSuffix(reasons[0], "server refused TLS connection") { // the driver then continued without TLS
		reasons = reasons[1:]
	}
	return strings.Join(reasons, "; ")
}
