package adminauth

import (
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Values of the label "method".
const (
	methodOIDC   = "oidc"
	methodToken  = "token"
	methodHeader = "header"
)

// refusalLogRate keeps unauthenticated requests from flooding the log.
var refusalLogRate = ratelimit.Rate{PerSecond: 0.1, Burst: 20}

// outcomes counts authentication attempts, and logs why they fail.
type outcomes struct {
	log   *slog.Logger
	total *prometheus.CounterVec

	mu     sync.Mutex
	logged ratelimit.Bucket
}

func newOutcomes(log *slog.Logger) *outcomes {
	return &outcomes{log: log, total: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "linnet_sso_authentications_total",
		Help: "Single sign-on attempts by method: oidc (dashboard logins), token or header (requests). " +
			"Outcomes: accepted, denied (no matching group), invalid, unavailable (provider failure).",
	}, []string{"method", "outcome"})}
}

// register starts a method's counters at zero, so that their first increase is visible.
func (o *outcomes) register(method string) {
	for _, outcome := range []string{"accepted", "denied", "invalid", "unavailable"} {
		o.total.WithLabelValues(method, outcome)
	}
}

// record notes an attempt. user is nil if nobody was authenticated, and err is nil if access was granted.
func (o *outcomes) record(r *http.Request, method string, user *rest.ExternalUser, err error) {
	outcome, name := "invalid", ""
	switch {
	case err == nil:
		outcome = "accepted"
	case user != nil:
		outcome, name = "denied", user.Name
	case errors.Is(err, errUnavailable):
		outcome = "unavailable"
	}
	o.total.WithLabelValues(method, outcome).Inc()
	if err != nil && o.mayLog() {
		o.log.Warn("single sign-on refused", "method", method, "user", name, "remote", r.RemoteAddr, "err", printable(err.Error()))
	}
}

func (o *outcomes) mayLog() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.logged.Take(refusalLogRate, 1, time.Now())
}

// Collectors returns the metrics of single sign-on.
func (a *Auth) Collectors() []prometheus.Collector {
	all := []prometheus.Collector{a.outcomes.total}
	if a.provider == nil {
		return all
	}
	return append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "linnet_sso_provider_up", Help: "Whether the last request for the OpenID Connect provider's metadata and keys succeeded.",
	}, func() float64 {
		if a.provider.state.Load().isUp() {
			return 1
		}
		return 0
	}))
}

// Alarms reports an identity provider that users cannot log in with.
func (a *Auth) Alarms() []apitypes.Alarm {
	alarm := apitypes.Alarm{Name: "sso_provider"}
	switch p := a.provider; {
	case p == nil:
		return nil
	case p.state.Load().err != nil && p.state.Load().allowsLogins():
		alarm.Text = "the identity provider's signing keys cannot be refreshed, so logins use the previous keys"
		alarm.Help = "the broker retries automatically; see the log for the error"
	case p.state.Load().err != nil:
		alarm.Text = "single sign-on is unavailable because the identity provider is unreachable or misconfigured"
		alarm.Help = "the broker retries automatically, and local users can still log in; see the log for the error"
	case p.clientRejected.Load():
		alarm.Text = "the identity provider rejects the broker's client credentials"
		alarm.Help = "check admin.oidc.client_id and whether the client secret has expired; the next successful login clears this alarm"
	default:
		return nil
	}
	return []apitypes.Alarm{alarm}
}
