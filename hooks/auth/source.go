package auth

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Source is an authentication or authorization backend. It implements Authenticator, Authorizer or both, and
// optionally Reloader, Notifier, Rechecker, UserChecker, Prover, Expirer, Explainer and Foreteller. Name
// identifies it to the operator: a file, a URL, a kind of database. Sources are called from many goroutines
// at once.
type Source interface{ Name() string }

// Authenticator is a Source that authenticates clients.
type Authenticator interface {
	Source
	// Authenticate decides whether the client may connect, or returns Pass if it does not know the client.
	// rule names the rule that decided, for the log. An error rejects the client.
	Authenticate(ctx context.Context, r *Request) (d mqtt.Decision, rule string, err error)
}

// Identifier is a Source that identifies clients by something other than the username they send, such as a
// token.
type Identifier interface {
	// Identify may set the username in pk, which applies from then on. It is called before any Source is
	// consulted, and after hooks that were added earlier.
	Identify(cl *mqtt.Client, pk *packets.Connect)
}

// Rechecker is an Authenticator that reports, after a reload, whether a connected client would still be
// allowed to connect. The Request has no Password, only its Secret. Clients of an Authenticator that is not a
// Rechecker stay connected.
type Rechecker interface {
	Recheck(r *Request) (d mqtt.Decision, rule string, err error)
}

// UserChecker is an Authenticator that can determine without credentials whether a client could connect. It
// is consulted for the publishers of delayed messages and the offline holders of exclusive subscriptions.
// Users of an Authenticator that is not a UserChecker never count as deleted.
type UserChecker interface {
	// CheckUser reports whether the client could connect with the right password. errors.ErrUnsupported means
	// that the source cannot know. Any other error means that it is unavailable.
	CheckUser(ctx context.Context, r *Request) (admitted bool, err error)
}

// Prover is an Authenticator that lets some clients connect regardless of their password. Other
// Authenticators are assumed to have verified the password whenever there is one.
type Prover interface {
	// Proves reports whether an allowed Request was authenticated by its password.
	Proves(r *Request) bool
}

// Expirer is an Authenticator whose credentials can expire. The client's connection is closed at that time.
type Expirer interface {
	// Expires returns when the credentials of an allowed Request expire; zero means never.
	Expires(r *Request) time.Time
}

// LoginGuard protects the sources against brute-force attacks while a client connects. guard.Guard implements
// it.
type LoginGuard interface {
	// Login calls ask to authenticate a client, or rejects the client without calling it. proven reports
	// whether the client was authenticated by its password.
	Login(cl *mqtt.Client, pk *packets.Connect, ask func() (d mqtt.Decision, proven bool, err error)) (mqtt.Decision, error)
	// Verify returns the decision of the password list that the guard protects;
	// Pass for users not in it.
	Verify(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error)
}

// Authorizer is a Source that decides what clients may do.
type Authorizer interface {
	Source
	// Authorize decides on Publish, Subscribe and Receive. A Subscribe may be allowed only if everything its
	// filter matches is, except for what Narrower reports. Receive must be answered without blocking; the
	// Source has been consulted about the subscription before.
	//
	// An error denies the request. An error without a packets.Code, or with ErrServerUnavailable or
	// ErrServerBusy, means that the Source is unavailable. Messages are then not dropped; instead their
	// client is disconnected, and may reconnect once the Source is back.
	Authorize(ctx context.Context, r *Request) (Verdict, error)
}

// UnsubscribeAuthorizer is an Authorizer that also has rules about unsubscribing. Other sources never see that action.
type UnsubscribeAuthorizer interface {
	// AuthorizeUnsubscribe decides on removing the subscription in r. If all sources pass, that is allowed.
	AuthorizeUnsubscribe(ctx context.Context, r *Request) Verdict
}

// Verdict is an Authorizer's decision.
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
	// ByLogin, with Pass, reports whether the client's login itself may have granted more permissions, as a
	// token does. Since that is unknown after a restart, a restored Will is then published unless a rule now
	// denies it.
	ByLogin bool
	// Until, if set, is when a cached decision expires; the Source must then answer again without blocking.
	// Otherwise the decision is valid until the Source changes.
	Until time.Time

	whole      bool // a rule allows all that a filter matches, except what earlier rules deny
	perMessage bool // the rules are Mosquitto's, which apply to messages rather than to a Subscribe

	everything bool // the client is a superuser
	complete   bool // the rules list all that is allowed: EMQX's pub, sub and all, or none after an invalid deny rule
}

// Reloader is a Source whose content can be reloaded, such as a file.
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

// Notifier is a Source whose decisions can change without a Reload, such as one that queries a database.
type Notifier interface {
	// Notify registers a function for the Source to call after a change. The function drops all cached
	// decisions and rechecks all clients, which may take a while.
	Notify(changed func())
}

// Explainer is a Source that can list the steps that lead to its decision.
type Explainer interface {
	Explain(r *Request) []Step
}

// Foreteller is a dry-run authenticator: an Authenticator that needs a live client for a real decision, such
// as one that verifies passwords, but can predict the outcome. Explain uses the prediction when there is no
// client.
type Foreteller interface {
	// Foretell returns the predicted decision and its reason. byPassword reports that the source knows the
	// user and the password would decide.
	Foretell(r *Request) (step Step, byPassword bool)
}

// Step is one rule on the way to a decision, or a Source that has no rules to show.
type Step struct {
	// Rule is the rule's location, such as "acl.conf:12", and Text its content.
	Rule string
	Text string
	// Decision is Pass unless the rule decided.
	Decision mqtt.Decision
	// Why explains why the rule decided as it did, or why it did not decide.
	Why string
}
