package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// Tenants configures multi-tenancy.
type Tenants struct {
	Enabled       bool
	From          []string // backends
	Operators     []string // usernames
	CreateOnLogin bool
	AcceptOld     []string // tenants
	Quota         mqtt.TenantQuota
}

// Fields of a certificate that can name a tenant, in addition to CommonName.
const (
	Organization       = "organization"
	OrganizationalUnit = "organizational_unit"
)

// NeverDeleted, in Tenants.AcceptOld, stands for all names without a recorded deletion.
const NeverDeleted = "*"

var tenantBackends = []string{"postgresql", "mysql", "redis", "http", "jwt"}

func (t *Tenants) keys() Keys {
	validBackend := func(name string) error {
		if !slices.Contains(tenantBackends, name) {
			return errNotAllowed
		}
		return nil
	}
	validAccepted := func(name string) error {
		if name == NeverDeleted {
			return nil
		}
		return mqtt.ValidTenantName(name)
	}
	return Keys{
		{"enabled", with(restart, Boolean(&t.Enabled, false)), "Give each tenant its own topics, client IDs and quotas. Every client must then belong to a tenant or be an operator."},
		{"from", Words(&t.From, "postgresql, mysql, redis, http or jwt", validBackend), "Authentication backends that return the tenant of " +
			"each login. The user database always does."},
		{"operators", Words(&t.Operators, "usernames", nil), "Users who see the topics of all tenants, unless their login has a tenant."},
		{"create_on_login", Boolean(&t.CreateOnLogin, false), "Create a tenant when its first client logs in, unless topics under its name are in use."},
		{"accept_old_credentials", Words(&t.AcceptOld, "tenant names or *", validAccepted), "Tenants that accept tokens, certificates and accounts " +
			"that may belong to an earlier tenant or user with the same name. Use it if the same customer returns. * covers all names without a recorded deletion."},
		{"quota", Group(quotaKeys(&t.Quota)), "Default quota for each tenant. Use linnet tenants to change it for one tenant."},
	}
}

func quotaKeys(q *mqtt.TenantQuota) Keys {
	number := func(p *int64) *Scalar { return or(Number(p, 0, 1, math.MaxInt32), p, None).defaulting(None) }
	size := func(p *int64) *Scalar { return or(Size(p, 0, 1, 1<<50), p, None).defaulting(None) }
	return Keys{
		{"connections", number(&q.Connections), "Maximum number of connections."},
		{"sessions", number(&q.Sessions), "Maximum number of sessions, connected or not."},
		{"subscriptions", number(&q.Subscriptions), "Maximum number of subscriptions."},
		{"messages_per_second", number(&q.MessagesPerSecond), "Maximum number of messages published per second."},
		{"bytes_per_second", size(&q.BytesPerSecond), "Maximum size of the topics, payloads and properties published per second."},
		{"queued_bytes", size(&q.QueuedBytes), "Maximum size of the messages that are queued or in flight."},
		{"retained_bytes", size(&q.RetainedBytes), "Maximum size of the retained messages."},
		{"history_bytes", size(&q.HistoryBytes), "Maximum size of the messages in histories."},
		{"delayed_bytes", size(&q.DelayedBytes), "Maximum size of the delayed messages."},
	}
}

// ValidMountPoint returns an error unless a listener can have the mount point. A placeholder must be followed by a
// slash somewhere, or the user a could reach the topics of the user ab.
func ValidMountPoint(text string) error {
	text = topictemplate.ToPercent(text)
	last := max(strings.LastIndex(text, "%u"), strings.LastIndex(text, "%c"))
	if topics.ValidName(text) != nil || text[0] == '$' || strings.Contains(text, "${") || last > strings.LastIndexByte(text, '/') {
		return errors.New("invalid mount point")
	}
	return nil
}

const needsTenants = "has no effect unless tenants.enabled is true"

func (v *validation) tenants() {
	t, a := &v.c.Tenants, &v.c.Access
	if !t.Enabled && (len(t.From)+len(t.Operators)+len(t.AcceptOld) > 0 || t.CreateOnLogin || t.Quota != mqtt.TenantQuota{}) {
		v.add("tenants", needsTenants)
	}
	if len(t.Operators) > 0 && !v.c.DefinesUsers() {
		v.add("tenants.operators", "without users, any client could claim these names; set access.password_file or access.user_database")
	}
	if a.JWT.Tenant != defaultTenantClaim && !slices.Contains(t.From, "jwt") {
		v.add("access.jwt.tenant_claim", "has no effect unless tenants.from lists jwt")
	}
	for _, name := range t.From {
		switch {
		case !slices.Contains(a.Databases(), "access."+name):
			v.add("tenants.from", "access.%s is not configured", name)
		case name == "http" && a.HTTP.Format != "emqx":
			v.add("tenants.from", "only a service with access.http.format emqx can return a tenant")
		case name == "postgresql" && !maySelectTenant(a.PostgreSQL.Users), name == "mysql" && !maySelectTenant(a.MySQL.Users):
			v.add("tenants.from", "access.%s.users_query must return a column named tenant", name)
		case name == "redis" && a.Redis.Layout == "go-auth":
			v.add("tenants.from", "access.redis.layout go-auth has no field for a tenant; use comqtt or emqx")
		}
	}
	if len(t.Operators) > 0 && (a.JWT.Given() && a.JWT.User == None || a.Redis.ByClientID || a.HTTP.ByClientID) {
		v.add("tenants.operators", "with user_claim none or by_client_id, clients choose their usernames; mark operators in the user database or on a listener instead")
	}
}

// maySelectTenant reports whether a query names the column, or gets its columns from a wildcard or a procedure.
func maySelectTenant(query string) bool {
	return strings.Contains(strings.ToLower(query), "tenant") || strings.ContainsAny(query, "*(")
}

const defaultTenantClaim = "tenant"

func (v *validation) listenerTenants(path string, l *Listener) {
	for _, setting := range []struct {
		key   string
		given bool
	}{{".tenant", l.Tenant != ""}, {".operators", l.Operators}, {".tls.tenant_from", l.TLS.TenantFrom != ""}} {
		v.rejectInapplicable(path+setting.key, setting.given && !l.ForClients(), l, "client protocols")
		if setting.given && !v.c.Tenants.Enabled && !v.c.Cluster.IsEdge() {
			v.add(path+setting.key, needsTenants)
		}
	}
	v.rejectInapplicable(path+".mount_point", l.MountPoint != "" && !l.ForClients(), l, "client protocols")
	switch {
	case l.Operators && l.Tenant != "":
		v.add(path+".operators", "all clients of this listener belong to tenant %s; remove operators or tenant", l.Tenant)
	case l.TLS.TenantFrom != "" && l.TLS.VerifyClient == "":
		v.add(path+".tls.tenant_from", "has no effect unless verify_client is set")
	case l.MountPointInACL && l.MountPoint == "":
		v.add(path+".mount_point_in_acl", "has no effect unless mount_point is set")
	}
}

// TenantWarnings reports listeners on which the same user would get different tenants.
func (c *Config) TenantWarnings() (all []string) {
	shared := c.Access.LedgerFile != "" || slices.ContainsFunc(c.Access.Databases(), func(name string) bool {
		return !slices.Contains(c.Tenants.From, strings.TrimPrefix(name, "access."))
	})
	assigns := func(l *Listener) bool {
		return (l.Tenant != "" || l.Operators) && !l.IgnoreUsers && l.TLS.TenantFrom == ""
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if !assigns(l) {
			continue
		}
		j := slices.IndexFunc(c.Listeners[:i], func(other Listener) bool {
			sameFile := other.PasswordFile == l.PasswordFile && l.PasswordFile+c.Access.PasswordFile != ""
			sameCA := l.TLS.HasForeignIdentities() && other.TLS.HasForeignIdentities() && other.TLS.CAFile == l.TLS.CAFile
			return assigns(&other) && other.Tenant != l.Tenant && (shared || sameFile || sameCA)
		})
		if j >= 0 {
			all = append(all, fmt.Sprintf("listeners %s and %s accept the same users, who can choose whose topics they see by choosing a port; "+
				"give each listener its own password_file or client_ca_file", c.Listeners[j].ID, l.ID))
		}
	}
	return all
}
