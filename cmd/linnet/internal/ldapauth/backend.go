// Package ldapauth authenticates clients against an LDAP server or Active Directory. A login searches for the
// user's entry with a service account, and then binds as that entry with the client's password. Caching,
// refreshing and outages are handled by package directory.
package ldapauth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
)

// maxUsernameBytes keeps requests small. A server closes the connection after an oversized one, which would
// look like an outage.
const maxUsernameBytes = 1024

type backend struct {
	config     *config.LDAP
	users      *userQuery
	groups     *groupMap
	attributes []string // requested with a user's entry
	searches   *pool    // bound as the service account
	binds      *pool    // used only to verify passwords
}

// New returns the authentication backend. It does not wait for the server.
func New(c *config.LDAP, url string, o directory.Options) (*directory.Source, error) {
	servers, serversErr := newDialer(c, url)
	users, usersErr := newUserQuery(c.BaseDN, c.Filter)
	groups, groupsErr := newGroupMap(c)
	if err := errors.Join(serversErr, usersErr, groupsErr); err != nil {
		return nil, err
	}
	permissions := nonEmpty(c.PublishAttribute, c.SubscribeAttribute, c.AllAttribute, c.SuperuserAttribute)
	o.WithoutRights, o.Searchable = len(permissions)+len(c.Groups) == 0, true
	return directory.New(&backend{
		config: c, users: users, groups: groups,
		attributes: slices.Concat(users.attributes(), groups.attributes(), statusAttributes, permissions),
		searches:   newPool(c.Connections, servers.dial), binds: newPool(c.Connections, servers.dial),
	}, o)
}

func nonEmpty(all ...string) []string {
	return slices.DeleteFunc(all, func(s string) bool { return s == "" })
}

// Key returns the username.
func (*backend) Key(r *auth.Request) string {
	if len(r.Username) > maxUsernameBytes {
		return ""
	}
	return r.Username
}

// Lookup reads a user's status, roles and permissions.
func (b *backend) Lookup(ctx context.Context, r *auth.Request) (*directory.User, error) {
	user, _, err := b.find(ctx, r.Username)
	return user, err
}

// Login is like Lookup, and also verifies the password.
func (b *backend) Login(ctx context.Context, r *auth.Request) (*directory.User, error) {
	user, dn, err := b.find(ctx, r.Username)
	if err != nil || user == nil || user.Refused {
		return user, err
	}
	if len(r.Password) == 0 { // such a bind may succeed without authenticating anyone (RFC 4513, section 5.1.2)
		return refused("the password is empty"), nil
	}
	err = b.binds.use(ctx, func(c *ldap.Conn) error {
		err := c.Bind(dn, string(r.Password))
		if reason := bindRefusal(err); reason != "" {
			user, err = refused(reason), nil
		}
		return err
	})
	return user, err
}

func refused(reason string) *directory.User { return &directory.User{Refused: true, Reason: reason} }

// find returns a user and its DN, or nil if the directory has no such user.
func (b *backend) find(ctx context.Context, username string) (user *directory.User, dn string, err error) {
	err = b.searches.use(ctx, func(c *ldap.Conn) error {
		entries, err := b.users.search(c, username, b.attributes)
		if err != nil || len(entries) == 0 {
			return err
		}
		if reason := b.refusal(entries, username); reason != "" {
			user = refused(reason)
			return nil
		}
		e := entries[0]
		user, dn = &directory.User{Password: passwordVersion(e), Rights: b.permissions(e)}, e.DN
		user.Roles, err = b.groups.roles(c, e, username)
		return err
	})
	return user, dn, err
}

// refusal returns why the entries that were found cannot log in under a name, or "".
func (b *backend) refusal(entries []*ldap.Entry, username string) string {
	switch {
	case len(entries) > 1:
		return "more than one entry matches; narrow access.ldap.base_dn or filter"
	case !b.users.spelledAs(entries[0], username):
		return fmt.Sprintf("the username must match the entry's %s exactly, including case", config.Either(b.users.attributes()))
	case isDisabled(entries[0]):
		return "the account is disabled"
	}
	return ""
}

// permissions returns what the attributes of an entry allow.
func (b *backend) permissions(e *ldap.Entry) (rights auth.Rights) {
	allow := func(attribute string, access auth.Access) {
		for _, filter := range e.GetEqualFoldAttributeValues(attribute) {
			rights.Rules = append(rights.Rules, auth.Right{Filter: filter, Access: access})
		}
	}
	allow(b.config.PublishAttribute, auth.WriteOnly)
	allow(b.config.SubscribeAttribute, auth.ReadOnly)
	allow(b.config.AllAttribute, auth.ReadWrite)
	rights.Everything = strings.EqualFold(e.GetEqualFoldAttributeValue(b.config.SuperuserAttribute), "true")
	return rights
}

// Ping checks that the service account can reach the entries under which it searches.
func (b *backend) Ping(ctx context.Context) error {
	return b.searches.use(ctx, func(c *ldap.Conn) error {
		base := b.config.BaseDN
		if b.users.variableBase {
			base = "" // the root DSE
		}
		for _, dn := range append(nonEmpty(b.config.GroupBaseDN), base) {
			if _, err := c.Search(&ldap.SearchRequest{BaseDN: dn, Filter: "(objectClass=*)", Attributes: noAttributes}); err != nil {
				return searchError(dn, err)
			}
		}
		return nil
	})
}

// Close closes the connections.
func (b *backend) Close() error {
	b.searches.close()
	b.binds.close()
	return nil
}

var _ directory.Judge = (*backend)(nil)
