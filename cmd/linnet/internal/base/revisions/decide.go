package revisions

import (
	"bytes"
	"cmp"
	"errors"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
)

// Revision is one content of a file. The digest of the settings omits what may differ between nodes.
type Revision struct {
	Content []byte `json:"content"`
	Digest  string `json:"digest"`
}

// Of returns the revision with a content.
func Of(content []byte) Revision { return Revision{content, Digest(content)} }

// Proposed is a file that may change a Part.
type Proposed struct {
	Revision
	Since uint64 `json:"since"` // see Part.IsNew
	// Base is the revision that the file was edited from, and has no digest if that is unknown. Without a Base, the file replaces
	// the part as a whole: it is the first one, an override, or from a node of release 0.5.
	Base *Revision `json:"base,omitempty"`
}

// editID is listed in Part.Replaced for edits that were merged, so that they apply only once.
func (f Proposed) editID() string { return Digest([]byte(f.Base.Digest + f.Digest)) }

// Verdict is how a file relates to the committed part.
type Verdict int

// The verdicts, from those that need no commit to those that do.
const (
	Current  Verdict = iota // it has the same content
	Behind                  // it differs only in that it has missed changes
	Included                // it has edits, but the part has them already
	New                     // it has edits to commit
	Invalid                 // it has edits that only an override can commit
)

// The reasons for Invalid.
var (
	ErrMissedCommit = errors.New("it was edited from a version that is not the current one")
	errNotMoved     = errors.New("the users that the API has changed in it must be moved first, once all data nodes are upgraded")
	ErrEmptied      = errors.New("it has become empty")
)

// Decide returns the part that results from a file in the given version. The error is the reason for Invalid.
func (p Part) Decide(name string, f Proposed, version uint64) (Part, Verdict, error) {
	switch {
	case f.Digest == p.Digest:
		return p, Current, nil
	case !p.IsNew(f.Digest, f.Since):
		return p, Behind, nil
	case f.Base == nil, p.Digest == "":
		p.managedUsers = managedUsers{}
		return p.With(f.Digest, f.Content, version), New, nil
	case f.Digest == f.Base.Digest, f.Since < p.Replaced[f.editID()], p.Managed && f.Digest == p.Deployed:
		return p, Behind, nil
	}
	merged, err := p.merge(name, f)
	switch {
	case err != nil:
		return p, Invalid, err
	case merged.Digest == p.Digest:
		return p, Included, nil
	}
	next := p.With(merged.Digest, merged.Content, version)
	if merged.Digest != f.Digest {
		next.Replaced[f.editID()] = version
	}
	return next, New, nil
}

// merge returns the part's content with the edits of a file. Only the settings are ever combined.
func (p Part) merge(name string, f Proposed) (Revision, error) {
	switch {
	case p.isEmptiedBy(name, f.Content):
		return Revision{}, ErrEmptied
	case p.Managed:
		return Revision{}, errNotMoved
	case f.Base.Digest == p.Digest, p.isUnchangedSince(p.MovedAt):
		return f.Revision, nil
	case f.Base.Digest == "":
		return Revision{}, ErrMissedCommit
	case name == Settings:
		merged, err := config.MergeSettings(f.Base.Content, f.Content, p.Content)
		if err != nil {
			return Revision{}, err
		}
		return SettingsOf(merged), nil
	case strings.HasSuffix(name, ".crl_file"), strings.HasPrefix(name, "access.jwt."): // a key is one value, and validation refuses an older CRL
		return f.Revision, nil
	}
	return Revision{}, ErrMissedCommit // it may have a user or a rule that was removed meanwhile
}

func isBlank(content []byte) bool { return len(bytes.TrimSpace(content)) == 0 }

func isPasswordFile(name string) bool { return strings.HasSuffix(name, ".password_file") }

// isEmptiedBy reports whether a content is empty, and would lose anything. Other tools leave such a file when they delete the only user.
func (p Part) isEmptiedBy(name string, content []byte) bool {
	switch {
	case !isBlank(content), isBlank(p.Content):
		return false
	case isPasswordFile(name):
		return len(entriesOf(p.Content)) > 1
	case strings.HasSuffix(name, ".acl_file"):
		return len(entriesOf(p.Content)) > 0
	}
	return true
}

// entriesOf returns the lines other than comments, by the text before their first colon.
func entriesOf(content []byte) map[string]string {
	entries := map[string]string{}
	for line := range strings.Lines(string(textfile.Lines(content))) {
		if !strings.HasPrefix(line, "#") && strings.TrimSpace(line) != "" {
			name, _, _ := strings.Cut(line, ":")
			entries[name] += strings.TrimSuffix(line, "\n") + "\n"
		}
	}
	return entries
}

// SettingsOf returns the settings that a cluster commits.
func SettingsOf(cfg *config.Config) Revision {
	return Revision{[]byte(cfg.CommittedSettings()), Digest([]byte(cfg.ComparableSettings()))}
}

// OwnFile is what a node remembers about one of its files, also across restarts.
type OwnFile struct {
	Revision
	Since uint64 `json:"since"` // the committed version when the node first saw this content
	// Base is the last revision whose edits the cluster has. It is nil until there is one.
	Base *Revision `json:"base,omitempty"`
}

// Observe returns the state after the node has read the file, in the given version of the part.
func (f OwnFile) Observe(name string, p Part, read Revision, version uint64) OwnFile {
	// Edits that the cluster has committed itself stay until the file changes, since the leader may yet undo that commit.
	_, v, _ := p.Decide(name, f.Edits(), version+1)
	changed := read.Digest != f.Digest
	wasReset := f.Since < p.ResetAt || p.isUnchangedSince(p.ResetAt) // that leaves no earlier content, even if the file arrives later
	needsBase := f.Base == nil || (wasReset && f.Base.Digest != f.Digest)
	settled := v == Included || (v == Current && needsBase) || (changed && v < New)
	if settled && f.Content != nil {
		f.Base = new(f.Revision)
	}
	f.Revision = read
	if changed {
		f.Since = version
		return f.Observe(name, p, read, version)
	}
	return f
}

// Edits returns the file as a proposal of its own edits.
func (f OwnFile) Edits() Proposed {
	return Proposed{f.Revision, f.Since, cmp.Or(f.Base, &f.Revision)}
}

// Deployment is like Edits for a file that a majority has. If it is not known what the file was edited from, it counts as an edit of
// the committed content.
func (f OwnFile) Deployment(p Part) Proposed {
	e := f.Edits()
	if f.Base == nil || f.Base.Digest == "" {
		e.Base = &Revision{p.Content, p.Digest}
	}
	return e
}

// Override returns the file as a replacement of the given version.
func (f OwnFile) Override(version uint64) Proposed {
	return Proposed{Revision: f.Revision, Since: version}
}
