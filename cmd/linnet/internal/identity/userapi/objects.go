package userapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// account is a user as the API shows it. Only an export contains the hash.
type account struct {
	userdb.User
	Password    string `json:"password,omitempty" maxLength:"65535" writeOnly:"true" doc:"A new password. Without this or password_hash, PUT does not change the password."`
	HasPassword bool   `json:"has_password,omitempty" readOnly:"true"`

	KeepOldSeconds *int64    `json:"keep_old_password_seconds,omitempty" minimum:"0" maximum:"7776000" nullable:"false" writeOnly:"true" doc:"How long the password that this PUT replaces stays valid. If the password does not change, this can only shorten that time, and 0 ends it. An import ignores it."`
	OldUntil       time.Time `json:"old_password_until,omitzero" readOnly:"true" doc:"When the previous password stops being valid. Omitted if it is not valid."`
}

// hash replaces the password with its hash. current is the user's stored hash, or "".
func (a *account) hash(current string) (err error) {
	switch {
	case a.Password == "":
		return nil
	case a.PasswordHash != "":
		return &userdb.InvalidError{Field: "password", Reason: "cannot be combined with password_hash"}
	}
	a.PasswordHash, err = userdb.HashPassword(a.Password, current)
	a.Password = ""
	return err
}

// collection describes the users, the groups or the roles. T is the stored type, and V the API's.
type collection[T, V any] struct {
	kind     userdb.Kind
	list     func(*userdb.DB, context.Context, userdb.Query) iter.Seq2[*T, error]
	get      func(db *userdb.DB, name string) (*T, error)
	identify func(*T) (name string, version uint64)
	view     func(*T) V // without secrets
	// parse does the slow work, before the transaction.
	parse func(context.Context, *V) (*T, error)
	// merge returns what to store; previous may be nil.
	merge func(next, previous *T) userdb.Object
}

func (r *routes) users() *collection[userdb.User, account] {
	return &collection[userdb.User, account]{
		kind: userdb.KindUser, list: (*userdb.DB).Users, get: (*userdb.DB).User,
		identify: func(u *userdb.User) (string, uint64) { return u.Name, u.Version },
		view: func(u *userdb.User) account {
			a := account{User: *u, HasPassword: u.PasswordHash != "", OldUntil: u.OldPasswordUntil}
			a.PasswordHash, a.CertificatesFrom = "", time.Time{} // only exports have them
			return a
		},
		parse: r.parseAccount,
		merge: func(next, previous *userdb.User) userdb.Object {
			if previous != nil {
				next.PasswordHash = cmp.Or(next.PasswordHash, previous.PasswordHash)
			}
			return next
		},
	}
}

func (r *routes) groups() *collection[userdb.Group, userdb.Group] {
	return &collection[userdb.Group, userdb.Group]{
		kind: userdb.KindGroup, list: (*userdb.DB).Groups, get: (*userdb.DB).Group,
		identify: func(g *userdb.Group) (string, uint64) { return g.Name, g.Version },
		view:     func(g *userdb.Group) userdb.Group { return *g },
		parse:    func(_ context.Context, g *userdb.Group) (*userdb.Group, error) { return g, nil },
		merge:    func(next, _ *userdb.Group) userdb.Object { return next },
	}
}

func (r *routes) roles() *collection[userdb.Role, userdb.Role] {
	return &collection[userdb.Role, userdb.Role]{
		kind: userdb.KindRole, list: (*userdb.DB).Roles, get: (*userdb.DB).Role,
		identify: func(o *userdb.Role) (string, uint64) { return o.Name, o.Version },
		view:     func(o *userdb.Role) userdb.Role { return *o },
		parse:    func(_ context.Context, o *userdb.Role) (*userdb.Role, error) { return o, nil },
		merge:    func(next, _ *userdb.Role) userdb.Object { return next },
	}
}

type listInput struct {
	Cursor string `query:"cursor" doc:"The value of next from the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
	Prefix string `query:"prefix" doc:"Only names that begin with this string."`
	Search string `query:"search" doc:"Only names that contain this string, ignoring case."`
	Role   string `query:"role" doc:"Only those that have this role themselves."`
	Group  string `query:"group" doc:"Only members of this group."`
	Tenant string `query:"tenant" doc:"Only users of this tenant."`
}

type page[V any] struct {
	Items []V    `json:"items" nullable:"false"`
	Next  string `json:"next,omitempty"`
}

// NameInput identifies an object. It is exported because huma ignores embedded types that are not.
type NameInput struct {
	Name    string  `path:"name" doc:"Encode slashes as %2F."`
	DotName dotName `query:"dot_name" enum:".,.." doc:"Replaces the name in the path. Browsers cannot send these two names in a path."`
}

// dotName is "." or "..".
type dotName string

var _ huma.SchemaTransformer = dotName("")

// TransformSchema names the values for code generators, which cannot derive identifiers from dots.
// See https://openapi-generator.tech/docs/templating/#enum.
func (dotName) TransformSchema(_ huma.Registry, s *huma.Schema) *huma.Schema {
	s.Extensions = map[string]any{"x-enum-varnames": []string{"Dot", "DotDot"}}
	return s
}

// Resolve implements huma.Resolver.
func (in *NameInput) Resolve(huma.Context) []error {
	in.Name = cmp.Or(string(in.DotName), in.Name)
	return nil
}

type deleteInput struct {
	NameInput
	IfMatch string `header:"If-Match"`
}

type putInput[V any] struct {
	NameInput
	IfMatch string `header:"If-Match"`
	Body    V
}

// tagged is a response with the value for If-Match.
type tagged[V any] struct {
	ETag string `header:"ETag"`
	Body V
}

func etag(version uint64) string { return `"` + strconv.FormatUint(version, 10) + `"` }

// checkVersion applies an If-Match header. version is 0 if the object does not exist.
func (r *routes) checkVersion(header string, version uint64) error {
	if header != "" && (version == 0 || !r.Matches(header, strconv.FormatUint(version, 10))) {
		return fmt.Errorf("the object %w; read it again and repeat your change", userdb.ErrChanged)
	}
	return nil
}

// nameAttr names an object in the audit log.
func nameAttr(name string) slog.Attr {
	return slog.String("name", textfile.Excerpt(name, userdb.MaximumName))
}

// auditText returns the beginning of an object's JSON.
func auditText(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return textfile.Excerpt(string(text), 1000)
}

func (c *collection[T, V]) register(r *routes) {
	kind := string(c.kind)
	id, all := "Database"+strings.ToUpper(kind[:1])+kind[1:], "/"+kind+"s"
	one := all + "/{name}"
	huma.Register(r.API, r.operation("list"+id+"s", http.MethodGet, all, "List the "+kind+"s by name"),
		func(ctx context.Context, in *listInput) (*struct{ Body page[V] }, error) {
			p, err := c.page(ctx, r, in)
			return &struct{ Body page[V] }{p}, r.problem(err)
		})
	registerNamed(r.API, r.operation("get"+id, http.MethodGet, one, "Get a "+kind),
		func(ctx context.Context, in *NameInput) (*tagged[V], error) {
			o, err := c.find(ctx, r, in.Name)
			if err != nil {
				return nil, r.problem(err)
			}
			_, version := c.identify(o)
			return &tagged[V]{etag(version), c.view(o)}, nil
		})
	huma.Register(r.API, r.operation("add"+id, http.MethodPost, all, "Add a "+kind),
		func(ctx context.Context, in *struct{ Body V }) (*apitypes.Warnings, error) {
			o, err := c.accept(ctx, r, &in.Body)
			if err != nil {
				return nil, r.problem(err)
			}
			return r.change(ctx, func(tx *userdb.Tx) error {
				if err := r.confineChange(ctx, o, nil); err != nil {
					return err
				}
				return tx.Create(c.merge(o, nil))
			})
		})
	registerNamed(r.API, r.Asking(r.operation("put"+id, http.MethodPut, one, "Add or replace a "+kind)),
		func(ctx context.Context, in *putInput[V]) (*apitypes.Warnings, error) { return c.put(ctx, r, in) })
	registerNamed(r.API, r.Asking(r.operation("delete"+id, http.MethodDelete, one, "Delete a "+kind)),
		func(ctx context.Context, in *deleteInput) (*apitypes.Warnings, error) {
			r.Audit(ctx, nameAttr(in.Name))
			return r.change(ctx, func(tx *userdb.Tx) error {
				o, err := c.current(ctx, r, in.Name, in.IfMatch)
				if o == nil || err != nil {
					return cmp.Or(err, c.notFound(in.Name))
				}
				if err := r.confineDeletion(ctx, o); err != nil {
					return err
				}
				if err := r.confirmDeletion(ctx, c.kind, in.Name); err != nil {
					return err
				}
				return tx.Delete(c.kind, in.Name)
			})
		})
}

// registerNamed registers an operation whose path ends with {name}. http.ServeMux takes the name "/" for a trailing
// slash even if it is encoded, so that needs a second route.
func registerNamed[I, O any](api huma.API, op huma.Operation, handle func(context.Context, *I) (*O, error)) {
	huma.Register(api, op, handle)
	op.Path, op.Hidden = strings.TrimSuffix(op.Path, "}")+"...}", true
	huma.Register(api, op, handle)
}

func (c *collection[T, V]) page(ctx context.Context, r *routes, in *listInput) (page[V], error) {
	p, last := page[V]{Items: []V{}}, ""
	q := userdb.Query{After: in.Cursor, Prefix: in.Prefix, Contains: in.Search, Role: in.Role, Group: in.Group, Tenant: in.Tenant, Limit: in.Limit + 1}
	if err := r.confineQuery(ctx, &q); err != nil {
		return p, err
	}
	for o, err := range c.list(r.db(), ctx, q) {
		if err != nil {
			return p, err
		}
		if len(p.Items) == in.Limit {
			p.Next = last
			break
		}
		p.Items = append(p.Items, c.view(o))
		last, _ = c.identify(o)
	}
	return p, nil
}

// accept parses a request's object, and adds it to the audit log without its secrets.
func (c *collection[T, V]) accept(ctx context.Context, r *routes, v *V) (*T, error) {
	o, err := c.parse(ctx, v)
	if err == nil {
		name, _ := c.identify(o)
		r.Audit(ctx, nameAttr(name), slog.String("content", auditText(c.view(o))))
		if u, ok := any(o).(*userdb.User); ok && u.PasswordHash != "" {
			r.Audit(ctx, slog.Bool("password_set", true))
		}
		if u, ok := any(o).(*userdb.User); ok && u.KeepOldPassword != nil {
			r.Audit(ctx, slog.Duration("keep_old_password", *u.KeepOldPassword))
		}
	}
	return o, err
}

func (c *collection[T, V]) put(ctx context.Context, r *routes, in *putInput[V]) (*apitypes.Warnings, error) {
	o, err := c.accept(ctx, r, &in.Body)
	if err != nil {
		return nil, r.problem(err)
	}
	if name, _ := c.identify(o); name != in.Name {
		return nil, huma.Error422UnprocessableEntity("the name in the body must be the same as in the path")
	}
	return r.change(ctx, func(tx *userdb.Tx) error {
		previous, err := c.current(ctx, r, in.Name, in.IfMatch)
		if err == nil {
			err = r.confineChange(ctx, o, previous)
		}
		if err != nil {
			return err
		}
		next := c.merge(o, previous)
		if previous == nil {
			r.Audit(ctx, slog.String("change", "added"))
		} else if err := r.confirmChange(ctx, c.kind, in.Name, previous, next); err != nil {
			return err
		} else if old, ok := any(previous).(*userdb.User); ok {
			u, _ := next.(*userdb.User) // it has the type of previous
			r.Audit(ctx, slog.String("change", strings.Join(userChanges(old, u), ", ")))
		}
		return tx.Put(next)
	})
}

// current returns an object or nil, and applies an If-Match header. Call it in a transaction.
func (c *collection[T, V]) current(ctx context.Context, r *routes, name, ifMatch string) (*T, error) {
	o, err := c.find(ctx, r, name)
	if errors.Is(err, userdb.ErrNotFound) {
		return nil, r.checkVersion(ifMatch, 0)
	}
	if err != nil {
		return nil, err
	}
	_, version := c.identify(o)
	return o, r.checkVersion(ifMatch, version)
}

// find returns an object. One that the caller may not see gives the same error as one that does not exist.
func (c *collection[T, V]) find(ctx context.Context, r *routes, name string) (*T, error) {
	o, err := c.get(r.db(), name)
	if errors.Is(err, userdb.ErrNotFound) || err == nil && !r.visible(ctx, o) {
		return nil, c.notFound(name)
	}
	return o, err
}

func (c *collection[T, V]) notFound(name string) error {
	return fmt.Errorf("%s %.200q %w", c.kind, name, userdb.ErrNotFound)
}
