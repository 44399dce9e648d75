package userapi

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
)

// Limits on what a login that is confined to a tenant can store. They do not apply to operators.
const (
	maximumTenantUsers     = 10_000
	maximumTenantRules     = 100 // of one user
	maximumTenantRuleBytes = 16 << 10
)

var errConfined = errors.New("a login that is confined to a tenant")

// visible reports whether the caller may see an object.
func (r *routes) visible(ctx context.Context, o any) bool {
	u, isUser := o.(*userdb.User)
	return r.Tenant(ctx) == "" || isUser && u.Tenant == r.Tenant(ctx)
}

// confineQuery restricts a query to the caller's tenant, if it has one.
func (r *routes) confineQuery(ctx context.Context, q *userdb.Query) error {
	tenant := r.Tenant(ctx)
	if tenant == "" {
		return nil
	}
	if q.Tenant = tenant; q.Role != "" || q.Group != "" {
		return fmt.Errorf("%w cannot select users by role or group", errConfined)
	}
	return nil
}

// generatedHash matches the hashes of passwd.NewSecret, which are fast to verify.
var generatedHash = regexp.MustCompile(`^\$7\$101\$[^$]{1,88}\$[^$]{88}$`)

// parseAccount hashes the password of a request's user.
func (r *routes) parseAccount(ctx context.Context, a *account) (*userdb.User, error) {
	if r.Tenant(ctx) != "" {
		if a.PasswordHash != "" && !generatedHash.MatchString(a.PasswordHash) { // its cost would slow down the logins of all tenants
			return nil, fmt.Errorf("%w cannot set password_hash; use password", errConfined)
		}
		r.tenantHashing.Lock()
		defer r.tenantHashing.Unlock()
	}
	if a.KeepOldSeconds != nil {
		a.KeepOldPassword = new(time.Duration(*a.KeepOldSeconds) * time.Second)
	}
	current := ""
	if a.Password != "" && r.db != nil { // Setup has no database
		stored, err := r.db().User(a.Name)
		if err == nil && r.visible(ctx, stored) {
			current = stored.PasswordHash
		}
	}
	return &a.User, a.hash(current)
}

// confineChange checks that the caller may store an object, and gives a user the caller's tenant. previous is nil if
// the caller cannot see an object with that name. Call it in a transaction.
func (r *routes) confineChange(ctx context.Context, next, previous any) error {
	tenant := r.Tenant(ctx)
	if tenant == "" {
		return nil
	}
	u, isUser := next.(*userdb.User)
	if !isUser || u.Operator || u.Tenant != "" && u.Tenant != tenant {
		return fmt.Errorf("%w can store only users of that tenant", errConfined)
	}
	u.Tenant = tenant
	old, _ := previous.(*userdb.User) // nil for a new user
	if old == nil {
		if err := r.checkNewUser(ctx, u); err != nil {
			return err
		}
		old = new(userdb.User)
	}
	if err := u.RestrictAsTenant(old); err != nil {
		return fmt.Errorf("%w %w", errConfined, err)
	}
	size := 0
	for _, rule := range u.Rules {
		size += len(rule.Topic) + len(rule.ClientID)
	}
	switch {
	case !slices.Equal(u.Roles, old.Roles) || !slices.Equal(u.Groups, old.Groups):
		return fmt.Errorf("%w cannot change roles or groups; give the user its own rules", errConfined)
	case (len(u.Rules) > maximumTenantRules || size > maximumTenantRuleBytes) && !slices.Equal(u.Rules, old.Rules):
		return fmt.Errorf("%w can give a user at most %d rules, with %d KiB in total", errConfined, maximumTenantRules, maximumTenantRuleBytes>>10)
	}
	return nil
}

// confineDeletion keeps a tenant from lifting the operator's restrictions by deleting a user and adding it again.
func (r *routes) confineDeletion(ctx context.Context, o any) error {
	u, isUser := o.(*userdb.User)
	if r.Tenant(ctx) == "" || !isUser || !strings.HasSuffix(u.Name, "@"+u.Tenant) {
		return nil
	}
	if err := new(userdb.User).RestrictAsTenant(u); err != nil {
		return fmt.Errorf("%w cannot delete this user, because it %w", errConfined, err)
	}
	return nil
}

// checkNewUser requires the tenant's suffix. Usernames are global, so without it a tenant could discover the users of
// others, or disable a user of another backend by adding one with the same name.
func (r *routes) checkNewUser(ctx context.Context, u *userdb.User) error {
	if !strings.HasSuffix(u.Name, "@"+u.Tenant) {
		return fmt.Errorf("%w can add only usernames that end with @%s", errConfined, u.Tenant)
	}
	if _, err := r.db().User(u.Name); err == nil {
		return fmt.Errorf("user %.200q %w", u.Name, userdb.ErrExists)
	} else if !errors.Is(err, userdb.ErrNotFound) {
		return err
	}
	n, err := r.db().Count(ctx, userdb.KindUser, userdb.Query{Tenant: u.Tenant, Limit: maximumTenantUsers})
	if n == maximumTenantUsers {
		return fmt.Errorf("%w cannot add more than %d users; contact the broker's operator", errConfined, maximumTenantUsers)
	}
	return err
}
