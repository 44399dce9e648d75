package revisions

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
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
	errUntracked    = errors.New("it may lack the changes that the API made to users under release 0.5")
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
		p.Displaced = p.displacedBy(f.Content)
		p.Deployed, p.Shadowed, p.ByHand, p.Managed = f.Digest, nil, nil, p.Managed || StampOf(f.Content) != ""
		return p.With(f.Digest, f.Content, version), New, nil
	case f.Digest == f.Base.Digest, f.Since < p.Replaced[f.editID()]:
		return p, Behind, nil
	}
	next := p
	merged, err := next.merge(name, f, version)
	switch {
	case err != nil:
		return p, Invalid, err
	case merged.Digest == p.Digest && maps.Equal(next.Shadowed, p.Shadowed):
		return p, Included, nil
	case StampOf(f.Content) == "":
		next.Deployed = f.Digest
	}
	if next = next.With(merged.Digest, merged.Content, version); merged.Digest != f.Digest {
		next.Replaced[f.editID()] = version
	}
	return next, New, nil
}

// merge returns the part's content with the edits of a file.
func (p *Part) merge(name string, f Proposed, version uint64) (Revision, error) {
	switch {
	case isBlank(f.Content) && f.Digest != f.Base.Digest && p.hasEntries(name):
		return Revision{}, ErrEmptied
	case p.MayRevertAPI(f.Revision):
		return Revision{}, errUntracked
	case f.Base.Digest == "":
		return Revision{}, ErrMissedCommit
	case isPasswordFile(name):
		return p.mergeUsers(f.Base.Content, f.Content, version), nil
	case f.Base.Digest == p.Digest:
		return f.Revision, nil
	case name == Settings:
		merged, err := config.MergeSettings(f.Base.Content, f.Content, p.Content)
		if err != nil {
			return Revision{}, err
		}
		return SettingsOf(merged), nil
	case strings.HasSuffix(name, ".crl_file"), strings.HasPrefix(name, "access.jwt."): // a key is one value, and validation refuses an older CRL
		return f.Revision, nil
	}
	return Revision{}, ErrMissedCommit // the order of ACL rules matters
}

func isBlank(content []byte) bool { return len(bytes.TrimSpace(content)) == 0 }

// hasEntries reports whether an empty file would lose anything. Other tools leave one when they delete the only user.
func (p *Part) hasEntries(name string) bool {
	switch {
	case isPasswordFile(name):
		return len(parseUsers(p.Content).lines) > 1
	case strings.HasSuffix(name, ".acl_file"):
		return len(parseUsers(p.Content).lines) > 0
	}
	return true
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
	// Unstamped is the last Base of a password file that the node has not written itself.
	Unstamped *Revision `json:"unstamped,omitempty"`
	// Supplied is the last revision that the node has not written itself, unless that is Unstamped. See Deployed.
	Supplied *Revision `json:"supplied,omitempty"`
}

// Deployed returns the file as the operator has last supplied it, without what the node has written to it since.
func (f OwnFile) Deployed() Revision {
	if StampOf(f.Content) == "" {
		return f.Revision
	}
	return *cmp.Or(f.Supplied, f.Unstamped, &f.Revision)
}

// withContent returns the state with a content from the disk. If that has changed, the operator has supplied it.
func (f OwnFile) withContent(read Revision) OwnFile {
	if StampOf(read.Content) == "" {
		f.Supplied = nil
	} else if read.Digest != f.Digest {
		f.Supplied = &read
	}
	f.Revision = read
	return f
}

// writtenOver records that the current content is not the operator's: the node has written it over an earlier state.
func (f OwnFile) writtenOver(earlier OwnFile) OwnFile {
	switch deployed := earlier.Deployed(); {
	case deployed.Digest == "", deployed.Digest != Digest(deployed.Content): // there was no file, or its content is unknown
	case f.Unstamped != nil && f.Unstamped.Digest == deployed.Digest:
		f.Supplied = nil
	default:
		f.Supplied = &deployed
	}
	return f
}

// Observe returns the state after the node has read the file, in the given version of the part.
func (f OwnFile) Observe(name string, p Part, read Revision, version uint64) OwnFile {
	// Edits that the cluster has committed itself stay until the file changes, since the leader may yet undo that commit.
	_, v, _ := p.Decide(name, f.Edits(p), version+1)
	changed := read.Digest != f.Digest
	wasReset := f.Since < p.ResetAt || p.isUnchangedSinceReset() // that leaves no earlier content, even if the file arrives later
	needsBase := f.Base == nil || (wasReset && f.Base.Digest != f.Digest)
	settled := v == Included || (v == Current && needsBase) || (changed && v < New)
	if settled && f.Content != nil {
		f = f.settled(name, p)
	}
	f = f.withContent(read)
	if changed {
		f.Since = version
		return f.Observe(name, p, read, version)
	}
	return f
}

func (f OwnFile) settled(name string, p Part) OwnFile {
	r := f.Revision
	isNew := f.Base == nil || f.Base.Digest != r.Digest
	fromEarlierRelease := p.Managed && r.Digest == p.Digest && r.Digest != p.Deployed // those wrote no stamp
	isPlain := isPasswordFile(name) && StampOf(r.Content) == ""
	if f.Base = &r; isNew && isPlain && !fromEarlierRelease {
		f.Unstamped = &r
	}
	return f
}

// Edits returns the file as a proposal of its own edits.
func (f OwnFile) Edits(p Part) Proposed {
	base, stamp := f.Base, StampOf(f.Content)
	redeployed := f.Unstamped == nil && p.Managed && f.Digest == p.Deployed
	switch {
	case base == nil, redeployed && StampOf(base.Content) != "":
		base = &f.Revision
	case !redeployed && stamp == StampOf(base.Content):
	case stamp == "" && f.Unstamped != nil:
		base = f.Unstamped
	default:
		base = new(Revision)
	}
	if replacesStamped := stamp == "" && f.Base != nil && StampOf(f.Base.Content) != ""; replacesStamped {
		base = p.withAddedByHand(base, f.Base.Content, f.Content)
	}
	return Proposed{f.Revision, f.Since, base}
}

// Deployment is like edits for a file that a majority has. If it is not known what the file was edited from, it counts as an edit of
// the committed content.
func (f OwnFile) Deployment(p Part) Proposed {
	e := f.Edits(p)
	if unknown := f.Base == nil || e.Base.Digest == ""; unknown && StampOf(f.Content) == "" && !p.MayBeRedeployed(f.Digest) {
		e.Base = &Revision{p.Content, p.Digest}
	}
	return e
}

// Override returns the file as a replacement of the given version.
func (f OwnFile) Override(version uint64) Proposed {
	return Proposed{Revision: f.Revision, Since: version}
}

// LacksOnlyChanges reports whether the node can write the cluster's users to the file without losing an edit.
func (f OwnFile) LacksOnlyChanges(name string, p Part) bool {
	if !p.Managed || p.Matches(f.Revision) {
		return p.MayRevertAPI(f.Revision) // it lacks only the stamp
	}
	_, v, _ := p.Decide(name, f.Edits(p), 0)
	return v < New && (f.Base != nil || !p.IsNew(f.Digest, f.Since) || f.Digest == p.Deployed)
}

// Overwritten returns the state after the node has done so.
func (f OwnFile) Overwritten(name string, p Part, version uint64) OwnFile {
	written := Revision{p.Content, p.Digest}
	if StampOf(p.Content) == "" { // after an override, or a change by an earlier release
		written = withStamp(p.Content, version)
	}
	f = f.Observe(name, p, written, version).writtenOver(f)
	f.Base = &written
	return f
}
