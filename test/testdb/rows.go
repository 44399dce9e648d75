package testdb

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Rows returns the result of a query, with each row's fields separated by spaces. NULL is "NULL". It does not
// support Redis.
func (s *Server) Rows(ctx context.Context, query string) ([]string, error) {
	if s.Name == "postgresql" {
		return s.rowsOfPostgreSQL(ctx, query)
	}
	db, err := sql.Open("mysql", s.dsn())
	if err != nil {
		return nil, err
	}
	defer db.Close() //nolint:errcheck // the answer has come
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", query, err)
	}
	defer rows.Close() //nolint:errcheck // rows.Err tells
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	var all []string
	for rows.Next() {
		fields, to := make([][]byte, len(names)), make([]any, len(names))
		for i := range fields {
			to[i] = &fields[i]
		}
		if err := rows.Scan(to...); err != nil {
			return nil, err
		}
		all = append(all, line(fields))
	}
	return all, rows.Err()
}

func (s *Server) rowsOfPostgreSQL(ctx context.Context, query string) ([]string, error) {
	conn, err := pgconn.Connect(ctx, s.url())
	if err != nil {
		return nil, err
	}
	defer conn.Close(context.Background()) //nolint:errcheck // the answer has come
	results := conn.ExecParams(ctx, query, nil, nil, nil, nil)
	var all []string
	for results.NextRow() {
		all = append(all, line(results.Values()))
	}
	if _, err := results.Close(); err != nil {
		return nil, fmt.Errorf("%s: %w", query, err)
	}
	return all, nil
}

func line(fields [][]byte) string {
	var words []string
	for _, f := range fields {
		if f == nil {
			f = []byte("NULL")
		}
		words = append(words, string(f))
	}
	return strings.Join(words, " ")
}
