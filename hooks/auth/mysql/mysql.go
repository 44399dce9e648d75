// Package mysql is an authentication backend for package auth that reads users and permissions from MySQL or
// MariaDB.
package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	driver "github.com/go-sql-driver/mysql"

	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/internal/sqlusers"
	"github.com/linnetmq/linnet/internal/mysqlurl"
)

// The queries for comqtt's tables.
const (
	UsersQuery  = "SELECT username, password, allow FROM auth WHERE username = ${username}"
	RightsQuery = "SELECT topic, access FROM acl WHERE username = ${username}"
)

// Options specifies the database and the queries.
type Options struct {
	// URL has the form mysql://user:password@host:3306/database. With ?tls=true the connection
	// is encrypted and the server's certificate verified, against the system's CAs or those in
	// the file named by &ca=; &cert= and &key= name the files of the broker's own certificate.
	// ?socket= names a Unix socket. Separate multiple hosts with commas.
	URL string
	// Users is the query for a user's password. Rights is the query for the user's permissions, or "none" to
	// skip it. The defaults are UsersQuery and RightsQuery. docs/guides/databases.md describes the columns.
	Users, Rights string
	// Changes is a query without parameters whose result changes whenever a user or a permission does. While
	// it stays the same, the users of connected clients are read again only once an hour.
	Changes string
	// Connections is the maximum number of connections; default 8.
	Connections int

	directory.Options
}

// New returns a Source for package auth. It does not wait for the database.
func New(o Options) (*directory.Source, error) {
	o.Name = cmp.Or(o.Name, "mysql")
	server, err := mysqlurl.Parse(o.URL, false)
	if err != nil {
		return nil, fmt.Errorf("%s: database URL: %w", o.Name, err)
	}
	db := sqlusers.NewPool(cmp.Or(o.Connections, 8), func(ctx context.Context) (sqlusers.Database, error) {
		conn, err := server.Connect(ctx)
		if my, ok := errors.AsType[*driver.MySQLError](err); ok && slices.Contains(tooManyConnections, my.Number) {
			return nil, fmt.Errorf("%w: %w", sqlusers.ErrFull, err)
		}
		if err != nil {
			return nil, err
		}
		return &connection{conn: conn, prepared: map[string]*sql.Stmt{}}, nil
	})
	o.WithoutRights = o.Rights == sqlusers.None
	backend, err := sqlusers.New(db, false, withExactNames(cmp.Or(o.Users, UsersQuery)), cmp.Or(o.Rights, RightsQuery))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	return directory.New(backend.WithChanges(o.Changes), o.Options)
}

// connection prepares each query on first use.
type connection struct {
	conn     *mysqlurl.Conn
	prepared map[string]*sql.Stmt
}

// Query runs a query.
func (c *connection) Query(ctx context.Context, query string, args [][]byte) (*sqlusers.Result, error) {
	statement, err := c.prepare(ctx, query)
	if err != nil {
		return nil, classify(err)
	}
	values := make([]any, len(args))
	for i, arg := range args {
		if arg != nil {
			values[i] = string(arg)
		}
	}
	rows, err := statement.QueryContext(ctx, values...)
	if err != nil {
		return nil, classify(err)
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports errors
	out := new(sqlusers.Result)
	if out.Columns, err = rows.Columns(); err != nil {
		return nil, classify(err)
	}
	for rows.Next() {
		row := make([][]byte, len(out.Columns))
		to := make([]any, len(row))
		for i := range row {
			to[i] = &row[i]
		}
		if err := rows.Scan(to...); err != nil {
			return nil, fmt.Errorf("%w: %w", directory.ErrNoAnswer, err)
		}
		out.Rows = append(out.Rows, row)
	}
	if err := rows.Err(); err != nil {
		return nil, classify(err)
	}
	return out, nil
}

func (c *connection) prepare(ctx context.Context, query string) (*sql.Stmt, error) {
	if statement := c.prepared[query]; statement != nil {
		return statement, nil
	}
	statement, err := c.conn.PrepareContext(ctx, query)
	if err == nil {
		c.prepared[query] = statement
	}
	return statement, err
}

// Close closes the connection, and with it the statements.
func (c *connection) Close() error { return c.conn.Close() }

// MySQL's error numbers.
var (
	// tooManyConnections lists the errors for too many connections, overall or per user.
	tooManyConnections = []uint16{1040, 1203, 1226}
	// invalidValue lists the errors for text that a column's character set cannot hold.
	invalidValue = []uint16{1267, 1270, 1271, 3988}
)

// classify distinguishes errors in one query from those of an unavailable server.
func classify(err error) error {
	my, ok := errors.AsType[*driver.MySQLError](err)
	if !ok || slices.Contains(mysqlurl.UnavailableCodes, my.Number) {
		return err
	}
	if slices.Contains(invalidValue, my.Number) {
		err = fmt.Errorf("%w: %w", sqlusers.ErrValue, err)
	}
	return fmt.Errorf("%w: %w", directory.ErrNoAnswer, err)
}
