package linkproto

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/linnetmq/linnet/packets"
)

// The User Properties of the handshake.
const (
	versionKey = "linnet-members" // CONNECT only
	version    = "1"
	toKey      = "linnet-to" // CONNECT only: the name of the member that was dialed
	seenKey    = "linnet-seen"
	flagsKey   = "linnet-flags"
)

// maximumHello limits the size of a link's CONNECT and CONNACK, in bytes.
const maximumHello = 4 << 10

var errNoHello = errors.New("the remote side did not send a member handshake")

// Hello is the information that each side sends in its CONNECT or CONNACK.
type Hello struct {
	// Fresh means that none of the sender's queued messages has been sent before. It is encoded as Clean
	// Start, or as Session Present 0.
	Fresh bool
	// DegradedReceived is the sequence number of the last degraded copy that the sender received.
	DegradedReceived uint64
	// Flags means that the sender supports TopicFlags. It is always sent; release 0.3.0 does not send it.
	Flags bool
}

// Connect returns the CONNECT with which a member dials the member named to.
func (h Hello) Connect(clientID, to string) *packets.Connect {
	pk := &packets.Connect{Version: packets.V5, ClientID: clientID, CleanStart: h.Fresh}
	pk.Properties.User = append(h.properties(),
		packets.UserProperty{Key: versionKey, Value: version}, packets.UserProperty{Key: toKey, Value: to})
	return pk
}

// Connack returns the CONNACK that accepts a link.
func (h Hello) Connack() *packets.Connack {
	pk := &packets.Connack{SessionPresent: !h.Fresh}
	pk.Properties.User = h.properties()
	return pk
}

func (h Hello) properties() []packets.UserProperty {
	all := []packets.UserProperty{{Key: flagsKey, Value: "1"}}
	if h.DegradedReceived != 0 {
		all = append(all, packets.UserProperty{Key: seenKey, Value: strconv.FormatUint(h.DegradedReceived, 10)})
	}
	return all
}

// HelloOfConnect decodes the Hello of the member that dialed.
func HelloOfConnect(pk *packets.Connect) Hello { return decodeHello(pk.CleanStart, pk.Properties.User) }

// HelloOfConnack decodes the Hello of the member that accepted.
func HelloOfConnack(pk *packets.Connack) Hello {
	return decodeHello(!pk.SessionPresent, pk.Properties.User)
}

func decodeHello(fresh bool, properties []packets.UserProperty) Hello {
	h := Hello{Fresh: fresh}
	for _, p := range properties {
		switch p.Key {
		case flagsKey:
			h.Flags = true
		case seenKey:
			h.DegradedReceived, _ = strconv.ParseUint(p.Value, 10, 48) // on an error, some messages are delivered twice
		}
	}
	return h
}

// CheckConnect returns an error unless a CONNECT uses this protocol version and is meant for the member
// named self.
func CheckConnect(pk *packets.Connect, self string) error {
	has := func(key, value string) bool {
		return slices.Contains(pk.Properties.User, packets.UserProperty{Key: key, Value: value})
	}
	switch {
	case !has(versionKey, version):
		return fmt.Errorf("member %s requires link protocol version %s; upgrade the older of the two members", self, version)
	case !has(toKey, self):
		return fmt.Errorf("reached member %s instead of the intended member; check the addresses", self)
	}
	return nil
}

// WriteHello writes the first packet of a link.
func WriteHello(w io.Writer, pk packets.Packet) error {
	b, err := pk.Append(nil, packets.V5)
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}

// ReadHello reads the first packet of a link without reading past its end.
func ReadHello[P packets.Packet](r io.Reader) (pk P, err error) {
	var head [5]byte
	first, n, size := byte(0), 0, 0
	for read := 0; n == 0 && read < len(head); read++ {
		if _, err := io.ReadFull(r, head[read:read+1]); err != nil {
			return pk, fmt.Errorf("handshake failed: %w", err)
		}
		if first, n, size, err = packets.ScanHeader(head[:read+1]); err != nil {
			return pk, fmt.Errorf("%w: %w", errNoHello, err)
		}
	}
	if packets.Type(first>>4) != pk.Type() || size > maximumHello {
		return pk, errNoHello
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return pk, fmt.Errorf("handshake failed: %w", err)
	}
	decoded, err := packets.Decode(first, body, packets.V5)
	if err != nil {
		return pk, fmt.Errorf("%w: %w", errNoHello, err)
	}
	pk, _ = decoded.(P) // the type was checked above
	return pk, nil
}
