package mqtt

import (
	"strings"
	"sync"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// exclusives are the filters with $exclusive/, each with the one session that may have it. As with EMQX, other
// filters may match the same topics.
type exclusives struct {
	mu      sync.Mutex // a leaf lock
	holders map[string]*session
}

func (s *Server) isExclusive(filter string) bool {
	return s.Prefixes().ParseFilter(filter).Kind == topics.ExclusivePrefix
}

// errExclusiveTaken has the code that EMQX gives. It does not name the holder: see Server.ExclusiveHolder.
var errExclusiveTaken = protocolErrorf(packets.ErrQuotaExceeded, "another session has this exclusive subscription")

// claimExclusive reserves a filter for the session, if it is exclusive, or refuses it.
func (s *session) claimExclusive(filter string) error {
	if !s.server.isExclusive(filter) {
		return nil
	}
	x := &s.server.exclusives
	x.mu.Lock()
	defer x.mu.Unlock()
	switch holder := x.holders[filter]; {
	case holder == nil && x.holders == nil:
		x.holders = map[string]*session{strings.Clone(filter): s}
	case holder == nil:
		x.holders[strings.Clone(filter)] = s
	case holder != s:
		return errExclusiveTaken
	}
	return nil
}

// releaseExclusive frees a filter if the session holds it.
func (s *session) releaseExclusive(filter string) {
	if !s.server.isExclusive(filter) {
		return
	}
	x := &s.server.exclusives
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.holders[filter] == s {
		delete(x.holders, filter)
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
	if holder := s.exclusives.holders[filter]; holder != nil {
		return holder.clientID, true
	}
	return "", false
}
