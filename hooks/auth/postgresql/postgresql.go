// Package postgresql is an authentication backend for package auth that reads users and permissions from
// PostgreSQL.
package postgresql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/internal/sqlusers"
	"github.com/linnetmq/linnet/internal/pgurl"
)

// The queries for comqtt's tables.
const (
	UsersQuery  = "SELECT username, password, allow FROM mqtt_user WHERE username = ${username}"
	RightsQuery = "SELECT topic, access FROM mqtt_acl WHERE username = ${username}"
)

// Options specifies the database and the queries.
type Options struct {
	// URL is a connection URI or string, in libpq's format, with its settings for TLS and
	// for several hosts.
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
	o.Name = cmp.Or(o.Name, "postgresql")
	server, err := pgurl.Parse(o.URL, false)
	if err != nil {
		return nil, fmt.Errorf("%s: database URL: %w", o.Name, err)
	}
	db := sqlusers.NewPool(cmp.Or(o.Connections, 8), func(ctx context.Context) (sqlusers.Database, error) {
		conn, err := server.Connect(ctx)
		if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == tooManyConnections {
			return nil, fmt.Errorf("%w: %w", sqlusers.ErrFull, err)
		}
		if err != nil {
			return nil, err
		}
		return connection{conn}, nil
	})
	o.WithoutRights = o.Rights == sqlusers.None
	backend, err := sqlusers.New(db, true, cmp.Or(o.Users, UsersQuery), cmp.Or(o.Rights, RightsQuery))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	return directory.New(backend.WithChanges(o.Changes), o.Options)
}

type connection struct{ conn *pgconn.PgConn }

// Query runs a query as an unnamed statement with parameters, which poolers understand.
func (c connection) Query(ctx context.Context, query string, args [][]byte) (*sqlusers.Result, error) {
	result, err := read(c.conn.ExecParams(ctx, query, args, nil, nil, nil))
	if err != nil && !c.conn.IsClosed() {
		err = classify(err)
	}
	return result, err
}

// Close closes the connection.
func (c connection) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return c.conn.Close(ctx)
}

func read(r *pgconn.ResultReader) (*sqlusers.Result, error) {
	out := new(sqlusers.Result)
	for r.NextRow() {
		var row [][]byte
		for _, field := range r.Values() {
			row = append(row, bytes.Clone(field))
		}
		out.Rows = append(out.Rows, row)
	}
	for _, field := range r.FieldDescriptions() {
		out.Columns = append(out.Columns, field.Name)
	}
	_, err := r.Close()
	return out, err
}

// SQLSTATE codes (PostgreSQL's errcodes.txt).
const tooManyConnections = "53300"

var (
	// unavailable lists the error classes of an unavailable server; poolers also report that as 08.
	unavailable = []string{"08", "53", "57", "58"}
	// invalidValue lists the codes for text that is invalid for a type or for the database's encoding.
	invalidValue = []string{"22P02", "22003", "22021", "22P05"}
)

// classify distinguishes errors in one query from those of an unavailable server.
func classify(err error) error {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || len(pg.Code) < 2 || slices.Contains(unavailable, pg.Code[:2]) {
		return err
	}
	if slices.Contains(invalidValue, pg.Code) {
		err = fmt.Errorf("%w: %w", sqlusers.ErrValue, err)
	}
	return fmt.Errorf("%w: %w", directory.ErrNoAnswer, err)
}
