package dashboard

import (
	"crypto/rand"
	"crypto/subtle"
	"net/http"
	"time"

	"github.com/linnetmq/linnet/rest"
)

// oneTimeLogin is a code that the login form accepts once in place of a user's password.
type oneTimeLogin struct {
	code     string
	username string
	password string
	expires  time.Time
}

// OneTimePassword returns a code that logs a user in to the dashboard once, within the given time. Unlike the
// password, it can be shown in a log. It replaces any earlier code, and the API does not accept it.
func (h *Handler) OneTimePassword(username, password string, lifetime time.Duration) string {
	once := &oneTimeLogin{code: rand.Text(), username: username, password: password, expires: time.Now().Add(lifetime)}
	h.oneTime.Store(once)
	return once.code
}

func (l *oneTimeLogin) matches(username, code string) bool {
	return l != nil && username == l.username && time.Now().Before(l.expires) && subtle.ConstantTimeCompare([]byte(code), []byte(l.code)) == 1
}

// authenticate checks a password, or uses up the one-time login.
func (h *Handler) authenticate(r *http.Request, username, password string) (*rest.Login, error) {
	once := h.oneTime.Load()
	if !once.matches(username, password) || !h.oneTime.CompareAndSwap(once, nil) {
		return h.api.LogIn(r, username, password)
	}
	login, err := h.api.LogIn(r, username, once.password)
	if err != nil { // a throttled attempt does not count
		h.oneTime.CompareAndSwap(nil, once)
	}
	return login, err
}
