// Package revisions decides what a new revision of a file does to the configuration in effect, by the rules in
// docs/guides/configuration.md. Every way to commit a file ends in Part.Decide, which does no I/O.
package revisions

import (
	"bytes"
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
	managedUsers
	// MovedAt is the version in which the API's changes were moved out of this password file; see Part.Moved.
	MovedAt uint64 `json:"moved_at,omitempty"`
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

// isUnchangedSince reports whether the part has the content that a version other than 0 gave it.
func (p Part) isUnchangedSince(version uint64) bool {
	for _, replacedAt := range p.Replaced {
		if replacedAt > version {
			return false
		}
	}
	return version > 0
}

// Compare compares the part with the content of its file.
func (p Part) Compare(name, path string, content []byte) config.Drift {
	if bytes.Equal(p.Content, content) {
		return config.Drift{}
	}
	return config.Drift{Differences: []config.Difference{{ID: name, Path: path, RunTime: "(another version)", File: "(not applied)"}}}
}
