package packets

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
)

// UserProperty is one name-value pair of an application.
type UserProperty struct{ Key, Value string }

// Properties holds the MQTT 5.0 properties of any packet. A field is sent if
// it is not zero, or if [Properties.Set] marked it, so that a zero with a
// meaning can be sent. Packets of MQTT 3 ignore it.
type Properties struct {
	ContentType            string
	ResponseTopic          string
	CorrelationData        []byte
	SubscriptionIDs        []uint32
	User                   []UserProperty
	AssignedClientID       string
	AuthenticationMethod   string
	AuthenticationData     []byte
	ResponseInformation    string
	ServerReference        string
	ReasonString           string
	MessageExpiryInterval  uint32 // seconds
	SessionExpiryInterval  uint32 // seconds
	WillDelayInterval      uint32 // seconds
	MaximumPacketSize      uint32 // bytes
	ServerKeepAlive        uint16 // seconds
	ReceiveMaximum         uint16
	TopicAliasMaximum      uint16
	TopicAlias             uint16
	PayloadFormatIndicator byte

	RequestProblemInformation     byte
	RequestResponseInformation    byte
	MaximumQoS                    byte
	RetainAvailable               byte
	WildcardSubscriptionAvailable byte
	SubscriptionIDAvailable       byte
	SharedSubscriptionAvailable   byte

	marked uint64 // bit per PropertyID: seen on the wire, or Set
}

// Has reports whether the property was on the wire, is marked or is not zero.
func (p *Properties) Has(id PropertyID) bool {
	if id >= 64 {
		return false
	}
	if p.marked&(1<<id) != 0 {
		return true
	}
	switch propertyTable[id].kind {
	case kindByte, kindUint16, kindUint32:
		return p.number(id) != 0
	case kindText:
		return *p.textField(id) != ""
	case kindBinary:
		return len(*p.binaryField(id)) > 0
	case kindVarint:
		return len(p.SubscriptionIDs) > 0
	case kindPair:
		return len(p.User) > 0
	case kindNone:
	}
	return false
}

// Set marks the property: it is sent even if its value is zero. For User
// Properties and Subscription Identifiers, only what their slices hold is sent.
func (p *Properties) Set(id PropertyID) {
	if id < 64 && propertyTable[id].kind != kindNone {
		p.marked |= 1 << id
	}
}

// Unset removes the property: its mark and its value.
func (p *Properties) Unset(id PropertyID) {
	if id >= 64 {
		return
	}
	p.marked &^= 1 << id
	switch propertyTable[id].kind {
	case kindByte, kindUint16, kindUint32:
		p.setNumber(id, 0)
	case kindText:
		*p.textField(id) = ""
	case kindBinary:
		*p.binaryField(id) = nil
	case kindVarint:
		p.SubscriptionIDs = nil
	case kindPair:
		p.User = nil
	case kindNone:
	}
}

// Reset removes all properties.
func (p *Properties) Reset() { *p = Properties{} }

// resetKeep removes all properties and keeps the memory of the slices.
func (p *Properties) resetKeep() {
	ids, user := p.SubscriptionIDs[:0], p.User[:0]
	*p = Properties{SubscriptionIDs: ids, User: user}
}

// Clone returns a copy that shares no memory with p.
func (p *Properties) Clone() Properties {
	c := *p
	for _, s := range [...]*string{
		&c.ContentType, &c.ResponseTopic, &c.AssignedClientID, &c.AuthenticationMethod,
		&c.ResponseInformation, &c.ServerReference, &c.ReasonString,
	} {
		*s = strings.Clone(*s)
	}
	c.CorrelationData = slices.Clone(p.CorrelationData)
	c.AuthenticationData = slices.Clone(p.AuthenticationData)
	c.SubscriptionIDs = slices.Clone(p.SubscriptionIDs)
	c.User = slices.Clone(p.User)
	for i, u := range c.User {
		c.User[i] = UserProperty{strings.Clone(u.Key), strings.Clone(u.Value)}
	}
	return c
}

// present returns the bit set of the properties to encode in a packet of type t.
func (p *Properties) present(t Type) uint64 {
	set := p.marked | p.presentInMessage()
	if t != TypePublish {
		set |= p.presentElsewhere()
	}
	return set & propertiesOf[t]
}

func (p *Properties) presentInMessage() (set uint64) {
	if p.PayloadFormatIndicator != 0 {
		set |= 1 << PropPayloadFormatIndicator
	}
	if p.MessageExpiryInterval != 0 {
		set |= 1 << PropMessageExpiryInterval
	}
	if p.ContentType != "" {
		set |= 1 << PropContentType
	}
	if p.ResponseTopic != "" {
		set |= 1 << PropResponseTopic
	}
	if len(p.CorrelationData) > 0 {
		set |= 1 << PropCorrelationData
	}
	if len(p.SubscriptionIDs) > 0 {
		set |= 1 << PropSubscriptionID
	}
	if p.TopicAlias != 0 {
		set |= 1 << PropTopicAlias
	}
	if len(p.User) > 0 {
		set |= 1 << PropUser
	}
	return set
}

func (p *Properties) presentElsewhere() (set uint64) {
	for id := PropSessionExpiryInterval; id <= PropSharedSubscriptionAvailable; id++ {
		if p.Has(id) {
			set |= 1 << id
		}
	}
	return set
}

// Empty reports whether a packet of type t with these properties sends none.
func (p *Properties) Empty(t Type) bool { return p.present(t) == 0 }

// Decode reads the Property Length and the properties of a packet of type t at
// the start of b and returns how many bytes they took. In PUBLISH the strings
// and byte slices are views of b, and the slices in p are reused; elsewhere
// they are copies. p is overwritten.
func (p *Properties) Decode(b []byte, t Type) (n int, err error) {
	if t == TypePublish {
		p.resetKeep()
	} else {
		p.Reset()
	}
	size, n := scanVarint(b)
	if n <= 0 {
		return 0, malformed("Property Length of %s is malformed", t)
	}
	if int(size) > len(b)-n {
		return 0, malformed("properties of %s are longer than the packet", t)
	}
	n += int(size)
	for rest := b[n-int(size) : n]; len(rest) > 0; {
		m, err := p.decodeOne(rest, t)
		if err != nil {
			return 0, err
		}
		rest = rest[m:]
	}
	return n, nil
}

// decodeOne reads the property at the start of b and returns its length.
func (p *Properties) decodeOne(b []byte, t Type) (n int, err error) {
	id := PropertyID(b[0]) // every identifier of MQTT 5.0 fits into one byte
	if id >= 64 || propertyTable[id].packets&(1<<t) == 0 {
		return 0, malformed("%s with property 0x%02X", t, byte(id)) // section 2.2.2.2
	}
	if p.marked&(1<<id) != 0 && !id.repeats(t) {
		return 0, protocolError("%s with property 0x%02X twice", t, byte(id))
	}
	p.marked |= 1 << id
	copied := t != TypePublish
	switch propertyTable[id].kind {
	case kindText:
		n, err = p.decodeText(b[1:], id, copied)
	case kindBinary:
		n, err = p.decodeBinary(b[1:], id, copied)
	case kindPair:
		n, err = p.decodePair(b[1:], copied)
	case kindVarint:
		n, err = p.decodeSubscriptionID(b[1:])
	default:
		n, err = p.decodeNumber(b[1:], id)
	}
	return n + 1, err
}

func (p *Properties) decodeNumber(b []byte, id PropertyID) (n int, err error) {
	var v uint32
	switch kind := propertyTable[id].kind; {
	case kind == kindByte && len(b) >= 1:
		v, n = uint32(b[0]), 1
	case kind == kindUint16 && len(b) >= 2:
		v, n = uint32(binary.BigEndian.Uint16(b)), 2
	case kind == kindUint32 && len(b) >= 4:
		v, n = binary.BigEndian.Uint32(b), 4
	default:
		return 0, cutShort(id)
	}
	p.setNumber(id, v)
	return n, id.checkNumber(v)
}

func (p *Properties) decodeSubscriptionID(b []byte) (n int, err error) {
	v, n := scanVarint(b)
	if n <= 0 {
		return 0, malformed("%s is malformed", PropSubscriptionID)
	}
	if len(p.SubscriptionIDs) == cap(p.SubscriptionIDs) {
		p.SubscriptionIDs = slices.Grow(p.SubscriptionIDs, 1+PropSubscriptionID.countIn(b[n:]))
	}
	p.SubscriptionIDs = append(p.SubscriptionIDs, v)
	return n, PropSubscriptionID.checkNumber(v)
}

func (p *Properties) decodeText(b []byte, id PropertyID, copied bool) (n int, err error) {
	s, n, err := scanText(b, id, copied)
	if err != nil {
		return 0, err
	}
	*p.textField(id) = s
	return n, id.checkText(s)
}

func (p *Properties) decodeBinary(b []byte, id PropertyID, copied bool) (n int, err error) {
	data, n := scanBinary(b)
	if n == 0 {
		return 0, cutShort(id)
	}
	if copied {
		data = copyBytes(data)
	}
	*p.binaryField(id) = data
	return n, nil
}

func (p *Properties) decodePair(b []byte, copied bool) (n int, err error) {
	key, n, err := scanText(b, PropUser, copied)
	if err != nil {
		return 0, err
	}
	value, m, err := scanText(b[n:], PropUser, copied)
	if err != nil {
		return 0, err
	}
	n += m
	if len(p.User) == cap(p.User) {
		p.User = slices.Grow(p.User, 1+PropUser.countIn(b[n:]))
	}
	p.User = append(p.User, UserProperty{key, value})
	return n, nil
}

// countIn returns how often the property occurs in b, a sequence of properties, up to the
// first that is cut short. Slices are sized once: growing one step by step would leave
// several times the packet's size to the garbage collector.
func (id PropertyID) countIn(b []byte) (n int) {
	for len(b) > 0 {
		size := valueSize(PropertyID(b[0]), b[1:])
		if size == 0 {
			break
		}
		if PropertyID(b[0]) == id {
			n++
		}
		b = b[1+size:]
	}
	return n
}

// valueSize returns how many bytes the value of a property at the start of b takes, 0 if it
// is cut short or the property unknown.
func valueSize(id PropertyID, b []byte) (n int) {
	if id >= 64 {
		return 0
	}
	switch propertyTable[id].kind {
	case kindByte:
		n = 1
	case kindUint16:
		n = 2
	case kindUint32:
		n = 4
	case kindVarint:
		_, n = scanVarint(b)
	case kindText, kindBinary:
		_, n = scanBinary(b)
	case kindPair:
		_, key := scanBinary(b)
		if _, value := scanBinary(b[key:]); key > 0 && value > 0 {
			n = key + value
		}
	case kindNone:
	}
	if n > len(b) {
		return 0
	}
	return max(0, n)
}

// scanText returns the string at the start of b and the bytes it took.
func scanText(b []byte, id PropertyID, copied bool) (s string, n int, err error) {
	text, n := scanBinary(b)
	if n == 0 {
		return "", 0, cutShort(id)
	}
	if !validText(text) {
		return "", 0, malformed("%s is not valid UTF-8", id)
	}
	if copied {
		return string(text), n, nil
	}
	return view(text), n, nil
}

func cutShort(id PropertyID) error { return malformed("%s is truncated", id) }

// Append appends the Property Length and those properties that a packet of
// type t may carry, in the order of their identifiers; others are left out.
// TypeWill stands for the Will Properties. A value that cannot be sent gives an
// error and dst unchanged.
func (p *Properties) Append(dst []byte, t Type) ([]byte, error) {
	set := p.present(t)
	if set == 0 {
		return append(dst, 0), nil
	}
	size, err := p.measure(set, t)
	if err != nil {
		return dst, err
	}
	dst = slices.Grow(dst, varintSize(size)+size)
	return p.appendSet(appendVarint(dst, uint32(size)), set), nil
}

// measure checks the properties in set and returns how many bytes they take.
func (p *Properties) measure(set uint64, t Type) (size int, err error) {
	for ; set != 0; set &= set - 1 {
		n, err := p.measureOne(PropertyID(bits.TrailingZeros64(set)), t)
		if err != nil {
			return 0, err
		}
		if size += n; size > maxRemainingLength {
			return 0, tooLong()
		}
	}
	return size, nil
}

func (p *Properties) measureOne(id PropertyID, t Type) (size int, err error) {
	switch propertyTable[id].kind {
	case kindByte:
		return 2, id.checkNumber(p.number(id))
	case kindUint16:
		return 3, id.checkNumber(p.number(id))
	case kindUint32:
		return 5, id.checkNumber(p.number(id))
	case kindText:
		s := *p.textField(id)
		if err := textError(s, id.String()); err != nil {
			return 0, err
		}
		return 3 + len(s), id.checkText(s)
	case kindBinary:
		b := *p.binaryField(id)
		return 3 + len(b), binaryError(b, id.String())
	case kindVarint:
		return p.measureSubscriptionIDs(t)
	default:
		return p.measureUser()
	}
}

func (p *Properties) measureSubscriptionIDs(t Type) (size int, err error) {
	if len(p.SubscriptionIDs) > 1 && !PropSubscriptionID.repeats(t) {
		return 0, protocolError("%s with more than one %s", t, PropSubscriptionID)
	}
	for _, v := range p.SubscriptionIDs {
		if v == 0 || v > maxRemainingLength {
			return 0, protocolError("%s is %d", PropSubscriptionID, v)
		}
		size += 1 + varintSize(int(v))
	}
	return size, nil
}

func (p *Properties) measureUser() (size int, err error) {
	for i := range p.User {
		u := &p.User[i]
		if err := textError(u.Key, "key of User Property"); err != nil {
			return 0, err
		}
		if err := textError(u.Value, "value of User Property"); err != nil {
			return 0, err
		}
		size += 5 + len(u.Key) + len(u.Value)
	}
	return size, nil
}

// appendSet appends the properties in set, which measure has checked.
func (p *Properties) appendSet(dst []byte, set uint64) []byte {
	for ; set != 0; set &= set - 1 {
		id := PropertyID(bits.TrailingZeros64(set))
		switch propertyTable[id].kind {
		case kindByte:
			dst = append(dst, byte(id), *p.byteField(id))
		case kindUint16:
			dst = binary.BigEndian.AppendUint16(append(dst, byte(id)), *p.uint16Field(id))
		case kindUint32:
			dst = binary.BigEndian.AppendUint32(append(dst, byte(id)), *p.uint32Field(id))
		case kindText:
			dst = appendString(append(dst, byte(id)), *p.textField(id))
		case kindBinary:
			dst = appendBinary(append(dst, byte(id)), *p.binaryField(id))
		case kindVarint:
			for _, v := range p.SubscriptionIDs {
				dst = appendVarint(append(dst, byte(id)), v)
			}
		default:
			for i := range p.User {
				dst = appendString(append(dst, byte(id)), p.User[i].Key)
				dst = appendString(dst, p.User[i].Value)
			}
		}
	}
	return dst
}
