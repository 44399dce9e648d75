package directory

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
)

// Reverifier is a Searchable Judge that may accept a user's previous password for a while, as Active Directory
// does. Logins during that time are verified again at each refresh, and once after it.
type Reverifier interface {
	Judge
	// MayAcceptPrevious reports whether the user's password has changed so recently.
	MayAcceptPrevious(u *User) bool
	// Rejects reports whether a password is incorrect. It returns an error if it cannot tell.
	Rejects(ctx context.Context, r *auth.Request) (bool, error)
}

// connectionProof is what one connection has proved to a Searchable Judge. Other logins of its user do not
// change it.
type connectionProof struct {
	version  string                 // User.Password at the login
	password atomic.Pointer[string] // kept only while it must be verified again
	rejected atomic.Bool
}

type connectionProofKey struct{ source *Source }

func (s *Source) proofOf(cl *mqtt.Client) *connectionProof {
	if cl != nil {
		if p, ok := cl.Value(connectionProofKey{s}).(*connectionProof); ok {
			return p
		}
	}
	return nil
}

// recordProof attaches a successful login to its connection.
func (s *Source) recordProof(r *auth.Request, u *User) {
	if !isLogin(r) || !s.o.Searchable || !s.backendVerifies() {
		return
	}
	p := &connectionProof{version: u.Password}
	if v, ok := s.backend.(Reverifier); ok && v.MayAcceptPrevious(u) {
		p.password.Store(new(string(r.Password)))
	}
	r.Client.SetValue(connectionProofKey{s}, p)
}

// hasProved reports whether a connected client logged in with the user's current password.
func (s *Source) hasProved(e *entry, r *auth.Request) bool {
	if p := s.proofOf(r.Client); p != nil {
		return p.version == e.user.Password && !p.rejected.Load()
	}
	return e.proof.is(r)
}

// reverify checks the logins that may have used a previous password, with one query for each user and password.
func (s *Source) reverify(ctx context.Context) {
	v, ok := s.backend.(Reverifier)
	if !ok {
		return
	}
	type login struct{ key, version, password string }
	logins := map[login][]*mqtt.Client{}
	for cl := range s.server.Load().Clients() {
		if p := s.proofOf(cl); p != nil && p.password.Load() != nil {
			l := login{s.keyOf(new(auth.RequestOf(cl))), p.version, *p.password.Load()}
			logins[l] = append(logins[l], cl)
		}
	}
	var group errgroup.Group
	group.SetLimit(readers)
	for l, clients := range logins {
		if e := s.cached(l.key); e != nil && e.user != nil && e.user.Password == l.version {
			group.Go(func() error { return s.reverifyOne(ctx, v, e, []byte(l.password), clients) })
		}
	}
	_ = group.Wait() // query has logged the errors, and the next refresh tries again
}

func (s *Source) reverifyOne(ctx context.Context, v Reverifier, e *entry, password []byte, clients []*mqtt.Client) error {
	r := auth.RequestOf(clients[0])
	r.Client, r.Password, r.Secret = nil, password, auth.NewSecret(password)
	final, rejected := !v.MayAcceptPrevious(e.user), false
	err := s.query(ctx, func(ctx context.Context) (err error) {
		rejected, err = v.Rejects(ctx, &r)
		return err
	})
	if err != nil || !final && !rejected {
		return err
	}
	for _, cl := range clients {
		p := s.proofOf(cl)
		p.rejected.Store(rejected)
		p.password.Store(nil)
	}
	if rejected {
		if e.proof.is(&r) {
			e.proof.last.Store(nil) // AdmitKnown must not accept it either
		}
		wakeup.Signal(s.changed)
	}
	return nil
}
