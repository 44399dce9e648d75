package coap

import (
	"crypto/sha256"
	"slices"
)

// Block 0 replaces an unfinished upload with the same key (RFC 7959, 2.5). Either the device has started
// over, or it runs two uploads at once without Request-Tags, and blocks of the replaced upload are still to
// come. Those must not be added to the new one. Neither tokens nor Size1, which is an estimate (RFC 7959, 4),
// identify an upload, so a block is refused only if it matches a replaced upload and not the current one.

// maxReplaced is how many of its predecessors an upload remembers.
const maxReplaced = 4

// replacedUpload is what is needed to recognize the remaining blocks of an upload that was replaced.
type replacedUpload struct {
	token    string
	size     int
	received int               // the offset of its next block
	digest   [sha256.Size]byte // of what was received
}

// replace records that u takes the place of an unfinished upload.
func (u *upload) replace(old *upload) {
	u.replaced = append(old.replaced, replacedUpload{old.token, old.size, len(old.payload), sha256.Sum256(old.payload)})
	u.replaced = u.replaced[max(0, len(u.replaced)-maxReplaced):]
}

// rejectForeign reports whether a block belongs to an upload that u has replaced. It then forgets that
// upload, whose sender gives up, so a device that was mistaken for that sender succeeds when it tries again.
func (u *upload) rejectForeign(r *request) bool {
	i := slices.IndexFunc(u.replaced, func(old replacedUpload) bool { return old.matchesToken(u, r) || old.matchesSize(u, r) })
	if i >= 0 {
		u.replaced = slices.Delete(u.replaced, i, i+1)
	}
	return i >= 0
}

// matchesToken recognizes a sender that uses one token for all blocks. A device that counts its tokens may
// reuse that one after a reboot, but if it has sent the same bytes again, nothing can be mixed.
func (old *replacedUpload) matchesToken(current *upload, r *request) bool {
	token := string(r.Token)
	return token == old.token && token != current.token && r.block1.offset() == old.received && sha256.Sum256(current.payload) != old.digest
}

// matchesSize recognizes a sender by the Size1 of the block, or by where its last block ends.
func (old *replacedUpload) matchesSize(current *upload, r *request) bool {
	size := r.size1()
	if !r.block1.more() {
		size = r.block1.offset() + len(r.Payload)
	}
	return size != 0 && size == old.size && size != current.size
}
