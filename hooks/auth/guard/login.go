package guard

import (
	"errors"
	"hash/maphash"
	"net/netip"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// login is what failures are counted for: a user at an address. Clients without an address,
// such as those on Unix sockets, share one invalid address.
type login struct {
	user    string
	address netip.Prefix

	tenant    string // see Tenants.Claimed
	chargedTo string // the tenant for the hasher
	client    uint64 // a hash of everything that identifies the client, including its ClientID
	password  uint64 // a hash, to tell a repeated password from a new guess
}

// loginOf returns the login that a CONNECT belongs to. A password without a
// username counts against the ClientID, set apart by a zero byte, which user
// names cannot contain.
func (g *Guard) loginOf(cl *mqtt.Client, pk *packets.Connect) login {
	user := "\x00" + cl.ID()
	if pk.UsernameFlag && pk.Username != "" {
		user = g.o.Account(cl, pk.Username)
	}
	l, seed := login{user: user, address: ratelimit.SourcePrefix(cl.RemoteIP())}, g.limiter.seed
	if g.tenants != nil {
		l.tenant = g.tenants.Claimed(cl, pk.Username)
	}
	type client struct {
		tenant, listener, username, clientID string // not the account, which may change with the password
		address                              netip.Prefix
	}
	l.client = maphash.Comparable(seed, client{l.tenant, cl.Listener(), pk.Username, cl.ID(), l.address})
	l.password = maphash.Bytes(seed, pk.Password)
	return l
}

// Login guards ask, which authenticates a client that sends a username or a password, using a chain that may
// or may not include Verify. After too many failures the client is rejected without calling ask. A rejection
// by ask counts as a failure and is delayed. If there is a Source, every rejection costs one verification by
// it, whichever source rejected the client, so that timing does not reveal which source knows the user. If
// ask accepts the client, proven reports whether it was by password. Login blocks the client's goroutine.
func (g *Guard) Login(cl *mqtt.Client, pk *packets.Connect, ask func() (d mqtt.Decision, proven bool, err error)) (mqtt.Decision, error) {
	if !pk.PasswordFlag && (!pk.UsernameFlag || pk.Username == "") {
		d, _, err := ask()
		return d, err
	}
	start := time.Now()
	d, err := g.attempt(cl, g.loginOf(cl, pk), pk.Password, ask)
	switch {
	case errors.Is(err, errLimited):
		g.limited.Add(1)
	case errors.Is(err, errBusy):
		g.busy.Add(1)
	case d == mqtt.Deny && isRejection(err):
		g.wrong.Add(1)
		g.delay(start)
	}
	return d, err
}

// attempt calls ask, unless there were too many failures, and counts the
// result. A result that arrives after the limit was reached is discarded, right
// or wrong, so that a thousand parallel attempts learn no more than sequential
// ones.
func (g *Guard) attempt(cl *mqtt.Client, l login, password []byte, ask func() (d mqtt.Decision, proven bool, err error)) (mqtt.Decision, error) {
	if g.limiter.exhausted(l, time.Now()) {
		return mqtt.Deny, errLimited
	}
	d, proven, err := ask()
	switch {
	case d == mqtt.Pass && err == nil:
		return mqtt.Pass, nil
	case d == mqtt.Allow && err == nil:
		if !g.limiter.succeeded(l, proven, time.Now()) {
			return mqtt.Deny, errLimited
		}
		return mqtt.Allow, nil
	case !isRejection(err):
		return mqtt.Deny, err
	}
	if cost := g.dummyVerify(cl, l, password, err); !isRejection(cost) {
		return mqtt.Deny, cost
	}
	if !cl.Resumed() && !g.limiter.failed(l, time.Now()) { // a resumed client repeats credentials that were valid
		return mqtt.Deny, errLimited
	}
	return mqtt.Deny, err
}

// dummyVerify runs a verification for a rejection that did not involve the Source, to equalize timing. A
// match or mismatch is ignored, but if the verification times out, that becomes the login's result.
func (g *Guard) dummyVerify(cl *mqtt.Client, l login, password []byte, refused error) error {
	if g.o.Source == nil || errors.Is(refused, errWrong) {
		return nil
	}
	return g.verify(cl, l, password)
}

// isRejection reports whether a result concerns the client's identity rather than a
// server problem; nil is a refusal without a reason.
func isRejection(err error) bool {
	return err == nil || errors.Is(err, packets.ErrBadUsernameOrPassword) || errors.Is(err, packets.ErrNotAuthorized)
}

// delay waits until Delay has passed since start, unless too many clients are already waiting.
func (g *Guard) delay(start time.Time) {
	left := g.o.Delay - time.Since(start)
	if left <= 0 {
		return
	}
	defer g.delayed.Add(-1)
	if g.delayed.Add(1) > int64(g.o.MaximumDelayed) {
		return
	}
	timer := time.NewTimer(left)
	defer timer.Stop()
	<-timer.C
}
