package ldapauth

import (
	"context"
	"errors"
	"slices"

	"github.com/go-ldap/ldap/v3"

	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/mqtt"
)

// A group that is renamed or moved would silently lose its roles, which may deny something. So the groups are
// looked up at each refresh, and followed by their permanent IDs.

// groupIDs are the attributes with a permanent ID in Active Directory, RFC 4530 and 389 Directory Server.
var groupIDs = []string{"objectGUID", "entryUUID", "nsUniqueId"}

// groupLocation is where a configured group was last seen.
type groupLocation struct {
	idFilter string // finds it by its ID; "" if that is unknown
	missing  bool   // it is not at the configured DN
	movedTo  string // its new DN, or ""
	// unsearchable is set if the search for it exceeds a limit of the server, as it may without an index.
	unsearchable bool
}

func (m *groupMap) location(i int) groupLocation {
	if all := m.locations.Load(); all != nil {
		return (*all)[i]
	}
	return groupLocation{idFilter: m.storedID(i)}
}

// StoreGroupIDs lets a source from New find moved groups after a restart or failover. Call it before the source is used.
func StoreGroupIDs(s *directory.Source, server *mqtt.Server) {
	if b, ok := s.Backend().(*backend); ok {
		b.groups.storedIDs.Store(server.Notebook("ldap-groups"))
	}
}

func (m *groupMap) storedID(i int) string {
	book := m.storedIDs.Load()
	if book == nil {
		return ""
	}
	id, _ := book.Get(m.config.Groups[i].DN) // after an error, a moved group is reported as missing
	return string(id)
}

// storeIDs writes the IDs that have changed.
func (m *groupMap) storeIDs(ctx context.Context) {
	var changed []mqtt.Note
	for i, g := range m.config.Groups {
		if id := m.location(i).idFilter; id != "" && id != m.storedID(i) {
			changed = append(changed, mqtt.Note{Key: g.DN, Value: []byte(id)})
		}
	}
	if book := m.storedIDs.Load(); book != nil && changed != nil {
		_ = book.Write(ctx, changed...) // the store reports its failures, and the next refresh tries again
	}
}

// locate looks up each configured group.
func (m *groupMap) locate(c *ldap.Conn) error {
	all := make([]groupLocation, len(m.dns))
	for i, g := range m.config.Groups {
		e, err := readEntry(c, g.DN, groupIDs...)
		at := groupLocation{idFilter: m.location(i).idFilter, missing: e == nil}
		if e != nil {
			at.idFilter = idFilter(e)
		} else if err == nil && at.idFilter != "" {
			err = at.findMoved(c, g.DN, m.location(i).movedTo)
		}
		if err != nil {
			return err
		}
		all[i] = at
	}
	m.locations.Store(&all)
	return nil
}

// findMoved searches for the group by its ID. If it is unsearchable, it checks only where the group was last seen.
func (at *groupLocation) findMoved(c *ldap.Conn, configured, lastSeen string) error {
	e, err := searchOne(c, &ldap.SearchRequest{BaseDN: domainOf(configured), Scope: ldap.ScopeWholeSubtree, Filter: at.idFilter, Attributes: noAttributes})
	if at.unsearchable = errors.Is(err, directory.ErrNoAnswer); at.unsearchable {
		e, err = at.findAmong(c, lastSeen)
	}
	if e != nil {
		at.movedTo = e.DN
	}
	return err
}

// findAmong returns the group's entry if it has one of these DNs. That needs no index.
func (at *groupLocation) findAmong(c *ldap.Conn, dns ...string) (*ldap.Entry, error) {
	for _, dn := range dns {
		if dn == "" {
			continue
		}
		if e, err := searchOne(c, &ldap.SearchRequest{BaseDN: dn, Filter: at.idFilter, Attributes: noAttributes}); e != nil || err != nil {
			return e, err
		}
	}
	return nil, nil
}

func idFilter(e *ldap.Entry) string {
	for _, name := range groupIDs {
		if id := e.GetEqualFoldAttributeValue(name); id != "" {
			return "(" + name + "=" + ldap.EscapeFilter(id) + ")"
		}
	}
	return ""
}

// isInMoved reports whether a configured group has a new DN, and a user is in it. filter matches the user's
// groups, if group_base_dn is set; the group may no longer be under that.
func (m *groupMap) isInMoved(c *ldap.Conn, i int, groups []*ldap.DN, filter string) (bool, error) {
	at := m.location(i)
	moved := at.movedTo
	switch {
	case moved == "" && at.unsearchable:
		var dns []string
		for _, dn := range groups {
			dns = append(dns, dn.String())
		}
		e, err := at.findAmong(c, dns...)
		return e != nil, err
	case moved == "":
		return false, nil
	case filter != "":
		e, err := searchOne(c, &ldap.SearchRequest{BaseDN: moved, Filter: filter, Attributes: noAttributes})
		return e != nil, err
	}
	dn, err := ldap.ParseDN(moved)
	return err == nil && slices.ContainsFunc(groups, dn.EqualFold), nil
}

// MissingGroup is a configured group that the directory does not have under that DN.
type MissingGroup struct {
	DN      string
	MovedTo string // "" if it was not found elsewhere
}

// MissingGroups returns the result of the last refresh. It returns nil for a source that is not from New.
func MissingGroups(s *directory.Source) (all []MissingGroup) {
	if b, ok := s.Backend().(*backend); ok {
		for i, g := range b.config.Groups {
			if at := b.groups.location(i); at.missing {
				all = append(all, MissingGroup{g.DN, at.movedTo})
			}
		}
	}
	return all
}
