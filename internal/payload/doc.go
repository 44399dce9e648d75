// Package payload reads binary payloads: CBOR, MessagePack, Protobuf with a schema, and Sparkplug B. The
// dashboard, rules, bridges and "linnet sub" all use it.
//
// Every format gives the same kinds of values: nil, bool, int64, uint64 above the range of int64, float64,
// string, []byte, []any and map[string]any. They share no memory with the payload, and encoding/json can
// write all of them: a float that is not a number, or infinite, is one of the strings NaN, Infinity and
// -Infinity.
package payload
