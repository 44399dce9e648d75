package coap

import (
	"slices"
	"time"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"
)

// Limits on the unfinished uploads from one port. Beyond them, the upload that has been idle
// longest is discarded, and its next block is answered with 4.08.
const (
	maxUploads     = maxLogins
	maxUploadBytes = 4 * maxPayload
	// uploadTimeout is EXCHANGE_LIFETIME (RFC 7252, 4.8.2).
	uploadTimeout = 247 * time.Second
)

// requestTag is the option that distinguishes concurrent uploads to one resource (RFC 9175, 3.2).
const requestTag message.OptionID = 292

// uploadKey identifies the blocks that belong together.
type uploadKey struct {
	session *session
	topic   string
	tags    string // see request.tags
}

// upload is a payload of which some blocks have come.
type upload struct {
	uploadKey
	contentType string
	payload     []byte
	until       time.Time
	token       string // of block 0
	size        int    // Size1 of block 0, 0 without it
	replaced    []replacedUpload
}

// uploads are those of a device, the one that has been idle longest first.
type uploads []*upload

// collect adds a block to its upload, and returns the upload. It forgets the upload after its last block.
func (all *uploads) collect(s *session, r *request) (*upload, error) {
	key := uploadKey{s, r.topic, r.tags}
	u := &upload{uploadKey: key, token: string(r.Token), size: r.size1()}
	if i := slices.IndexFunc(*all, func(other *upload) bool { return other.uploadKey == key }); i >= 0 {
		switch old := (*all)[i]; {
		case r.block1.offset() == 0:
			u.replace(old)
		case old.rejectForeign(r):
			return nil, &refusal{codes.RequestEntityIncomplete, "a later upload to this topic replaced this one; use Request-Tags"}
		default:
			u = old
		}
		*all = slices.Delete(*all, i, i+1)
	}
	if len(u.payload) != r.block1.offset() {
		return nil, &refusal{codes.RequestEntityIncomplete, "an earlier block is missing"}
	}
	if contentType := r.contentType(); u.contentType == "" {
		u.contentType = contentType
	} else if contentType != "" && contentType != u.contentType { // RFC 7959, 2.3
		return nil, &refusal{codes.RequestEntityIncomplete, "the blocks differ in Content-Format"}
	}
	if err := s.checkSize(r, u.contentType, max(len(u.payload)+len(r.Payload), r.size1())); err != nil {
		return nil, err
	}
	u.payload, u.until = append(u.payload, r.Payload...), time.Now().Add(uploadTimeout)
	if r.block1.more() {
		*all = append(*all, u)
		all.trim()
	}
	return u, nil
}

// size1 returns the size that a request announces for its upload, 0 if it announces none.
func (r *request) size1() int {
	size, _ := r.Options.GetUint32(message.Size1) // 0 without it
	return int(min(size, maxPayload+1))
}

// trim discards the uploads that have timed out or exceed the limits.
func (all *uploads) trim() {
	size := 0
	for i, u := range slices.Backward(*all) {
		if size += len(u.payload); size > maxUploadBytes || len(*all)-i > maxUploads || !time.Now().Before(u.until) {
			*all = slices.Delete(*all, 0, i+1)
			return
		}
	}
}
