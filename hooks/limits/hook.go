package limits

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Hook enforces the limits of its Options. Create it with New, and add it
// before the access control hooks.
type Hook struct {
	bans     *Bans
	log      *slog.Logger
	server   *mqtt.Server
	rateHook sync.Once // adds the hook that enforces the rates

	mu       sync.Mutex
	settings atomic.Pointer[settings] // may be read without mu
	counts   map[quotaKey]int         // established connections
}

var hashSeed = maphash.MakeSeed()

// quotaKey identifies what connections are counted for. Exactly one of user, listener and address is set.
type quotaKey struct {
	tenant   string // of the user
	user     string
	listener string
	address  netip.Prefix
}

// connection is the hook's state for a client. It belongs to the client's
// goroutine until the connection is established; then Hook.mu guards addr.
type connection struct {
	addr        netip.Addr
	user        string
	takeover    [3]bool // the quotas in which it replaces a connection that is already counted
	counted     [3]bool // the quotas that include it
	established bool
	flappingKey uint64                  // the key that flapping counted it under
	account     atomic.Pointer[account] // nil without rate limits
}

// Detach keeps nothing. A delayed message was charged when it was accepted, so it gets a new account when it is due.
func (*connection) Detach() any { return nil }

// addressQuota is the index of the address in quotaKeys.
const addressQuota = 2

// quotaKeys returns the quotas that cl's connection counts against.
func (c *connection) quotaKeys(cl *mqtt.Client) [3]quotaKey {
	return [3]quotaKey{{tenant: cl.Tenant(), user: c.user}, {listener: cl.Listener()}, {address: ratelimit.SourcePrefix(c.addr)}}
}

// ID returns the hook's ID.
func (*Hook) ID() string { return "limits" }

// New creates a hook for mqtt.Options.Hooks or AddHook. It fails for invalid options.
func New(o Options) (*Hook, error) {
	s, err := newSettings(&o, new(settings))
	if err != nil {
		return nil, err
	}
	h := &Hook{bans: s.Bans, log: s.Logger, counts: make(map[quotaKey]int)}
	h.settings.Store(s)
	return h, nil
}

var (
	_ mqtt.Attacher    = (*Hook)(nil)
	_ mqtt.Initializer = (*Hook)(nil)
)

// Init makes AddHook refuse a Hook not created by New, and any configuration argument.
func (h *Hook) Init(config any) error {
	if h.counts == nil || config != nil {
		return errors.New("create the hook with limits.New and pass the options there")
	}
	return nil
}

// Attach receives the server, and adds hooks for those limits that are set and
// cost something for each message or batch.
func (h *Hook) Attach(s *mqtt.Server) {
	h.server = s
	h.bans.onChange(s.RecheckAccess)
	h.bans.attachTenants(s)
	if o := &h.settings.Load().Options; o.limitsTopics() {
		h.addPart(&topicLimit{o})
	}
	h.enforceRates()
}

// enforceRates adds the hook for message and byte rates, if any is limited.
func (h *Hook) enforceRates() {
	if s := h.settings.Load(); h.server != nil && s.anyRate() {
		h.rateHook.Do(func() { h.addPart(h.newRateHook(s.TooFast)) })
	}
}

func (h *Hook) addPart(part any) {
	if err := h.server.AddHook(part, nil); err != nil && !errors.Is(err, mqtt.ErrServerClosed) {
		h.log.Error("cannot enforce limit", "err", err)
	}
}

// Bans returns the list of bans.
func (h *Hook) Bans() *Bans { return h.bans }

// OnConnect refuses banned clients, those that connect too often, and those
// over a connection limit.
func (h *Hook) OnConnect(cl *mqtt.Client, pk *packets.Connect) error {
	c := h.connection(cl)
	c.user = pk.Username // an earlier hook may have set the username
	clientID, tenants := cl.ID(), h.server.Tenants() != nil
	if tenants { // the full ClientID is not known until OnSessionEstablish
		clientID = ""
	}
	if err := h.checkBans(clientID, c); err != nil {
		return err
	}
	if from := ratelimit.SourcePrefix(c.addr); from.IsValid() && !cl.Resumed() && !h.settings.Load().ratesAt(cl.Listener()).connects.Take(from, time.Now()) {
		return &packets.Error{Code: packets.ErrConnectionRateExceeded, Detail: "too many connection attempts from this address"}
	}
	if tenants {
		return nil
	}
	return h.checkConnections(cl, c)
}

func (h *Hook) checkBans(clientID string, c *connection) error {
	if ban, banned := h.bans.Find(clientID, c.user, c.addr); banned {
		return &packets.Error{Code: packets.ErrBanned, Detail: ban.describe()}
	}
	return nil
}

// checkConnections returns an error if the client would exceed a connection limit.
func (h *Hook) checkConnections(cl *mqtt.Client, c *connection) error {
	old, replaces := h.server.Client(cl.ID())
	h.mu.Lock()
	defer h.mu.Unlock()
	if replaces {
		if before, ok := old.Value(h).(*connection); ok {
			replaced := before.quotaKeys(old)
			for i, p := range c.quotaKeys(cl) {
				c.takeover[i] = p == replaced[i]
			}
		}
	}
	for i, p := range c.quotaKeys(cl) {
		if limit := h.limit(p); limit > 0 && !c.takeover[i] && h.counts[p] >= limit {
			return &packets.Error{Code: packets.ErrQuotaExceeded, Detail: p.describe(limit)}
		}
	}
	return nil
}

// describe describes the ban for the operator.
func (b *Ban) describe() string {
	words := []string{"banned"}
	for _, w := range [][2]string{{"client ID", b.ClientID}, {"username", b.Username}, {"network", b.Network}, {"tenant", b.Tenant}} {
		if w[1] != "" {
			words = append(words, w[0]+" "+w[1])
		}
	}
	if !b.Until.IsZero() {
		words = append(words, "until "+b.Until.UTC().Format(time.RFC3339)) //arch:ok it is shown
	}
	return strings.Join(words, ", ")
}

// describe describes the limit. The client may see the text.
func (p quotaKey) describe(limit int) string {
	switch {
	case p.user != "":
		return fmt.Sprintf("connection limit of %d reached for this username", limit)
	case p.listener != "":
		return fmt.Sprintf("connection limit of %d reached on this listener", limit)
	}
	return fmt.Sprintf("connection limit of %d reached for this address", limit)
}

// limit returns the connection limit for a key, or 0 for unlimited.
func (h *Hook) limit(p quotaKey) int {
	switch s := h.settings.Load(); {
	case p.user != "":
		return s.ConnectionsPerUser
	case p.listener != "":
		if n, ok := s.ListenerConnections[p.listener]; ok {
			return n
		}
		return s.ConnectionsPerListener
	case p.address.IsValid():
		return s.ConnectionsPerAddress
	}
	return 0
}

// connection returns the hook's state for a client.
func (h *Hook) connection(cl *mqtt.Client) *connection {
	if c, ok := cl.Value(h).(*connection); ok {
		return c
	}
	c := &connection{addr: cl.RemoteIP(), user: cl.Username()}
	c.useRates(h.settings.Load().ratesOf(cl))
	cl.SetValue(h, c)
	return c
}

// OnSessionEstablish refuses and bans a client that connects too often. The
// client is authenticated by now, so nobody can get someone else banned. With
// tenants, it also makes the checks of OnConnect that need the full ClientID.
func (h *Hook) OnSessionEstablish(cl *mqtt.Client, _ *packets.Connect) {
	if h.server.Tenants() != nil {
		c := h.connection(cl)
		if err := cmp.Or(h.checkBans(cl.ID(), c), h.checkConnections(cl, c)); err != nil {
			cl.HoldBack(err)
			return
		}
	}
	s := h.settings.Load()
	f := &s.Flapping
	if f.Count == 0 || cl.Resumed() {
		return
	}
	ban := Ban{ClientID: cl.ID(), Username: cl.Username(), Automatic: true, Reason: "reconnected too often"}
	if addr := h.connection(cl).addr; addr.IsValid() {
		ban.Network = addr.String()
	}
	now := time.Now()
	criteria, err := ban.key()
	key := maphash.Comparable(hashSeed, criteria)
	if err != nil || s.flapping.Take(key, now) {
		h.connection(cl).flappingKey = key
		return
	}
	_ = h.server.DisconnectClient(cl, packets.ErrConnectionRateExceeded) // it is connected
	ban.Until = now.Add(f.Ban)
	if err := h.bans.Add(ban); err != nil {
		h.log.Warn("cannot ban flapping client", "client_id", cl.ID(), "err", err)
		return
	}
	h.log.Warn("flapping client temporarily banned", "client_id", cl.ID(), "remote", cl.RemoteAddr(), "until", ban.Until)
}

// OnSessionEstablished counts the connection. Connections that were checked at
// the same moment may together exceed a limit, which is detected here.
func (h *Hook) OnSessionEstablished(cl *mqtt.Client, _ *packets.Connect) {
	c := h.connection(cl)
	h.mu.Lock()
	c.established = true
	c.useRates(h.settings.Load().ratesOf(cl)) // they may have changed during the login
	over := h.count(cl, c)
	h.mu.Unlock()
	if over {
		_ = h.server.DisconnectClient(cl, packets.ErrQuotaExceeded) // it is connected
	}
}

// count adds a connection to the limited quotas that lack it, and reports whether it exceeds one. The caller holds h.mu.
func (h *Hook) count(cl *mqtt.Client, c *connection) (over bool) {
	for i, p := range c.quotaKeys(cl) {
		if limit := h.limit(p); limit > 0 && !c.counted[i] {
			c.counted[i] = true
			h.counts[p]++
			over = over || h.counts[p] > limit && !c.takeover[i]
		}
	}
	return over
}

// OnDisconnect releases the connection's quotas. A client that the server could not serve has to reconnect,
// which does not count as flapping.
func (h *Hook) OnDisconnect(cl *mqtt.Client, reason error, _ bool) {
	c := h.connection(cl)
	if errors.Is(reason, packets.ErrServerUnavailable) {
		h.settings.Load().flapping.Add(c.flappingKey, -1, time.Now())
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, p := range c.quotaKeys(cl) {
		if c.counted[i] {
			h.release(p)
		}
	}
	c.established, c.counted = false, [3]bool{}
}

// release decrements a connection count. The caller holds h.mu.
func (h *Hook) release(p quotaKey) {
	if h.counts[p]--; h.counts[p] <= 0 {
		delete(h.counts, p)
	}
}

// OnReadmit refuses clients that have been banned meanwhile, or have moved to an address that is banned or full.
func (h *Hook) OnReadmit(cl *mqtt.Client) error {
	if ban, banned := h.bans.Find(cl.ID(), cl.Username(), cl.RemoteIP()); banned {
		return fmt.Errorf("%w: %s", packets.ErrAdministrativeAction, ban.describe())
	}
	return h.updateAddress(cl)
}

// OnRevocationCheck revokes what a banned client has left behind, such as delayed messages. An automatic ban
// only slows down its reconnects.
func (h *Hook) OnRevocationCheck(cl *mqtt.Client) error {
	if ban, banned := h.bans.find(cl.ID(), cl.Username(), cl.Remote().Addr(), false); banned {
		return &packets.Error{Code: packets.ErrNotAuthorized, Detail: ban.describe()}
	}
	return nil
}

var (
	_ mqtt.RevocationChecker    = (*Hook)(nil)
	_ mqtt.Detacher             = (*connection)(nil)
	_ mqtt.OnConnect            = (*Hook)(nil)
	_ mqtt.OnSessionEstablish   = (*Hook)(nil)
	_ mqtt.OnSessionEstablished = (*Hook)(nil)
	_ mqtt.OnDisconnect         = (*Hook)(nil)
	_ mqtt.OnReadmit            = (*Hook)(nil)
)
