// Package linkproto is the wire format of the link between two members. It only encodes and decodes, and
// keeps no state.
//
// A link speaks MQTT 5.0, and adds three things to it:
//   - a handshake in the User Properties of CONNECT and CONNACK ([Hello]),
//   - [Metadata] in the Subscription Identifiers of a forwarded PUBLISH,
//   - control messages, which are PUBLISH packets under $SYS/member/.
//
// Members of different releases talk to each other during an upgrade, and queued messages are stored with
// their metadata, so none of these encodings may change. New control topics and new User Properties are
// safe to add, because receivers ignore the ones they do not know.
package linkproto

import (
	"time"

	"github.com/linnetmq/linnet/packets"
)

// MaximumMembers is the maximum number of members. A set of peers fits in the bits of a uint32.
const MaximumMembers = 32

// PeerTimeout is the longest wait for a peer that does not respond. A link that is silent for this long ends.
const PeerTimeout = 3 * time.Second

// Unexpected returns the protocol error that ends a link whose peer sent something invalid.
func Unexpected(what string) error {
	return &packets.Error{Code: packets.ErrProtocolError, Detail: "the member sent an unexpected " + what}
}
