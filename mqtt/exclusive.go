package mqtt

import (
	"crypto/sha256"
	"errors"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// exclusives are the filters with $exclusive/, each with the one session that may have it. As with EMQX, other
// filters may match the same topics.
//
// A holder that has lost its permission keeps the filter until another client asks for it. The holder is checked
// then, as the client that last connected to its session. The notebook "exclusive" has that client's listener and
// address for the time after a restart.
type exclusives struct {
	mu     sync.Mutex // a leaf lock
	claims map[string]*exclusiveClaim
}

const exclusiveNotebook = "exclusive"

// exclusiveClaim is immutable. Only session is set if it was restored from the store.
type exclusiveClaim struct {
	session  *session
	listener string
	remote   Remote
	values   *[]clientValue
}

func (s *Server) isExclusive(filter string) bool {
	return s.Prefixes().ParseFilter(filter).Kind == topics.ExclusivePrefix
}

// errExclusiveTaken has the code that EMQX gives. It does not name the holder: see Server.ExclusiveHolder.
var errExclusiveTaken = protocolErrorf(packets.ErrQuotaExceeded, "another session has this exclusive subscription")

// subscribeExclusive reserves an exclusive filter for the client's session, or refuses it.
func (c *Client) subscribeExclusive(set *hookSet, sess *session, filter string) error {
	if err := set.checkExclusive(c, filter); err != nil {
		return err
	}
	s, claim := c.server, c.exclusiveClaim(sess)
	other := s.claimExclusive(filter, claim)
	if other != nil && s.evictExclusive(filter, other) {
		other = s.claimExclusive(filter, claim)
	}
	if other != nil {
		return errExclusiveTaken
	}
	return nil
}

func (c *Client) exclusiveClaim(sess *session) *exclusiveClaim {
	return &exclusiveClaim{session: sess, listener: c.listener, remote: c.Remote(), values: c.detachedValues()}
}

// checkExclusive asks the hooks whether a client may hold a filter, given with its prefix.
func (set *hookSet) checkExclusive(c *Client, filter string) error {
	if c.inline {
		return nil
	}
	plain := topics.ExclusivePrefix.ParseFilter(filter).Topic
	for _, hook := range set.exclusiveCheckers {
		if err := hook(c, plain); err != nil {
			return err
		}
	}
	return nil
}

// claimExclusive makes or renews a claim. If another session has the filter, it returns that session's claim.
func (s *Server) claimExclusive(filter string, claim *exclusiveClaim) (other *exclusiveClaim) {
	ex := &s.exclusives
	ex.mu.Lock()
	defer ex.mu.Unlock()
	if old := ex.claims[filter]; old != nil && old.session != claim.session {
		return old
	}
	if ex.claims == nil {
		ex.claims = make(map[string]*exclusiveClaim)
	}
	ex.claims[strings.Clone(filter)] = claim
	if claim.listener != "" {
		claim.session.storeExclusiveOrigin(filter, appendField(appendField(appendField(nil, claim.session.clientID), claim.listener), claim.remote.String()))
	}
	return nil
}

// renewExclusive notes the client that has resumed a session with an exclusive subscription.
func (c *Client) renewExclusive(sess *session, filter string) {
	if c.server.isExclusive(filter) && c.server.claimExclusive(filter, c.exclusiveClaim(sess)) == nil && sess.subscriptionTo(filter) == nil {
		sess.releaseExclusive(filter) // it was unsubscribed meanwhile
	}
}

// evictExclusive unsubscribes a holder that may no longer have the filter, and reports whether it did.
func (s *Server) evictExclusive(filter string, claim *exclusiveClaim) bool {
	holder := claim.session.online.Load()
	var err error
	if holder == nil {
		holder = s.offlineHolder(filter, claim)
		err = holder.hooks().checkRevocation(holder)
	}
	if err == nil && holder.listener != "" { // rules may depend on the origin
		err = holder.hooks().checkExclusive(holder, filter)
	}
	if err == nil || errors.Is(err, packets.ErrServerUnavailable) || !s.unsubscribe(claim.session, filter, nil) {
		return false
	}
	s.log.Info("exclusive subscription removed: its holder is no longer authorized", "client_id", holder.clientID, "filter", filter, "err", err)
	return true
}

// offlineHolder returns a client without a connection that represents the holder. Its listener is "" if that is unknown.
func (s *Server) offlineHolder(filter string, claim *exclusiveClaim) *Client {
	sess, listener, remote := claim.session, claim.listener, claim.remote
	if listener == "" {
		value, _ := s.Notebook(exclusiveNotebook).Get(exclusiveKey(filter)) // unknown, then
		if fields := (fieldReader{rest: value}); value != nil && string(fields.field()) == sess.clientID {
			listener = string(fields.field())
			remote, _ = ParseRemote(string(fields.field())) // an invalid address matches no address rule
		}
	}
	sess.mu.Lock()
	c := sess.offlineClient()
	sess.mu.Unlock()
	return c.impersonate(listener, remote, claim.values)
}

// exclusiveKey is a hash, since a filter may be longer than a key.
func exclusiveKey(filter string) string {
	sum := sha256.Sum256([]byte(filter))
	return string(sum[:])
}

// storeExclusiveOrigin writes or, with nil, deletes the record of a durable session's claim. It does not
// wait: without the record, only bans are checked for the holder after a restart.
func (s *session) storeExclusiveOrigin(filter string, value []byte) {
	store, ok := s.server.options.Store.(NoteStore)
	if !ok || s.backlog == nil {
		return
	}
	tx := store.Begin()
	if notes, ok := tx.(NoteTx); ok {
		notes.PutNote(exclusiveNotebook, Note{Key: exclusiveKey(filter), Value: value})
	}
	tx.Commit(StoreLazy, func(error) {})
}

// releaseExclusive frees a filter if the session holds it.
func (s *session) releaseExclusive(filter string) {
	if !s.server.isExclusive(filter) {
		return
	}
	ex := &s.server.exclusives
	ex.mu.Lock()
	defer ex.mu.Unlock()
	if claim := ex.claims[filter]; claim != nil && claim.session == s {
		delete(ex.claims, filter)
		s.storeExclusiveOrigin(filter, nil)
	}
}

// releaseUnused frees what a SUBSCRIBE has claimed and not subscribed to: the session may have ended in between.
func (s *session) releaseUnused(wanted []packets.Subscription) {
	for _, sub := range wanted {
		if s.server.isExclusive(sub.Filter) && s.subscriptionTo(sub.Filter) == nil {
			s.releaseExclusive(sub.Filter)
		}
	}
}

// ExclusiveHolder returns the ClientID of the session that has an exclusive subscription, like "$exclusive/a/b";
// ok is false if none has.
func (s *Server) ExclusiveHolder(filter string) (clientID string, ok bool) {
	s.exclusives.mu.Lock()
	defer s.exclusives.mu.Unlock()
	if claim := s.exclusives.claims[filter]; claim != nil {
		return claim.session.clientID, true
	}
	return "", false
}

// claimExclusive reserves the filter of a restored or merged subscription, if it is exclusive, or refuses it.
func (s *session) claimExclusive(filter string) error {
	if s.server.isExclusive(filter) && s.server.claimExclusive(filter, &exclusiveClaim{session: s}) != nil {
		return errExclusiveTaken
	}
	return nil
}
