package routemark

import (
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/routestamp"
	"github.com/linnetmq/linnet/packets"
)

// These limits end the rings in which something other than Linnet changes the message in each round. They apply to each bridge.
const (
	maxRenamedCrossings = 4  // of one payload under new topics in one direction, as through a Mosquitto bridge that adds a prefix
	maxCrossings        = 64 // of a message and all that is derived from it
)

// ErrLoop is matched by the result of an outbound message that a bridge's target has discarded as a loop.
var ErrLoop = errors.New("the message has already crossed this bridge")

// LoopRecorder is a bridge.OfflineState that counts the inbound messages that its target discards as a loop.
type LoopRecorder interface {
	RecordLoop(localTopic string)
}

// Kind is what a message is to one bridge.
type Kind byte

// The kinds of messages.
const (
	New  Kind = iota // it has not crossed the bridge, although it may be derived from a message that has
	Echo             // the remote broker returns what the bridge has sent
	Loop             // it has come back in another way
)

// crossing is a bridge's entry in a route. Releases up to 0.6 add no stamp.
type crossing struct {
	Stamp
	mark    string
	stamped bool
}

// crossingsOf fills list with the crossings since the last rule or change of the payload. total counts a mark in the whole route.
func crossingsOf(list []crossing, user []packets.UserProperty, payload uint32, mark string) (_ []crossing, total int) {
	for _, u := range user {
		if u.Key != Property {
			continue
		}
		for word := range strings.FieldsSeq(u.Value) {
			if word == mark {
				total++
			}
			switch stamp, isStamp := routestamp.Parse(word); {
			case strings.HasPrefix(word, RulePrefix), isStamp && stamp.Payload != payload:
				list = list[:0]
			case isStamp && len(list) > 0:
				list[len(list)-1].Stamp, list[len(list)-1].stamped = stamp, true
			case IsBridge(word):
				list = append(list, crossing{mark: word})
			}
		}
	}
	return list, total
}

// IsBridge reports whether a word of a route is the mark of a bridge.
func IsBridge(word string) bool { return !strings.Contains(word, ":") }

// Hops returns how many bridges a message has crossed since the last rule or change of its payload.
func Hops(user []packets.UserProperty, payload []byte) int {
	list, _ := crossingsOf(make([]crossing, 0, 4), user, crc32.ChecksumIEEE(payload), "")
	return len(list)
}

// Classify decides whether a message has already crossed the bridge with a mark. next is the stamp that it would get now.
// For an Echo, it also returns the time in the earlier stamp.
func Classify(user []packets.UserProperty, mark string, next Stamp) (_ Kind, at time.Time) {
	list, total := crossingsOf(make([]crossing, 0, 4), user, next.Payload, mark)
	renamed, own := false, 0 // renamed: something other than a bridge has changed the topic since crossing i
	answered := false        // it has since crossed this bridge in the other direction
	following := crossing{Stamp: next, stamped: true}
	for i, c := range slices.Backward(list) {
		renamed = renamed || (c.stamped && following.stamped && c.To != following.From)
		following = c
		switch {
		case c.mark != mark:
		case renamed && !c.hasTopicsOf(next):
			answered = answered || c.Inbound != next.Inbound
			if !answered {
				own++
			}
		case i == len(list)-1 && !c.Inbound && next.Inbound:
			return Echo, c.At
		default:
			return Loop, time.Time{}
		}
	}
	if own >= maxRenamedCrossings || total >= maxCrossings {
		return Loop, time.Time{}
	}
	return New, time.Time{}
}

// hasTopicsOf recognizes a message that was renamed and renamed back, as on its way through a tenant's namespace.
func (c crossing) hasTopicsOf(other Stamp) bool {
	if c.Inbound != other.Inbound {
		return c.From == other.To && c.To == other.From
	}
	return c.From == other.From && c.To == other.To
}
