package mqtt

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// exclusives maps each $exclusive/ filter to the one session that holds it. As in EMQX, other filters may
// match the same topics.
//
// A holder that has lost its permission keeps the filter until another client requests it. The holder is then
// rechecked, with the identity of the client that last connected to its session. The notebook "exclusive"
// preserves that client's listener and address across a restart.
type exclusives struct {
	server *Server
	mu     sync.Mutex                 // a leaf lock
	claims map[string]*exclusiveClaim // by session.scoped
}

const exclusiveNotebook = "exclusive"

// exclusiveClaim identifies the holder of a filter. It is immutable. In a claim restored from the store, only
// session is set.
type exclusiveClaim struct {
	session  *session
	listener string
	remote   Remote
	values   *[]clientValue
}

func (s *Server) isExclusive(filter string) bool {
	return s.Prefixes().ParseFilter(filter).Kind == topics.ExclusivePrefix
}

// errExclusiveTaken has the same Reason Code as in EMQX. It does not reveal the holder; see
// Server.ExclusiveHolder.
var errExclusiveTaken = protocolErrorf(packets.ErrQuotaExceeded, "another session holds this exclusive subscription")

// subscribeExclusive reserves an exclusive filter for the client's session, or returns why it cannot.
func (c *Client) subscribeExclusive(set *hookSet, sess *session, filter string) error {
	if err := set.checkExclusive(c, filter); err != nil {
		return err
	}
	s, claim := c.server, c.exclusiveClaim(sess)
	other := s.exclusives.claim(filter, claim)
	if other != nil && s.exclusives.evict(filter, other) {
		other = s.exclusives.claim(filter, claim)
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
	plain := c.ns.topicForACL(topics.ExclusivePrefix.ParseFilter(filter).Topic)
	for _, hook := range set.exclusiveCheckers {
		if err := hook(c, plain); err != nil {
			return err
		}
	}
	return nil
}

// claim creates or renews a claim. If another session holds the filter, it returns that session's
// claim.
func (ex *exclusives) claim(filter string, claim *exclusiveClaim) (other *exclusiveClaim) {
	ex.mu.Lock()
	defer ex.mu.Unlock()
	key := claim.session.scoped(filter)
	if old := ex.claims[key]; old != nil && old.session != claim.session {
		return old
	}
	if ex.claims == nil {
		ex.claims = make(map[string]*exclusiveClaim)
	}
	ex.claims[strings.Clone(key)] = claim
	if claim.listener != "" {
		claim.session.storeExclusiveOrigin(key, bucket.AppendField(bucket.AppendField(bucket.AppendField(nil, claim.session.clientID), claim.listener), claim.remote.String()))
	}
	return nil
}

// renewExclusive updates the claim when a client resumes a session with an exclusive subscription.
func (c *Client) renewExclusive(sess *session, filter string) {
	if c.server.isExclusive(filter) && c.server.exclusives.claim(filter, c.exclusiveClaim(sess)) == nil && sess.subscriptionTo(filter) == nil {
		sess.releaseExclusive(filter) // it was unsubscribed meanwhile
	}
}

// evict unsubscribes a holder that is no longer authorized for the filter, and reports whether it
// did.
func (ex *exclusives) evict(filter string, claim *exclusiveClaim) bool {
	holder := claim.session.online.Load()
	var err error
	if holder == nil {
		holder = ex.offlineHolder(filter, claim)
		err = errors.Join(holder.restoreNamespace(), holder.hooks().checkRevocation(holder))
	}
	if err == nil && holder.listener != "" { // ACLs may depend on the listener and address
		err = holder.hooks().checkExclusive(holder, filter)
	}
	if err == nil || errors.Is(err, packets.ErrServerUnavailable) || !ex.server.unsubscribe(claim.session, filter, nil) {
		return false
	}
	ex.server.log.Info("exclusive subscription removed: holder no longer authorized", "client_id", holder.clientID, "filter", filter, "err", err)
	return true
}

// offlineHolder returns a client without a connection that represents the holder. Its listener is "" if that is unknown.
func (ex *exclusives) offlineHolder(filter string, claim *exclusiveClaim) *Client {
	sess, listener, remote := claim.session, claim.listener, claim.remote
	if listener == "" {
		book := ex.server.Notebook(exclusiveNotebook)
		value, _ := book.Get(exclusiveKey(sess.scoped(filter))) // on error the origin is unknown
		if value == nil {
			value, _ = book.Get(exclusiveKey(filter)) // as release 0.4.0 stored it for a tenant
		}
		if fields := (bucket.Reader{Rest: value}); value != nil && string(fields.Field()) == sess.clientID {
			listener = string(fields.Field())
			remote, _ = ParseRemote(string(fields.Field())) // an invalid address matches no address rule
		}
	}
	sess.mu.Lock()
	c := sess.offlineClient()
	sess.mu.Unlock()
	return c.impersonate(listener, remote, claim.values)
}

// exclusiveKey returns the record key for a filter. It is a hash, since a filter may exceed the maximum key
// length.
func exclusiveKey(filter string) string {
	sum := sha256.Sum256([]byte(filter))
	return string(sum[:])
}

// storeExclusiveOrigin writes the record of a durable session's claim, or deletes it if value is nil. It does
// not wait for the commit: without the record, only bans are checked for the holder after a restart.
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
	key := s.scoped(filter)
	if claim := ex.claims[key]; claim != nil && claim.session == s {
		delete(ex.claims, key)
		s.storeExclusiveOrigin(key, nil)
		if key != filter && ex.claims[filter] == nil { // see offlineHolder
			s.storeExclusiveOrigin(filter, nil)
		}
	}
}

// releaseUnused frees the filters that a SUBSCRIBE claimed but did not subscribe to, for example because the
// session ended in between.
func (s *session) releaseUnused(wanted []packets.Subscription) {
	for _, sub := range wanted {
		if s.server.isExclusive(sub.Filter) && s.subscriptionTo(sub.Filter) == nil {
			s.releaseExclusive(sub.Filter)
		}
	}
}

// ExclusiveHolder returns the ClientID of the session that holds an exclusive subscription such as
// "$exclusive/a/b"; ok is false if no session holds it. If both a tenant's client and an operator hold the full filter,
// it returns the former.
func (s *Server) ExclusiveHolder(filter string) (clientID string, ok bool) {
	s.loadOrLog()
	t := s.tenants.ofTopic(s.Prefixes().ParseFilter(filter).Topic)
	s.exclusives.mu.Lock()
	defer s.exclusives.mu.Unlock()
	if claim := cmp.Or(s.exclusives.claims[t.ID()+filter], s.exclusives.claims[filter]); claim != nil {
		return claim.session.clientID, true
	}
	return "", false
}

// restoreExclusive reserves the filter of a restored subscription if it is exclusive. It fails if
// another session holds the filter.
func (s *session) restoreExclusive(filter string) error {
	if s.server.isExclusive(filter) && s.server.exclusives.claim(filter, &exclusiveClaim{session: s}) != nil {
		return errExclusiveTaken
	}
	return nil
}
