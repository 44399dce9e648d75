package auth

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Source makes access decisions. It implements Authenticator, Authorizer or both, and Reloader,
// Notifier, Rechecker, UserChecker, Prover, Expirer, Explainer and Foreteller where it can. Name is for the
// operator: a file, a URL, a kind of database. Sources are called from many goroutines at once.
type Source interface{ Name() string }

// Authenticator is a Source that knows who clients are.
type Authenticator interface {
	Source
	// Authenticate decides whether the client may connect; Pass if it does not
	// know the client. The rule that decided is for the operator's log. An
	// error refuses the client.
	Authenticate(ctx context.Context, r *Request) (d mqtt.Decision, rule string, err error)
}

// Identifier is a Source that knows clients by something other than the user name that
// they give, such as a token.
type Identifier interface {
	// Identify may set the user name in pk, which applies from then on. It is
	// called before any Source is asked, and after hooks that were added
	// earlier.
	Identify(cl *mqtt.Client, pk *packets.Connect)
}

// Rechecker is an Authenticator that reports, after a reload, whether a
// connected client would still be admitted. The Request has no Password, only
// its Secret. Clients of an Authenticator that is not a Rechecker stay
// connected.
type Rechecker interface {
	Recheck(r *Request) (d mqtt.Decision, rule string, err error)
}

// UserChecker is an Authenticator that can tell without credentials whether it would admit a client. It
// is asked about the publishers of delayed messages and the offline holders of exclusive subscriptions.
// Users of an Authenticator that is not a UserChecker never count as deleted.
type UserChecker interface {
	// CheckUser reports whether the client would be admitted with the right password. The error
	// errors.ErrUnsupported means that the source cannot know; any other, that it cannot answer now.
	CheckUser(ctx context.Context, r *Request) (admitted bool, err error)
}

// Prover is an Authenticator that admits some clients regardless of their
// password. Other Authenticators are assumed to admit by password whenever there
// is one.
type Prover interface {
	// Proves reports whether an admitted Request was admitted by its password.
	Proves(r *Request) bool
}

// Expirer is an Authenticator that admits some clients for a limited time, after which
// their connection is closed.
type Expirer interface {
	// Expires returns when an admitted Request expires; zero means never.
	Expires(r *Request) time.Time
}

// LoginGuard sits in front of the sources while a client connects, and keeps
// passwords from being guessed. A guard.Guard is one.
type LoginGuard interface {
	// Login calls ask for a client, or refuses the client without calling it.
	// proven reports whether an admitted client was admitted by its password.
	Login(cl *mqtt.Client, pk *packets.Connect, ask func() (d mqtt.Decision, proven bool, err error)) (mqtt.Decision, error)
	// Verify returns the decision of the password list that the guard protects;
	// Pass for users not in it.
	Verify(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error)
}

// Authorizer is a Source that knows what clients may do.
type Authorizer interface {
	Source
	// Authorize decides about Publish, Subscribe and Receive. A Subscribe may be
	// allowed only if everything its filter matches is, except for what Narrower
	// reports. Receive must be answered immediately, without blocking; the
	// Source was asked about the subscription before.
	//
	// An error refuses. One without a packets.Code, or with ErrServerUnavailable or
	// ErrServerBusy, means that the Source cannot answer right now: messages are
	// then not dropped, but their client is disconnected, and admitted again once
	// the Source can answer.
	Authorize(ctx context.Context, r *Request) (Verdict, error)
}

// Verdict is the answer of an Authorizer.
type Verdict struct {
	Decision mqtt.Decision
	// Rule is the rule that decided, for the operator; with Pass it may name what failed to
	// allow the request.
	Rule string
	// Narrower reports, for a Subscribe, that part of what the filter matches is
	// or may be denied: every delivery is then checked with Receive.
	Narrower bool
	// NoRules, with Pass, reports whether the Source has no rules for anybody. If
	// that is true of all sources, everything is allowed.
	NoRules bool
	// ByLogin, with Pass, reports whether the client's login itself may have granted more
	// rights, as a token does. Since that is unknown after a restart, a restored Will is then
	// published unless a rule now denies it.
	ByLogin bool
	// Until, if it is set, is when the Source is to be asked again, which then answers from
	// memory. Without it the answer holds until the Source has changed.
	Until time.Time

	whole bool // a rule allows all that a filter matches, except what earlier rules deny
	later bool // the rules are Mosquitto's, which apply to messages rather than to a Subscribe

	everything bool // the client is a superuser
	complete   bool // the rules list all that is allowed: EMQX's pub, sub and all, or none after an invalid deny rule
}

// Reloader is a Source that is read from something that changes.
type Reloader interface {
	// Prepare rereads the source. It returns nil if nothing has changed, and
	// otherwise a function that applies the new content and cannot fail. If the
	// content is invalid, it returns an error and the old content stays in
	// effect.
	Prepare() (apply func(), err error)
	// Changed reports cheaply whether Prepare is worth calling and the content
	// is not being written at this moment.
	Changed() bool
}

// Notifier is a Source whose answers change without being read again by Reload, such
// as one that asks a database.
type Notifier interface {
	// Notify gives the Source a function to call after a change. The function drops
	// all cached decisions and rechecks all clients, which may take a while.
	Notify(changed func())
}

// Explainer is a Source that can say how it arrives at its answer.
type Explainer interface {
	Explain(r *Request) []Step
}

// Foreteller is an Authenticator that needs a live client for its answer, such as
// one that verifies passwords. Without a client Explain asks it what it would say.
type Foreteller interface {
	// Foretell returns the answer and why; byPassword reports whether it depends on
	// the password, and is not Pass.
	Foretell(r *Request) (step Step, byPassword bool)
}

// Step is one rule on the way to a decision, or a Source that has no rules to show.
type Step struct {
	// Rule says where the rule is, such as "acl.conf:12", and Text what it says.
	Rule string
	Text string
	// Decision is Pass unless the rule decided.
	Decision mqtt.Decision
	// Why explains why the rule decided as it did, or why it did not decide.
	Why string
}
