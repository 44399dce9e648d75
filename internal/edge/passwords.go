package edge

import (
	"encoding/binary"
	"errors"
	"math"
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
)

// The leader decides every login, but has the client's edge compute the password hash, so that a wave of reconnects
// uses the cores of all nodes. The request is the length of the stored hash (2 bytes), that hash, and the password.
// The answer is a matchResult. A stream has one request at a time.

type matchResult byte

const (
	matchPending     matchResult = 0 // never sent
	matchNo          matchResult = 1
	matchYes         matchResult = 2
	matchUnsupported matchResult = 3 // the edge does not know this kind of hash
)

// HashSlots returns the queue in which logins wait for the edge's cores, or nil if the edge computes no hashes.
func (s *Stream) HashSlots() *ratelimit.Queue { return s.link.hashSlots }

// MatchPassword has the edge compare a password with an encoded hash. The caller holds one of HashSlots. The error is
// errors.ErrUnsupported if the edge cannot do that.
func (s *Stream) MatchPassword(encoded string, password []byte) (ok bool, err error) {
	if len(encoded) > math.MaxUint16 || 2+len(encoded)+len(password) > maxBody {
		return false, errors.ErrUnsupported
	}
	body := append(append(binary.BigEndian.AppendUint16(nil, uint16(len(encoded))), encoded...), password...)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.match = matchPending
	s.link.w.send(&s.out, kindMatch, body)
	for s.match == matchPending {
		select {
		case <-s.link.done:
			return false, ErrLinkDown
		default:
		}
		if s.closed {
			return false, net.ErrClosed
		}
		s.waitLocked(time.Time{}, s.link.done, nil)
	}
	if s.match != matchYes && s.match != matchNo {
		return false, errors.ErrUnsupported
	}
	return s.match == matchYes, nil
}

func (s *Stream) recordMatch(body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.match = matchUnsupported; len(body) > 0 && matchResult(body[0]) != matchPending {
		s.match = matchResult(body[0])
	}
	release(&s.changed)
}

// match answers the leader's request to compare a password. It takes as long as the hash does.
func (l *Uplink) match(c *client, body []byte) {
	result := matchUnsupported
	if len(body) >= 2 && l.options.MatchPassword != nil {
		if end := 2 + int(binary.BigEndian.Uint16(body)); end <= len(body) {
			ok, err := l.options.MatchPassword(string(body[2:end]), body[end:])
			if err == nil && ok {
				result = matchYes
			} else if err == nil {
				result = matchNo
			}
		}
	}
	l.w.send(&c.out, kindMatch, []byte{byte(result)})
}
