package acme

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"time"

	protocol "github.com/mholt/acmez/v3/acme"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/retry"
)

// Parts of a certificate's lifetime, for certificate.last.
const (
	renewalPart = 3 // it is renewed in the last third
	urgentPart  = 6 // in the last sixth, it is replaced even if that changes the root
)

// renewalInfoInterval is the default time between requests for renewal information (RFC 9773, 4.3).
const renewalInfoInterval = 6 * time.Hour

// rejectedDelays are the delays after orders that failed at the CA; the last one repeats. Let's Encrypt allows
// five failed validations per name and hour (https://letsencrypt.org/docs/rate-limits/).
var rejectedDelays = []time.Duration{5 * time.Second, time.Minute, 10 * time.Minute, 30 * time.Minute, time.Hour, 2 * time.Hour, 4 * time.Hour}

// renewer is the role of the node that orders. While it runs, nothing else changes the state. It places one
// order at a time, because orders for the same domain would share their challenges.
type renewer struct {
	m         *Manager
	replicate func() error
}

func (w *renewer) run(ctx context.Context) {
	for {
		if w.m.status.saveError() != nil {
			w.save(w.m.view())
		}
		reloaded := w.m.reloaded.Swap(false)
		for _, r := range w.m.view().requests {
			w.check(ctx, r, time.Now().Round(0), reloaded)
		}
		if !retry.Wait(ctx.Done(), tickInterval) {
			return
		}
	}
}

// check does whatever is due for a request.
func (w *renewer) check(ctx context.Context, r *Request, now time.Time, reloaded bool) {
	v, p := w.m.view(), w.m.status.progressOf(r)
	defer func() { w.m.status.setProgress(r, p) }()
	e := v.state.Certificates[r.id]
	if e != nil && e.Next != nil {
		if !now.Before(e.RootChange.At) || e.RootChange.acceptedBy(r) {
			w.store(r, &entry{Current: e.Next, RootChange: e.RootChange})
			v.log.Warn("serving the acme certificate with the new root", "domains", r.names(), "root", e.RootChange.To)
		}
		return
	}
	if e != nil {
		p.refreshRenewalInfo(ctx, r, e.Current, now)
		if now.Before(p.renewalTime(e.Current)) {
			p.clearFailures() // another leader may have renewed it
			return
		}
	}
	if reloaded {
		p.retryAt = p.blockedUntil
	}
	unbound := r.Challenge() == config.HTTP01 && w.m.status.bindError(r.HTTPAddress) != nil // it has its own alarm
	if now.Before(p.retryAt) || unbound || ctx.Err() != nil {
		return
	}
	v.log.Info("ordering acme certificate", "domains", r.names(), "challenge", r.Challenge(), "directory_url", r.DirectoryURL)
	switch err := w.order(ctx, r, &p, now); {
	case err == nil:
		p.issued++
		p.clearFailures()
	case ctx.Err() == nil:
		p.recordFailure(err, e, time.Now().Round(0))
		v.log.Error("cannot obtain acme certificate", "domains", r.names(), "err", err, "help", advice(r, err), "retry_at", p.retryAt.UTC())
	}
}

// order obtains a certificate, stores it, and puts it into effect.
func (w *renewer) order(ctx context.Context, r *Request, p *progress, now time.Time) error {
	key, err := w.accountKey(r)
	if err != nil {
		return err
	}
	c, err := newClient(r)
	if err != nil {
		return err
	}
	defer c.close()
	v := w.m.view()
	var replaces *certificate
	if e := v.state.Certificates[r.id]; e != nil && p.info.HasWindow() && p.rejected == 0 { // the CA may object to it
		replaces = e.Current
	}
	offered, err := c.obtain(ctx, key, w.m.solver(r), replaces)
	if err != nil {
		p.blockedUntil = c.transport.blockedUntil
		return err
	}
	if end := offered[0].expires(); end.Before(now) {
		p.blockedUntil = now.Add(maxRetryAfter) // each attempt would use up a certificate
		return fmt.Errorf("the new certificate expired on %s according to this host; correct the system clock", formatTime(end))
	}
	e := v.entryAfter(r, offered, now)
	w.store(r, e)
	v.log.Info("acme certificate obtained", "domains", r.names(), "not_after", offered[0].expires(), "root", e.Current.rootName())
	return nil
}

// accountKey returns the key for a request's CA. A new key is stored before it is used, so that restarts do not
// run into the CA's limit on new accounts.
func (w *renewer) accountKey(r *Request) (string, error) {
	if key := w.m.view().state.Accounts[r.DirectoryURL]; key != "" {
		return key, nil
	}
	_, key, err := newKey(config.ECDSA)
	if err != nil {
		return "", err
	}
	w.update(func(s *state) { s.Accounts[r.DirectoryURL] = key })
	return key, nil
}

// store replaces a request's entry, and deletes released certificates that have expired.
func (w *renewer) store(r *Request, e *entry) {
	w.update(func(s *state) {
		s.Certificates[r.id] = e
		maps.DeleteFunc(s.Certificates, func(id string, e *entry) bool {
			return !includes(w.m.view().requests, id) && e.Current.expires().Before(time.Now())
		})
	})
}

// update changes the state. The change takes effect even if it cannot be saved; run then keeps trying.
func (w *renewer) update(change func(*state)) {
	v := *w.m.view()
	v.state = v.state.clone()
	change(&v.state)
	w.save(&v)
	w.m.publish(&v, nil)
}

func (w *renewer) save(v *view) {
	err := v.state.write(statePath(v.dir))
	if err == nil {
		err = w.replicate()
	}
	if err != nil && w.m.status.saveError() == nil {
		v.log.Error("cannot save acme account and certificates; retrying", "err", err)
	}
	w.m.status.setSaveError(err)
}

// progress is what is known about a request besides the stored state.
type progress struct {
	issued, failed int // orders since the process started

	err                   error // of the last order
	rejected, unreachable int   // failures since the last success
	retryAt               time.Time
	blockedUntil          time.Time // not even a reload retries earlier

	info    protocol.RenewalInfo // the CA's suggestion, if it has made one
	infoFor *certificate
	infoDue time.Time
}

func (p *progress) clearFailures() {
	p.err, p.rejected, p.unreachable, p.retryAt, p.blockedUntil = nil, 0, 0, time.Time{}, time.Time{}
}

// recordFailure schedules the next attempt. e is nil before the first certificate.
func (p *progress) recordFailure(err error, e *entry, now time.Time) {
	var delay time.Duration
	if isUnreachable(err) { // this counts against no rate limit
		delay = time.Second << min(p.unreachable, 8)
		p.unreachable++
	} else {
		delay = rejectedDelays[min(p.rejected, len(rejectedDelays)-1)]
		p.rejected++
	}
	if e != nil { // a short-lived certificate gets several attempts too
		delay = min(delay, e.Current.lifetime()/20)
	}
	p.failed++
	p.err, p.retryAt = err, now.Add(max(delay, p.blockedUntil.Sub(now)))
}

func isUnreachable(err error) bool { return errors.As(err, new(*url.Error)) }

// renewalTime returns when a certificate is renewed. The CA can advance that, but not postpone it.
func (p *progress) renewalTime(c *certificate) time.Time {
	if p.infoFor == c && p.info.HasWindow() {
		return earlier(p.info.SelectedTime, c.last(renewalPart))
	}
	return c.last(renewalPart)
}

// refreshRenewalInfo asks the CA when to renew (RFC 9773), which is how it announces a revocation. The first
// request is delayed, so that a CA that always answers "now" causes no loop.
func (p *progress) refreshRenewalInfo(ctx context.Context, r *Request, c *certificate, now time.Time) {
	if p.infoFor != c {
		p.info, p.infoFor, p.infoDue = protocol.RenewalInfo{}, c, c.Obtained.Add(renewalInfoInterval)
	}
	if now.Before(p.infoDue) {
		return
	}
	p.infoDue = now.Add(renewalInfoInterval)
	info, err := renewalInfo(ctx, r, c)
	if err != nil { // the extension is optional, and the regular renewal does not depend on it
		return
	}
	if info.RetryAfter != nil {
		p.infoDue = now.Add(min(max(time.Until(*info.RetryAfter), time.Minute), maxRetryAfter))
	}
	if !info.SameWindow(p.info) { // otherwise keep the random time that was selected in it
		p.info = info
	}
}
