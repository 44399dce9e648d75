package adminauth

import (
	"log/slog"
	"net/http"
	"net/url"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/dashboard"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Live is an Auth that a reload replaces. A reload cannot turn OpenID Connect on or off.
type Live struct {
	current atomic.Pointer[Auth]
	stop    func()
}

// StartLive starts an Auth. The caller calls Stop.
func StartLive(a *Auth) *Live {
	l := &Live{stop: a.Start()}
	l.current.Store(a)
	return l
}

// Stop stops polling the identity provider.
func (l *Live) Stop() { l.stop() }

// Prepare reads the files that the next settings name. apply puts them into effect for an API. With
// sameProvider, it keeps the provider's keys and the logins that are in progress.
func (l *Live) Prepare(c *config.Admin, sameProvider bool, log *slog.Logger) (apply func(*rest.Handler) error, err error) {
	before := l.current.Load()
	next, err := newAuth(c, log, before.outcomes)
	return func(api *rest.Handler) error {
		if sameProvider {
			next.provider = before.provider
		} else {
			l.stop()
			l.stop = next.Start()
		}
		l.current.Store(next)
		return api.SetAccounts(next.accounts)
	}, err
}

// Manage adds the logins to the API's options.
func (l *Live) Manage(o *rest.Options) {
	if l.current.Load().Manage(o); o.SingleSignOn != nil {
		o.SingleSignOn = l
	}
}

// Identify implements rest.SingleSignOn.
func (l *Live) Identify(r *http.Request) (*rest.ExternalUser, error) {
	return l.current.Load().Identify(r)
}

// Fingerprint implements rest.SingleSignOn.
func (l *Live) Fingerprint() string { return l.current.Load().Fingerprint() }

// OIDC returns the dashboard's single sign-on, or nil if it is disabled.
func (l *Live) OIDC() dashboard.OIDC {
	if l.current.Load().provider == nil {
		return nil
	}
	return l
}

// ServeLogin implements dashboard.OIDC.
func (l *Live) ServeLogin(w http.ResponseWriter, r *http.Request, logIn func(rest.ExternalUser, *url.URL) error) {
	l.current.Load().provider.ServeLogin(w, r, logIn)
}

// Alarms returns the current problems of the identity provider.
func (l *Live) Alarms() []apitypes.Alarm { return l.current.Load().Alarms() }

// Describe implements prometheus.Collector.
func (l *Live) Describe(out chan<- *prometheus.Desc) {
	for _, c := range l.current.Load().Collectors() {
		c.Describe(out)
	}
}

// Collect implements prometheus.Collector.
func (l *Live) Collect(out chan<- prometheus.Metric) {
	for _, c := range l.current.Load().Collectors() {
		c.Collect(out)
	}
}
