package sparkplug

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// timestampField is the number of Payload.timestamp in sparkplug_b.proto: milliseconds since 1970, UTC.
const timestampField = 1

// withTimestamp returns a copy of a payload with a new timestamp and all other fields unchanged. A payload
// that is empty, is not valid Protobuf, or has another type in that field is returned as it is.
func withTimestamp(payload []byte, now time.Time) []byte {
	if len(payload) == 0 {
		return payload
	}
	stamped := protowire.AppendTag(nil, timestampField, protowire.VarintType)
	stamped = protowire.AppendVarint(stamped, uint64(now.UnixMilli()))
	for rest := payload; len(rest) > 0; {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 || number == timestampField && kind != protowire.VarintType {
			return payload
		}
		if number != timestampField {
			stamped = append(stamped, rest[:size]...)
		}
		rest = rest[size:]
	}
	return stamped
}
