// Package revisions decides what a new revision of a file does to the configuration in effect, by the rules in
// docs/concepts/configuration-rules.md. Every way to commit a file ends in Part.Decide, which does no I/O.
package revisions

import (
	"crypto/sha256"
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// Settings is the name of the part with the settings. The others have the keys of config.SharedFile.
const Settings = "settings"

// MaxReplaced bounds the history of a part.
const MaxReplaced = 256

// Part is the committed content of one file.
type Part struct {
	Digest string `json:"digest"`
	// Replaced has the digests of earlier contents, each with the version that replaced it, and see Proposed.editID.
	Replaced map[string]uint64 `json:"replaced,omitempty"`
	// Oldest is the first version that Replaced covers.
	Oldest uint64 `json:"oldest,omitempty"`
	// Managed means that the API has changed this password file, so the nodes update their own files.
	Managed bool `json:"managed,omitempty"`
	// Deployed is the digest of the last content that came from a file.
	Deployed string `json:"deployed,omitempty"`
	// Shadowed has the users that the API has changed, each with a digest of its line in the deployed file. That line is no edit,
	// even if it reaches a node late.
	Shadowed map[string]string `json:"shadowed,omitempty"`
	// ByHand has the users in Shadowed that an edit in place has added. They belong to the edited file, and end with it.
	ByHand map[string]bool `json:"by_hand,omitempty"`
	// Displaced has the users that were in Shadowed until a file edited them. It affects no merge; see Overridden.
	Displaced map[string]UserChange `json:"displaced,omitempty"`
	// ResetAt is the version of the last Reset.
	ResetAt uint64 `json:"reset_at,omitempty"`
	// Listeners are those of the node that proposed the settings, and show what the IDs in them stand for.
	Listeners map[string]*config.ListenerAccess `json:"listeners,omitempty"`

	Content []byte `json:"-"`
}

// Digest identifies a content.
func Digest(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// IsNew reports whether a file, which a node has had since a version, is a change that the cluster has not seen. It is not if
// its content was committed at any time since then: the node has merely missed later changes.
func (p Part) IsNew(digest string, since uint64) bool {
	return digest != p.Digest && since >= p.Oldest && since >= p.Replaced[digest]
}

// MayBeRedeployed reports whether a password file may differ only in that it lacks the API's changes. After an upgrade
// from release 0.4, or a restore with another file, the deployed content is unknown.
func (p Part) MayBeRedeployed(digest string) bool {
	return p.Managed && (p.Deployed == "" || p.Deployed == digest)
}

// With returns the part with the content that a version gives it.
func (p Part) With(digest string, content []byte, version uint64) Part {
	replaced := map[string]uint64{}
	for old, at := range p.Replaced {
		if len(p.Replaced) >= MaxReplaced && at+MaxReplaced/2 < version {
			p.Oldest = max(p.Oldest, at)
		} else {
			replaced[old] = at
		}
	}
	if p.Digest != "" {
		replaced[p.Digest] = version
	}
	p.Digest, p.Content, p.Replaced = digest, content, replaced
	return p
}
