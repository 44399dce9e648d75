package limits

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// Ban blocks clients from connecting. It applies to clients that match all of its criteria. An empty
// criterion matches everybody; at least one must be set.
type Ban struct {
	// ClientID matches in all tenants, unless it is a tenant's full ID or Tenant is set. In an automatic ban,
	// it is always a full ID.
	ClientID string `json:"client_id,omitempty"`
	Username string `json:"username,omitempty"`
	// Network is an address, or a network such as 10.0.0.0/8.
	Network string `json:"network,omitempty"`
	// Until is when the ban expires; zero means never.
	Until time.Time `json:"until,omitzero"`
	// Reason is for the operator.
	Reason string `json:"reason,omitempty"`
	// Created is when the ban was created.
	Created time.Time `json:"created,omitzero"`
	// Automatic bans are created by the server and do not survive a restart.
	Automatic bool `json:"automatic,omitempty"`
	// Tenant, if set, limits the other criteria to the clients of that tenant.
	Tenant string `json:"tenant,omitempty"`
	// TenantID is set by Add, so that the ban does not apply to a later tenant with the same name. It is
	// empty without a store, where tenants get new IDs at each start.
	TenantID string `json:"tenant_id,omitempty"`
}

// banKey identifies a ban. Adding another with the same criteria replaces it.
type banKey struct {
	clientID, username string
	network            netip.Prefix
	tenant             string
}

func (b *Ban) key() (banKey, error) {
	k := banKey{clientID: b.ClientID, username: b.Username}
	if b.Network != "" {
		var err error
		if k.network, err = parseNetwork(b.Network); err != nil {
			return k, err
		}
	}
	if k == (banKey{}) {
		return k, errors.New("a ban requires a client ID, a username or a network")
	}
	if k.tenant = b.Tenant; b.Tenant != "" && b.ClientID != "" {
		k.clientID = "@" + b.Tenant + "/" + strings.TrimPrefix(b.ClientID, "@"+b.Tenant+"/") // it may be local or full
	}
	return k, nil
}

func parseNetwork(s string) (netip.Prefix, error) {
	if p, err := netip.ParsePrefix(s); err == nil {
		if p.Addr().Is4In6() && p.Bits() >= 96 {
			p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
		}
		return p.Masked(), nil
	}
	addr, err := netip.ParseAddr(s)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("invalid network %q; use an IP address such as 10.1.2.3 or a network such as 10.0.0.0/8", s)
	}
	addr = addr.Unmap().WithZone("")
	return netip.PrefixFrom(addr, addr.BitLen()), nil
}

// Bans is a list of bans, kept in a file if it was opened from one. The zero
// value is an empty list in memory. It is safe for concurrent use.
type Bans struct {
	path   string
	server atomic.Pointer[mqtt.Server] // that enforces the bans; nil unless it has tenants

	mu        sync.Mutex
	bans      map[banKey]*banEntry
	inFile    []*banEntry // in the order of the file; write drops those that have ended
	changed   []func()    // change callbacks
	nextPrune time.Time   // when expired bans are next removed

	changes atomic.Int64 // counts the calls of write

	writing sync.Mutex // one file at a time; taken before mu
	saved   int64      // how many of the changes are on disk
	text    []byte     // the buffer for the file
}

// banEntry is a ban in a list.
type banEntry struct {
	Ban            // never changed
	text    []byte // its form in the file, so that a change does not encode all the others again
	removed bool
}

// Limits on the number of automatic bans and on the names in them, which are untrusted
// input.
const (
	maximumAutomatic      = 1 << 16
	maximumAutomaticNames = 1 << 10
)

// Add puts bans into effect, each replacing one with the same criteria, and writes the list once. It skips those
// that are invalid. If writing fails, the bans still apply until the server stops.
func (b *Bans) Add(bans ...Ban) error {
	var invalid error
	isChanged := false // automatic bans are not written, and do not disconnect
	for i := range bans {
		err := b.add(bans[i])
		invalid, isChanged = cmp.Or(invalid, err), isChanged || err == nil && !bans[i].Automatic
	}
	if !isChanged {
		return invalid
	}
	b.notify()
	return errors.Join(invalid, b.write())
}

func (b *Bans) add(ban Ban) error {
	if ban.Created.IsZero() {
		ban.Created = time.Now().UTC().Truncate(time.Second) //arch:ok it is shown and written, and nothing is timed by it
	}
	if ban.TenantID = b.tenantID(ban.Tenant); ban.Tenant != "" && ban.TenantID == "" {
		return fmt.Errorf("ban: tenant %.100q does not exist", ban.Tenant)
	}
	if ban.Tenant != "" && b.server.Load().Options().Store == nil {
		ban.TenantID = ""
	}
	if err := b.put(ban); err != nil {
		return fmt.Errorf("ban: %w", err)
	}
	return nil
}

// Remove lifts the ban with the criteria of the one given; found is false if there is none.
func (b *Bans) Remove(ban Ban) (found bool, err error) {
	k, err := ban.key()
	if err != nil {
		return false, fmt.Errorf("unban: %w", err)
	}
	b.mu.Lock()
	found = b.removeLocked(k)
	b.mu.Unlock()
	if !found {
		return false, nil
	}
	return true, b.write()
}

// List returns the bans in force, the newest first.
func (b *Bans) List() []Ban {
	now := time.Now()
	b.mu.Lock()
	active := make([]*Ban, 0, len(b.bans))
	for _, ban := range b.bans {
		if ban.active(now) {
			active = append(active, &ban.Ban)
		}
	}
	b.mu.Unlock() // entries are replaced, never changed, and connecting clients must not wait for the sorting
	slices.SortFunc(active, func(x, y *Ban) int {
		if c := y.Created.Compare(x.Created); c != 0 {
			return c
		}
		return cmp.Or(strings.Compare(x.ClientID, y.ClientID), strings.Compare(x.Username, y.Username),
			strings.Compare(x.Network, y.Network), strings.Compare(x.Tenant, y.Tenant))
	})
	list := make([]Ban, len(active))
	for i, ban := range active {
		list[i] = *ban
	}
	return list
}

// Find returns a ban that applies to the client. A tenant's clientID is its full name. addr need not be valid.
func (b *Bans) Find(clientID, username string, addr netip.Addr) (ban Ban, banned bool) {
	return b.find(clientID, username, addr, true)
}

// find is Find, with or without the automatic bans.
func (b *Bans) find(clientID, username string, addr netip.Addr, automatic bool) (ban Ban, banned bool) {
	ban, banned = b.findIn("", clientID, username, addr, automatic)
	tenant, local := mqtt.SplitClientID(clientID)
	if banned || tenant == "" {
		return ban, banned
	}
	ban, banned = b.findIn(tenant, clientID, username, addr, automatic)
	other, _ := mqtt.SplitClientID(local)
	if banned || other != "" || b.server.Load() == nil { // a full ID means one client, and so does any ID without tenants
		return ban, banned
	}
	return b.findIn("", local, username, addr, false) // an automatic ban of this ID is for an operator's client
}

// findIn searches the bans of one tenant, or those without a tenant.
func (b *Bans) findIn(tenant, clientID, username string, addr netip.Addr, automatic bool) (ban Ban, banned bool) {
	tenantID := b.tenantID(tenant)
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.bans) == 0 {
		return ban, false
	}
	b.pruneLocked(now)
	networks := []netip.Prefix{{}}
	if addr.IsValid() {
		addr = addr.Unmap().WithZone("")
		for bits := addr.BitLen(); bits >= 0; bits-- {
			p, _ := addr.Prefix(bits) // the bits are right for the address
			networks = append(networks, p)
		}
	}
	for _, id := range [...]string{clientID, ""} {
		for _, user := range [...]string{username, ""} {
			for _, network := range networks {
				found := b.bans[banKey{id, user, network, tenant}]
				if found != nil && (found.TenantID == "" || found.TenantID == tenantID) && found.active(now) && (automatic || !found.Automatic) {
					return found.Ban, true
				}
			}
		}
	}
	return ban, false
}

func (b *Ban) active(now time.Time) bool { return b.Until.IsZero() || now.Before(b.Until) }

func (b *Bans) put(ban Ban) error {
	k, err := ban.key()
	if err != nil {
		return err
	}
	entry := &banEntry{Ban: ban}
	if b.path != "" && !ban.Automatic {
		if entry.text, err = json.MarshalIndent(ban, banIndent, "  "); err != nil {
			return err
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if ban.Automatic && len(b.bans) >= maximumAutomatic {
		return fmt.Errorf("too many bans (%d)", len(b.bans))
	}
	if names := len(ban.ClientID) + len(ban.Username); ban.Automatic && names > maximumAutomaticNames {
		return fmt.Errorf("the client ID and username total %d bytes, but an automatic ban allows at most %d", names, maximumAutomaticNames)
	}
	if b.bans == nil {
		b.bans = make(map[banKey]*banEntry)
	}
	b.removeLocked(k)
	b.bans[k] = entry
	if entry.text != nil {
		b.inFile = append(b.inFile, entry)
	}
	return nil
}

func (b *Bans) removeLocked(k banKey) (found bool) {
	entry, found := b.bans[k]
	if found {
		entry.removed = true
		delete(b.bans, k)
	}
	return found
}

// pruneLocked removes expired bans, once a minute.
func (b *Bans) pruneLocked(now time.Time) {
	if now.Before(b.nextPrune) {
		return
	}
	b.nextPrune = now.Add(time.Minute)
	for k, ban := range b.bans {
		if !ban.active(now) {
			b.removeLocked(k)
		}
	}
}

// onChange registers f to be called after a ban was added.
func (b *Bans) onChange(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.changed = append(b.changed, f)
}

func (b *Bans) notify() {
	b.mu.Lock()
	callbacks := slices.Clone(b.changed)
	b.mu.Unlock()
	for _, f := range callbacks {
		f()
	}
}
