package recorder

import (
	"cmp"
	"container/list"
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/boundedmap"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// The device log has one small entry for each client, and promises:
//
//  1. A client is listed as devices_rule.go specifies. Within the limits, no other client affects whether it is.
//  2. Failed logins neither evict a client that has logged in, nor appear in a tenant's list under a new ID, unless they
//     name a user of that tenant.
//  3. A restart preserves the entries of the last save. Messages, reconnects and failed logins cause no write.

const (
	// maximumEvicted is how many IDs are remembered without an entry, so that their second login makes them known.
	maximumEvicted   = 200_000
	maximumForgotten = 20_000
)

// device is the entry of a client. Exactly one of client and left is set. Every connection has one, so it holds nothing
// that those have.
type device struct {
	client      *mqtt.Client
	left        *departure
	trouble     *trouble // nil for most clients
	lastMessage int64    // of earlier connections, in Unix seconds; 0 if there was none
	lostAt      int64    // when it last lost a steady connection, likewise; not stored
	dirtyAt     int32    // position in deviceLog.dirty, from 1; 0 if it is not there
	known       bool     // it has logged in twice, or has its username as its ID
	stored      storedState
	isSilent    bool // its record has lastMessage although it is connected
}

func (d *device) id() string {
	if d.client != nil {
		return d.client.ID()
	}
	return d.left.id
}

func (d *device) username() string {
	if d.client != nil {
		return d.client.Username()
	}
	return d.left.username
}

// isOnlyRefused reports whether there is an entry, and it comes from failed logins alone.
func (d *device) isOnlyRefused() bool { return d != nil && d.left != nil && d.left.onlyRefused }

// departure describes how a client's last connection has ended.
type departure struct {
	At       time.Time `json:"at"`
	Reason   string    `json:"reason,omitzero"` // "" after a DISCONNECT
	Remote   string    `json:"remote,omitzero"`
	Protocol string    `json:"protocol,omitzero"`
	// Unexpected is set if a connection of lastingTime or more has failed, or any connection within problemTime after such a loss.
	Unexpected bool `json:"unexpected,omitzero"`
	Brief      bool `json:"brief,omitzero"`   // it was shorter than lastingTime
	Session    bool `json:"session,omitzero"` // it has left a session, which has not expired

	onlyRefused  bool // the connection was refused, and the client had no entry
	byRestart    bool // the client was still connected when the previous run ended
	id, username string
	byAge        *list.Element // in the list of its tier
}

func departureOf(c *Connection) *departure {
	return &departure{At: c.At, Reason: textfile.Excerpt(c.Reason, 200), Remote: c.Remote, Protocol: c.Protocol, id: c.ClientID, username: c.Username}
}

// tenantLogin identifies the client of a tenant before it is authenticated, when it has no tenant yet.
type tenantLogin struct{ localID, username string }

// deviceLog is a dataset.
type deviceLog struct {
	limit int // maximumDevices, except in tests
	seed  maphash.Seed
	// tenantOfUser is nil without tenants; see Options.
	tenantOfUser func(username string) string

	mu        sync.Mutex
	devices   map[string]*device
	inTenants map[tenantLogin]*device
	offline   [unlisted]list.List // by tier, in the order in which they have entered it
	// evicted and forgotten have the hashes of the IDs that the rule and an operator have removed.
	evicted, forgotten boundedmap.Map[uint64, struct{}]
	dirty              []*device                              // whose record may be outdated
	deleted            map[string]struct{}                    // IDs that have a record, but no entry
	origins            boundedmap.Map[uint64, originFailures] // by originKey
	removedUsers       removedUsers
	loadedAt           time.Time
	silenceCheckedAt   time.Time
}

func newDeviceLog() *deviceLog {
	return &deviceLog{
		limit: maximumDevices, seed: maphash.MakeSeed(), devices: map[string]*device{}, inTenants: map[tenantLogin]*device{},
		evicted: boundedmap.New[uint64, struct{}](maximumEvicted), forgotten: boundedmap.New[uint64, struct{}](maximumForgotten),
		origins: boundedmap.New[uint64, originFailures](maximumOrigins),
		deleted: map[string]struct{}{}, removedUsers: removedUsers{since: map[string]time.Time{}, stored: map[string]time.Time{}},
	}
}

// TestClientPrefix begins the IDs of the dashboard's test clients.
const TestClientPrefix = "linnet-dashboard-"

// isDevice excludes the broker's own clients, and names that are too long to be stored whole.
func isDevice(cl *mqtt.Client) bool {
	id, username := cl.ID(), cl.Username()
	isOwn := cl.Conn() == nil || strings.HasPrefix(id, mqtt.CollectorPrefix) || strings.HasPrefix(cl.LocalID(), TestClientPrefix)
	return !isOwn && format.Truncate(id) == id && format.Truncate(username) == username
}

func (l *deviceLog) connected(cl *mqtt.Client) {
	if !isDevice(cl) {
		return
	}
	id, username := cl.ID(), cl.Username()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removedUsers.set(username, false)
	l.dropRefusedLocked(id)
	l.dropRefusedLocked(cl.LocalID()) // it had no tenant when it was refused
	d := l.devices[id]
	if d == nil {
		d = &device{known: cl.LocalID() == username || l.evicted.Find(maphash.String(l.seed, id)) != nil}
		l.devices[id] = d
		l.resetOriginRefusalsLocked(cl)
		if _, hasRecord := l.deleted[id]; hasRecord {
			d.stored = storedOutdated
			delete(l.deleted, id)
		}
	} else {
		if d.stored == storedConnected && (!d.known || d.username() != username) {
			d.stored = storedOutdated
		}
		l.unlistLocked(d)
		l.unindexLocked(d)
		d.recordLastMessage()
		d.trouble.loggedIn()
		d.known = true
	}
	d.client, d.left = cl, nil
	l.indexLocked(d)
	if d.stored != storedConnected {
		l.markDirtyLocked(d)
	}
}

// dropRefusedLocked removes the entry with an ID if it comes from failed logins alone.
func (l *deviceLog) dropRefusedLocked(id string) {
	if l.offline[failedLogin].Len() > 0 && l.devices[id].isOnlyRefused() {
		l.removeLocked(l.devices[id])
	}
}

func deviceIn(e *list.Element) *device {
	d, _ := e.Value.(*device) // the lists hold only devices
	return d
}

func (l *deviceLog) disconnected(cl *mqtt.Client, c *Connection, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.devices[cl.ID()]
	if d == nil || d.isOnlyRefused() {
		return
	}
	failed, lasted := d.hasFailed(cl, err, c.At), c.At.Sub(cl.ConnectedAt()) >= lastingTime
	d.countDisconnect(failed && !lasted, textfile.Excerpt(c.Reason, 200), c.At)
	if !d.known {
		l.countOriginDisconnectLocked(cl, d, failed && !lasted)
	}
	if isSteadyLoss(cl, err, c.At) {
		d.lostAt = c.At.Unix() //arch:ok a time.Time would enlarge every entry
	}
	if d.client != cl { // its successor is already connected
		return
	}
	d.recordLastMessage()
	d.client, d.left = nil, departureOf(c)
	d.left.Unexpected, d.left.Brief, d.left.Session = failed && (lasted || d.isRecovering(cl)), !lasted, !c.Ended
	l.markDirtyLocked(d)
	l.listLocked(d, (*list.List).PushBack)
	l.trimLocked(c.At)
}

func (l *deviceLog) sessionExpired(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.devices[id]
	if d == nil || d.known || d.left == nil || !d.left.Session {
		return
	}
	l.unlistLocked(d)
	d.left.Session = false
	l.markDirtyLocked(d)
	l.listLocked(d, (*list.List).PushBack)
	l.trimLocked(time.Now())
}

func (d *device) recordLastMessage() {
	if at := d.lastMessageAt(); !at.IsZero() {
		d.lastMessage = at.Unix() //arch:ok a stored date
	}
}

func (d *device) lastMessageAt() time.Time {
	if d.client != nil {
		if at := d.client.LastMessageAt(); !at.IsZero() {
			return at
		}
	}
	if d.lastMessage == 0 {
		return time.Time{}
	}
	return time.Unix(d.lastMessage, 0)
}

// refused counts a failed login. Anyone can use a device's ID, so the username must be the same too.
func (l *deviceLog) refused(cl *mqtt.Client, c *Connection, err error) {
	id := cl.ID()
	if l.tenantOfUser != nil && cl.Tenant() == "" {
		if tenant := l.tenantOfUser(cl.Username()); tenant != "" {
			id = "@" + tenant + "/" + id
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.devices[cl.ID()]
	if d == nil || d.isOnlyRefused() || d.username() != cl.Username() {
		d = l.inTenants[tenantLogin{cl.LocalID(), cl.Username()}]
	}
	switch {
	case d == nil:
		l.addRefusedLocked(id, cl, c, err)
	case d.left != nil:
		d.countRefusal(err, c.At)
	}
}

// addRefusedLocked lists a client for its failed login, unless its ID belongs to one that has logged in.
func (l *deviceLog) addRefusedLocked(id string, cl *mqtt.Client, c *Connection, err error) {
	previous := l.devices[id]
	tenant, _ := mqtt.SplitClientID(cl.ID())
	isForeignID := tenant != cl.Tenant() || (previous != nil && !previous.isOnlyRefused())
	if isForeignID || cl.ID() == "" || !isDevice(cl) || l.removedUsers.has(cl.Username()) {
		return
	}
	d := &device{left: departureOf(c)}
	d.left.id, d.left.onlyRefused, d.left.Reason = id, true, causeOf(err)
	if previous != nil {
		d.trouble = previous.trouble
		l.removeLocked(previous)
	}
	d.countRefusal(err, c.At)
	if previous == nil {
		l.countForOriginLocked(cl, d.trouble)
	}
	l.devices[d.id()] = d
	l.listLocked(d, (*list.List).PushBack)
	l.trimLocked(c.At)
}

// certificateRefused counts a failed handshake of the offline device whose ID and username are the name in the certificate.
func (l *deviceLog) certificateRefused(name string, err error, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d := cmp.Or(l.inTenants[tenantLogin{name, name}], l.devices[name]); d != nil && d.username() == name && d.left != nil {
		d.countRefusal(err, at)
	}
}

func (l *deviceLog) indexLocked(d *device) {
	if tenant, local := mqtt.SplitClientID(d.id()); tenant != "" {
		l.inTenants[tenantLogin{local, d.username()}] = d
	}
}

func (l *deviceLog) unindexLocked(d *device) {
	if tenant, local := mqtt.SplitClientID(d.id()); tenant != "" && l.inTenants[tenantLogin{local, d.username()}] == d {
		delete(l.inTenants, tenantLogin{local, d.username()})
	}
}

// listLocked adds an offline device to its tier, at the end that push selects, or evicts it if it has none.
func (l *deviceLog) listLocked(d *device, push func(*list.List, any) *list.Element) {
	if t := d.tier(); t == unlisted {
		l.evictLocked(d)
	} else {
		d.left.byAge = push(&l.offline[t], d)
	}
}

// unlistLocked undoes listLocked. Call it before a change that affects the tier.
func (l *deviceLog) unlistLocked(d *device) {
	if d.left != nil && d.left.byAge != nil {
		l.offline[d.tier()].Remove(d.left.byAge)
		d.left.byAge = nil
	}
}

// trimLocked removes the offline devices that are too old or too many.
func (l *deviceLog) trimLocked(now time.Time) {
	room := l.limit
	for t := len(l.offline) - 1; t >= 0; t-- {
		entries, limit := &l.offline[t], min(room, tierLimits[t].entries)
		for entries.Len() > 0 && (entries.Len() > limit || deviceIn(entries.Front()).isExpired(now)) {
			l.evictLocked(deviceIn(entries.Front()))
		}
		room -= entries.Len()
	}
}

// evictLocked removes an entry, but remembers whether its ID has logged in.
func (l *deviceLog) evictLocked(d *device) {
	if !d.isOnlyRefused() {
		l.evicted.Get(maphash.String(l.seed, d.id()))
	}
	l.removeLocked(d)
}

func (l *deviceLog) removeLocked(d *device) {
	l.unlistLocked(d)
	l.unindexLocked(d)
	l.markCleanLocked(d)
	delete(l.devices, d.id())
	if d.stored != notStored {
		l.deleted[d.id()] = struct{}{}
	}
}

// forget removes a client's entry, and reports whether there was one.
func (l *deviceLog) forget(clientID string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgotten.Get(maphash.String(l.seed, clientID))
	d := l.devices[clientID]
	if d != nil {
		l.removeLocked(d)
	}
	return d != nil
}

// scanBatch is how many devices a scan visits before it lets connecting clients have the lock.
const scanBatch = 1000

// scan calls visit for the devices with the lock held, and afterBatch without it.
func (l *deviceLog) scan(visit func(*device), afterBatch func()) {
	l.mu.Lock()
	n, now := 0, time.Now()
	for _, d := range l.devices {
		if d.isExpired(now) {
			l.evictLocked(d)
		} else {
			visit(d)
		}
		if n++; n%scanBatch == 0 {
			l.mu.Unlock()
			afterBatch()
			l.mu.Lock()
		}
	}
	l.mu.Unlock()
	afterBatch()
}
