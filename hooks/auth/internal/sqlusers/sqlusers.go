// Package sqlusers is the part of a directory.Backend that SQL databases share:
// queries with placeholders, and what the columns of their results mean. Packages
// postgresql and mysql run the queries.
package sqlusers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/internal/placeholder"
)

// None in place of the permissions query disables that query.
const None = "none"

// Database runs a query. An argument and a field may be nil, for NULL.
type Database interface {
	Query(ctx context.Context, query string, args [][]byte) (*Result, error)
	Close() error
}

// Result is the result of a query, as text.
type Result struct {
	Columns []string
	Rows    [][][]byte
}

// Backend looks up users in a Database.
type Backend struct {
	db          Database
	users       *query
	permissions *query // nil if there is none
}

// New builds a Backend from the queries for a user's password and permissions. numbered is set if the
// database writes parameters as $1 rather than ?.
func New(db Database, numbered bool, users, permissions string) (b *Backend, err error) {
	b = &Backend{db: db}
	if b.users, err = parse(users, numbered); err != nil {
		return nil, fmt.Errorf("users query: %w", err)
	}
	if b.users.usesAccess() {
		return nil, fmt.Errorf("users query: the only allowed parameter is the username")
	}
	if permissions == None {
		return b, nil
	}
	if b.permissions, err = parse(permissions, numbered); err != nil {
		return nil, fmt.Errorf("permissions query: %w", err)
	}
	return b, nil
}

// Key returns the values of the placeholders, except the access, or "" if all are empty.
func (b *Backend) Key(r *auth.Request) string {
	var fields []string
	for _, q := range []*query{b.users, b.permissions} {
		if q == nil {
			continue
		}
		for _, name := range q.fields {
			if name != access && !slices.Contains(fields, name) {
				fields = append(fields, name)
			}
		}
	}
	slices.Sort(fields)
	var values []string
	for _, name := range fields {
		values = append(values, placeholder.Value(name, r))
	}
	if key := strings.Join(values, "\x00"); strings.Trim(key, "\x00") != "" {
		return key
	}
	return ""
}

// Lookup queries the user, and then the permissions.
func (b *Backend) Lookup(ctx context.Context, r *auth.Request) (*directory.User, error) {
	result, err := b.db.Query(ctx, b.users.text, b.users.args(r, ""))
	if errors.Is(err, ErrValue) {
		return nil, nil // no row can have this name
	}
	if err != nil {
		return nil, err
	}
	user, err := b.userOf(result, r)
	if user == nil || b.permissions == nil || err != nil {
		return user, err
	}
	if !b.permissions.usesAccess() {
		if result, err = b.db.Query(ctx, b.permissions.text, b.permissions.args(r, "")); err == nil {
			err = permissionsOf(result, &user.Rights)
		}
		return user, err
	}
	return user, b.listsOf(ctx, r, &user.Rights)
}

// Ping runs the queries without a user, which catches errors in them at startup.
func (b *Backend) Ping(ctx context.Context) error {
	for _, q := range []*query{b.users, b.permissions} {
		if q == nil {
			continue
		}
		result, err := b.db.Query(ctx, q.text, make([][]byte, len(q.fields)))
		if err != nil {
			return err
		}
		if q == b.permissions {
			err = permissionsOf(result, new(auth.Rights))
		} else {
			_, err = b.userOf(result, new(auth.Request))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Close closes the database.
func (b *Backend) Close() error { return b.db.Close() }

// column returns a field of a row by the name of its column, nil if there is none.
func (r *Result) column(row [][]byte, names ...string) []byte {
	for i, name := range r.Columns {
		if slices.Contains(names, strings.ToLower(name)) {
			return row[i]
		}
	}
	return nil
}

func (r *Result) has(name string) bool {
	return slices.ContainsFunc(r.Columns, func(c string) bool { return strings.EqualFold(c, name) })
}

// userOf reads the first row. A single column is the password, whatever its name. Columns that hold a query
// argument must match it exactly: by default MySQL ignores case and accents, so BOB would be authenticated as
// bob, the name that rules refer to.
func (b *Backend) userOf(r *Result, of *auth.Request) (*directory.User, error) {
	if len(r.Columns) == 1 {
		r.Columns = []string{"password"}
	}
	if !r.has("password") && !r.has("password_hash") {
		return nil, fmt.Errorf("%w: the users query returns the columns %s; name one of them password, as in SELECT secret AS password",
			directory.ErrNoAnswer, strings.Join(r.Columns, ", "))
	}
	if len(r.Rows) == 0 {
		return nil, nil
	}
	row := r.Rows[0]
	password := r.column(row, "password", "password_hash")
	if password == nil {
		return nil, nil
	}
	for _, name := range []string{placeholder.Username, placeholder.ClientID, "cert_common_name", "cert_subject"} {
		if field := r.column(row, name); field != nil && slices.Contains(b.users.fields, name) && !isName(string(field), placeholder.Value(name, of)) {
			return nil, nil
		}
	}
	return &directory.User{
		Password: string(password), Salt: string(r.column(row, "salt")),
		Tenant:  strings.TrimRight(string(r.column(row, "tenant")), " "), // CHAR is padded
		Refused: r.has("allow") && !isTrue(r.column(row, "allow")),
		Rights:  auth.Rights{Everything: isTrue(r.column(row, "is_superuser"))},
	}, nil
}

// isName compares a field with a name; a CHAR field may be padded with spaces.
func isName(field, name string) bool {
	return field == name || strings.TrimRight(field, " ") == name
}

// isTrue reads numbers, booleans and bits.
func isTrue(field []byte) bool {
	return !slices.Contains([]string{"", "0", "f", "false", "n", "no", "\x00"}, strings.ToLower(string(field)))
}

// permissionsOf interprets rows of permissions according to their columns. A topic with an access is a
// filter, and the most specific one decides. A topic with a permission is a rule, evaluated in order. A topic
// alone allows everything on it.
func permissionsOf(r *Result, to *auth.Rights) error {
	if len(r.Columns) == 1 {
		r.Columns = []string{"topic"}
	}
	if !r.has("topic") {
		return fmt.Errorf("%w: the permissions query returns the columns %s; name one of them topic, as in SELECT filter AS topic",
			directory.ErrNoAnswer, strings.Join(r.Columns, ", "))
	}
	for _, row := range r.Rows {
		topic := r.column(row, "topic")
		switch {
		case topic == nil:
		case r.has("access"):
			to.AddFilter(string(topic), string(r.column(row, "access")))
		case r.has("permission"):
			to.AddRule(auth.RuleText{
				Permission: string(r.column(row, "permission")), Action: string(r.column(row, "action")), Topic: string(topic),
				Limited: len(cmp.Or(string(r.column(row, "qos")), string(r.column(row, "retain")), string(r.column(row, "ipaddress")))) > 0,
			})
		default:
			to.Rules = append(to.Rules, auth.Right{Filter: string(topic), Access: auth.ReadWrite})
		}
	}
	return nil
}

// listsOf queries the topics of each access, using the numbers of Mosquitto's plugins: 1 to receive, 2 to
// publish and 4 to subscribe. Any match allows.
func (b *Backend) listsOf(ctx context.Context, r *auth.Request, to *auth.Rights) error {
	to.Receive = []auth.Right{}
	for _, list := range []struct {
		number string
		access auth.Access
		to     *[]auth.Right
	}{{"1", auth.ReadOnly, &to.Receive}, {"2", auth.WriteOnly, &to.Rules}, {"4", auth.ReadOnly, &to.Rules}} {
		result, err := b.db.Query(ctx, b.permissions.text, b.permissions.args(r, list.number))
		if err != nil {
			return err
		}
		for _, row := range result.Rows {
			if len(row) > 0 && row[0] != nil {
				*list.to = append(*list.to, auth.Right{Filter: string(row[0]), Access: list.access})
			}
		}
	}
	return nil
}

var _ directory.Backend = (*Backend)(nil)
