package alarms

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const usualKey = "usual-connections"

// Fleet is a hook that reports clients that used to work and no longer do. It ignores all others, such as scanners.
type Fleet struct {
	// ListenerTenant, if set, returns the tenant that a listener belongs to, or "". Set it before the hook is added.
	ListenerTenant func(listener string) string

	server *mqtt.Server
	book   *mqtt.Notebook
	known  knownSet

	logins, handshakes, subscriptions, violations streaks
	connections                                   connectionTrend

	// Only the goroutine of Start uses these.
	storedUsual int64
	revoked     revocationScan
}

// NewFleet returns the hook, with what it has stored during earlier runs.
func NewFleet(s *mqtt.Server, book *mqtt.Notebook, log *slog.Logger) *Fleet {
	f := &Fleet{server: s, book: book}
	usual, err := book.Get(usualKey)
	if err = errors.Join(err, f.known.load(book)); err != nil {
		log.Warn("cannot load the clients that alarms know", "err", err)
	}
	f.storedUsual, _ = strconv.ParseInt(string(usual), 10, 64) // 0 at the first start

	previous, _, _ := loadState(book) // the List logs the error
	f.connections.resume(f.storedUsual, previous.hasActive(fallAlarm))
	return f
}

// Start does the work that may wait for the store or a backend, until stop is called.
func (f *Fleet) Start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var worker sync.WaitGroup
	worker.Go(func() {
		for retry.Tick(ctx.Done(), minDuration) {
			f.save(ctx, saveTimeout)
			f.findRevoked(ctx)
		}
		f.save(context.Background(), time.Second/2)
	})
	return func() { cancel(); worker.Wait() }
}

// save ignores errors, because a store that refuses writes has its own alarm.
func (f *Fleet) save(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	f.known.save(func(notes []mqtt.Note) error {
		usual := f.connections.usual.Load()
		if len(notes) == 0 && usual == f.storedUsual {
			return nil
		}
		err := f.book.Write(ctx, append(notes, mqtt.Note{Key: usualKey, Value: strconv.AppendInt(nil, usual, 10)})...)
		if err == nil {
			f.storedUsual = usual
		}
		return err
	})
}

// ID names the hook.
func (*Fleet) ID() string { return "fleet-alarms" }

// loginKeys identify a client by its ID, and by its address in case its ID is random. A failed login has no tenant,
// so only that of its listener can tell equal names apart.
func (f *Fleet) loginKeys(c *mqtt.Client) [2]key {
	user := c.Username()
	if f.ListenerTenant != nil {
		if tenant := f.ListenerTenant(c.Listener()); tenant != "" {
			user = tenant + "\x00" + user
		}
	}
	return [2]key{keyOf('c', user, c.LocalID()), addressKey('u', user, c.RemoteIP())}
}

func addressKey(kind byte, name string, ip netip.Addr) key {
	address := ip.As16()
	return keyOf(kind, name, string(address[:]))
}

func handshakeKey(listener string, ip netip.Addr) key { return addressKey('h', listener, ip) }

// isDevice excludes the broker's own clients.
func isDevice(c *mqtt.Client) bool {
	return !c.Inline() && c.Conn() != nil && !strings.HasPrefix(c.ID(), mqtt.CollectorPrefix)
}

// OnSessionEstablished records a success.
func (f *Fleet) OnSessionEstablished(c *mqtt.Client, _ *packets.Connect) {
	if !isDevice(c) {
		return
	}
	login, handshake := f.loginKeys(c), handshakeKey(c.Listener(), c.RemoteIP())
	for _, k := range [...]key{login[0], login[1], handshake} {
		f.known.add(k)
	}
	f.logins.succeed(login[:]...)
	f.handshakes.succeed(handshake)
}

// OnConnectRefused records the failure of a known client, unless it is banned or its tenant is suspended.
func (f *Fleet) OnConnectRefused(c *mqtt.Client, err error) {
	keys := f.loginKeys(c)
	if errors.Is(err, packets.ErrBanned) || f.isSuspended(c) {
		f.logins.succeed(keys[:]...)
		return
	}
	if i := slices.IndexFunc(keys[:], f.known.has); i >= 0 && c.ID()+c.Username() != "" {
		f.logins.fail(keys[i], "", "")
	}
}

func (f *Fleet) isSuspended(c *mqtt.Client) bool {
	if c.Tenant() == "" {
		return false
	}
	t := f.server.Tenants().Get(c.Tenant())
	return t != nil && t.Info().Suspended
}

// HandshakeFailed records the failure of a known address.
func (f *Fleet) HandshakeFailed(listener string, remote net.Addr, _ error) {
	if from, err := netip.ParseAddrPort(remote.String()); err == nil {
		if k := handshakeKey(listener, from.Addr()); f.known.has(k) {
			f.handshakes.fail(k, listener, "")
		}
	}
}

// violationCodes are the reasons for a disconnect that reconnecting does not fix.
var violationCodes = []packets.Code{
	packets.ErrMalformedPacket, packets.ErrProtocolError, packets.ErrPacketTooLarge, packets.ErrTopicNameInvalid, packets.ErrTopicFilterInvalid,
	packets.ErrTopicAliasInvalid, packets.ErrReceiveMaximumExceeded, packets.ErrQoSNotSupported, packets.ErrRetainNotSupported,
}

// OnDisconnect records why a client has left.
func (f *Fleet) OnDisconnect(c *mqtt.Client, err error, _ bool) {
	select {
	case <-f.server.Stopping(): // nothing more is stored or reported, and the clients are waiting for the next broker
		return
	default:
	}
	if err == nil || !isDevice(c) {
		return
	}
	code, _ := errors.AsType[packets.Code](err)
	login := f.loginKeys(c)
	if code == packets.ErrAdministrativeAction && !isListenerRemoved(err) { // an operator has shut it out on purpose
		f.known.remove(login[0])
		f.known.remove(login[1])
		return
	}
	if slices.Contains(violationCodes, code) {
		f.violations.fail(login[0], c.ID(), code.Error())
	}
	if time.Since(c.ConnectedAt()) >= time.Minute {
		f.connections.lost.Add(1)
		for _, k := range [...]key{login[0], login[1], handshakeKey(c.Listener(), c.RemoteIP())} {
			f.known.add(k) // other clients may have replaced it meanwhile
		}
	}
}

// isListenerRemoved reports whether a client has lost its listener, as when a reload changes the port. Such a client is
// expected to return. Its Reason Code is the same as for a kick.
func isListenerRemoved(err error) bool {
	return errors.Is(err, mqtt.ErrListenerRemoved)
}

// Sources returns the sources of the hook's alarms.
func (f *Fleet) Sources() []Source {
	return []Source{f.connectionAlarms, cached(scanInterval, f.subscriptionAlarms), cached(0, f.violationAlarms)}
}

// connectedDevices leaves out the connections of bridges and rules, unless the fleet is too large for them to matter.
func (f *Fleet) connectedDevices() (n int64) {
	const maxScan = 20_000
	if f.server.SessionCount() > maxScan {
		return f.server.Stats().ClientsConnected
	}
	for c := range f.server.Clients() {
		if !strings.HasPrefix(c.ID(), mqtt.CollectorPrefix) {
			n++
		}
	}
	return n
}

func (f *Fleet) connectionAlarms() []apitypes.Alarm {
	connected := f.connectedDevices()
	all := f.connections.update(connected)
	report := func(t *streaks, name, text, help string) {
		if n := int64(len(t.find((*streak).isRepeating))); n >= manyFailures || isLargeShare(n, n+connected) {
			all = append(all, apitypes.Alarm{
				Name: name, Critical: n > 1 && n >= connected, Text: fmt.Sprintf("%s (at least %d affected, %d connected)", text, n, connected),
				Help: "run linnet connections --refused to see the reasons; " + help,
			})
		}
	}
	report(&f.logins, "logins_refused", "clients that used to log in are being refused", "if a client is retired, ban it with linnet bans add")
	report(&f.handshakes, "handshakes_failing", "handshakes fail for addresses that used to connect", "check the certificates of the listener and the clients")
	return all
}

func (f *Fleet) violationAlarms() (all []apitypes.Alarm) {
	for _, s := range f.violations.find((*streak).isRepeating) {
		all = append(all, apitypes.Alarm{
			Name: "client_errors", Subject: s.subject, Client: true, Text: fmt.Sprintf("the broker has disconnected a client %d times: %s", s.count, s.detail),
			Help: "run linnet connections to see the details; fix the client, or raise the limit",
		})
	}
	return all
}

var (
	_ mqtt.OnSessionEstablished = (*Fleet)(nil)
	_ mqtt.OnConnectRefused     = (*Fleet)(nil)
	_ mqtt.OnDisconnect         = (*Fleet)(nil)
)
