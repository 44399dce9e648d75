package mqtt

import (
	"strings"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Mounter is the hook that gives listeners their mount points.
type Mounter interface {
	// MountPoint returns a topic prefix or "", and whether ACLs see it. It must depend only
	// on the client's listener, username and ClientID, since it is called again for stored Wills and delayed messages.
	MountPoint(c *Client) (prefix string, visible bool, err error)
}

// TenantResolver is the hook that assigns clients to tenants. With Options.Tenants, nobody can connect without one.
// If there are several, the last is used.
type TenantResolver interface {
	// ResolveTenant is called once a client is authenticated. An empty name makes it an operator, who sees the
	// full names of all tenants' topics. An error, or a tenant that does not exist, rejects it.
	ResolveTenant(c *Client) (name string, err error)
}

// tenantIDPrefix begins the full ClientIDs of tenants' clients.
const tenantIDPrefix = "@"

// SplitClientID splits a full ClientID such as @acme/sensor1. For any other, tenant is "" and local is clientID.
func SplitClientID(clientID string) (tenant, local string) {
	if rest, ok := strings.CutPrefix(clientID, tenantIDPrefix); ok {
		if name := topics.FirstLevel(rest); len(name) < len(rest) && ValidTenantName(name) == nil {
			return name, rest[len(name)+1:]
		}
	}
	return "", clientID
}

// Tenant returns the name of the client's tenant. It is "" before authentication, and for operators.
func (c *Client) Tenant() string {
	if t := c.tenant(); t != nil {
		return t.name
	}
	return ""
}

// LocalID returns the ClientID as the client knows it. It differs from ID only for a tenant's client.
func (c *Client) LocalID() string {
	if t := c.tenant(); t != nil {
		return c.clientID[len(tenantIDPrefix)+len(t.ns.prefix):]
	}
	return c.clientID
}

func (c *Client) tenant() *Tenant {
	if c.ns == nil {
		return nil
	}
	return c.ns.tenant
}

// assignNamespace gives an authenticated client its namespace, and its ClientID and Will their full names.
func (c *Client) assignNamespace() error {
	if c.isCollector {
		return nil
	}
	if c.server.tenants != nil {
		if err := c.assignTenant(); err != nil {
			return err
		}
		if err := c.server.checkClientLimit(c.clientID); err != nil {
			return err
		}
		if c.server.memory.overloadedFor(c.tenant()) {
			return errLowMemory
		}
	}
	if err := c.mount(); err != nil {
		return err
	}
	if gateway, ok := c.conn.(conninfo.NamespaceSetter[*Namespace]); ok { // CoAP looks up retained messages itself
		gateway.SetNamespace(c.ns)
	}
	if will := c.will.Load(); will != nil && c.ns != nil {
		return c.ns.qualify(&will.Topic, &will.Properties)
	}
	return nil
}

func (c *Client) assignTenant() error {
	resolver := c.hooks().tenantResolver
	if resolver == nil {
		return protocolErrorf(packets.ErrNotAuthorized, "tenants are enabled, but no hook implements TenantResolver")
	}
	name, err := resolver.ResolveTenant(c)
	if err != nil {
		return err
	}
	if name == "" {
		if tenant, _ := SplitClientID(c.clientID); tenant != "" {
			return protocolErrorf(packets.ErrClientIdentifierNotValid, "client IDs of the form @TENANT/ID are reserved for the server")
		}
		return nil
	}
	t := c.server.tenants.find(name)
	if t == nil {
		return protocolErrorf(packets.ErrNotAuthorized, "tenant %.100q does not exist; create it first", name)
	}
	id := t.ns.FullID(c.clientID)
	if len(id) > maximumNameBytes {
		return protocolErrorf(packets.ErrClientIdentifierNotValid, "the client ID is too long for the server to add its prefix")
	}
	t.prepareQuotas()
	c.ns, c.clientID = &t.ns, id
	c.hookCache.Store(nil)
	return nil
}

// mount narrows the client's namespace to its mount point, if it has one.
func (c *Client) mount() error {
	hook := c.hooks().mounter
	if hook == nil || c.inline {
		return nil
	}
	prefix, visible, err := hook.MountPoint(c)
	if err != nil || prefix == "" {
		return err
	}
	if topics.ValidName(prefix) != nil || prefix[0] == '$' {
		return protocolErrorf(packets.ErrNotAuthorized, "invalid mount point %.200q", prefix)
	}
	ns := &Namespace{server: c.server, tenant: c.tenant(), prefix: prefix}
	if visible {
		ns.visible = prefix
	}
	if ns.tenant != nil {
		ns.prefix = ns.tenant.ns.prefix + prefix
	}
	c.ns = ns
	return nil
}

// restoreNamespace is assignNamespace for a client that represents an earlier connection, and has full names already.
func (c *Client) restoreNamespace() error {
	if t := c.server.tenants.ofClient(c.clientID); t != nil && c.ns == nil {
		c.ns = &t.ns
	}
	return c.mount()
}
