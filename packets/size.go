package packets

import "unsafe"

// DecodedSize returns an upper bound on the memory, in bytes, that a packet's parts take
// once decoded, besides its body: a User Property of five bytes becomes two strings. The
// body need not be valid. The payload of a PUBLISH is not counted, since it is not copied.
func DecodedSize(first byte, body []byte, v Version) int {
	const (
		pair   = int(unsafe.Sizeof(UserProperty{}))
		filter = int(unsafe.Sizeof(Subscription{}))
	)
	if Type(first>>4) != TypePublish {
		return len(body) * max((pair+4)/5, (filter+2)/3) // the minimum wire sizes of a User Property and a Topic Filter
	}
	if v < V5 {
		return 0
	}
	_, n := scanBinary(body)
	if first&0x06 != 0 {
		n += 2
	}
	size, _ := scanVarint(body[min(n, len(body)):])
	return min(int(size), len(body)) * ((pair + 4) / 5)
}
