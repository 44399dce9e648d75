// Package sql is a bridge target that writes rows into PostgreSQL, MySQL or MariaDB, using
// a statement whose parameters are values of the message. Rows are written in batches, each
// of which is a transaction, in the order of the messages.
package sql

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Options configures a Target. Zero values mean the defaults.
type Options struct {
	// URL is the database address: postgres://user:password@host/database, with the settings of libpq, or
	// mysql://user:password@host/database, also for MariaDB, with those of package hooks/auth/mysql.
	URL string
	// Statement is what is run for each message, like
	//
	//	INSERT INTO readings (at, topic, value) VALUES (${at}, ${topic}, ${payload})
	//
	// Its placeholders are those of bridge.Template and become parameters: no value can
	// change the statement. Values that a message lacks are NULL.
	Statement string
	// BatchSize is the maximum number of rows per transaction; 0 means 1000.
	BatchSize int
	// Timeout bounds a transaction; 0 means 1 minute.
	Timeout time.Duration
}

const (
	defaultBatch   = 1000
	defaultTimeout = time.Minute
	// batchBytes is how large the payloads of a batch may be before it is full: the drivers
	// hold it in memory.
	batchBytes = 4 << 20
)

// statement is an SQL statement with placeholders.
type statement struct {
	template *bridge.Template
	literals []string // around the values
	values   []bridge.Value
}

func parse(text string) (*statement, error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("statement: a value is required, for example INSERT INTO readings (at, topic, value) VALUES (${at}, ${topic}, ${payload})")
	}
	t, err := bridge.ParseTemplate(text, bridge.Text)
	if err != nil {
		return nil, fmt.Errorf("statement: %w", err)
	}
	s := &statement{template: t}
	s.literals, s.values = t.Values()
	if len(s.values) == 0 {
		return nil, errors.New("statement: no placeholders found; insert message data with placeholders such as ${topic} and ${payload}")
	}
	if inside, at := quoted(s.literals); inside {
		return nil, fmt.Errorf("statement: placeholder %d is inside quotes or a comment; leave it unquoted, because it is passed as a query parameter", at+1)
	}
	return s, nil
}

// open returns the database for a URL, without connecting.
func open(address string, s *statement) (database, error) {
	scheme, _, _ := strings.Cut(address, "://")
	switch scheme {
	case "postgres", "postgresql":
		return newPostgreSQL(address, s)
	case "mysql":
		return newMySQL(address, s)
	}
	return nil, errors.New("url: use a URL such as postgres://user:password@host/database or mysql://user:password@host/database")
}
