package mqtt

import (
	"maps"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Prefixes returns the topic prefixes that the server interprets with its current options; others are
// ordinary topic levels. A hook that checks or rewrites topics uses it to find the real topic. $queue/ is
// never included, because the hook in package emqx rewrites it to $share/.
func (s *Server) Prefixes() topics.Prefixes {
	set := topics.SharePrefix
	if s.options.Capabilities.ExclusiveSubAvailable != Unavailable {
		set |= topics.ExclusivePrefix
	}
	if s.options.Capabilities.DelayedAvailable != Unavailable {
		set |= topics.DelayedPrefix
	}
	if s.histories.enabled.Load() {
		set |= topics.HistoryPrefix
	}
	return set
}

// ReserveTopics rejects messages from clients and from PublishExternal whose topic has the given first level,
// which must begin with $. That includes delayed messages and topics rewritten by a hook. The publisher gets
// 0x87 and the reason. Inline clients, including bridges, may still publish there.
func (s *Server) ReserveTopics(firstLevel, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := map[string]error{}
	if old := s.reserved.Load(); old != nil {
		maps.Copy(next, *old)
	}
	next[firstLevel] = protocolErrorf(packets.ErrNotAuthorized, "%s", reason)
	s.reserved.Store(&next)
}

// refuseReserved returns the error for a topic that ReserveTopics or a CommandRunner has reserved, otherwise nil.
func (s *Server) refuseReserved(topic string) error {
	if topic == "" || topic[0] != '$' {
		return nil
	}
	return s.refuseDollarTopic(topic)
}

// refuseDollarTopic is separate so that refuseReserved is inlined.
func (s *Server) refuseDollarTopic(topic string) error {
	if err := s.refuseCommandTopic(topic); err != nil {
		return err
	}
	if reserved := s.reserved.Load(); reserved != nil {
		return (*reserved)[topics.FirstLevel(topic)]
	}
	return nil
}
