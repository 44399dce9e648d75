package replica

import (
	"bytes"
	"errors"
	"maps"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// This file decides what a node's file does to the committed configuration, by the rules in docs/configuration-rules.md. It does
// no I/O, so that TestRulesInCluster can search sequences of events. Every way to commit a file ends in part.decide.

// revision is one content of a file. The digest of the settings omits what may differ between nodes.
type revision struct {
	Content []byte `json:"content"`
	Digest  string `json:"digest"`
}

func revisionOf(content []byte) revision { return revision{content, digest(content)} }

// proposed is a file in a Proposal.
type proposed struct {
	revision
	Since uint64 `json:"since"` // see part.isNew
	// Base is the revision that the file was edited from, and has no digest if that is unknown. Without a Base, the file replaces
	// the part as a whole: it is the first one, an override, or from a node of release 0.5.
	Base *revision `json:"base,omitempty"`
}

// editID is listed in part.Replaced for edits that were merged, so that they apply only once.
func (f proposed) editID() string { return digest([]byte(f.Base.Digest + f.Digest)) }

// verdict is how a file relates to the committed part.
type verdict int

const (
	fileCurrent  verdict = iota // it has the same content
	fileBehind                  // it differs only in that it has missed changes
	fileIncluded                // it has edits, but the part has them already
	fileNew                     // it has edits to commit
	fileInvalid                 // it has edits that only an override can commit
)

var (
	errMissedCommit = errors.New("it was edited from a version that is not the cluster's")
	errUntracked    = errors.New("it may lack the changes that the API made to users under release 0.5")
	errEmptied      = errors.New("it has become empty")
)

// decide returns the part that results from a file in the given version. The error is the reason for fileInvalid.
func (p part) decide(name string, f proposed, version uint64) (part, verdict, error) {
	switch {
	case f.Digest == p.Digest:
		return p, fileCurrent, nil
	case !p.isNew(f.Digest, f.Since):
		return p, fileBehind, nil
	case f.Base == nil, p.Digest == "":
		p.Deployed, p.Shadowed, p.Managed = f.Digest, nil, p.Managed || stampOf(f.Content) != ""
		return p.with(f.Digest, f.Content, version), fileNew, nil
	case f.Digest == f.Base.Digest, f.Since < p.Replaced[f.editID()]:
		return p, fileBehind, nil
	}
	next := p
	merged, err := next.merge(name, f, version)
	switch {
	case err != nil:
		return p, fileInvalid, err
	case merged.Digest == p.Digest && maps.Equal(next.Shadowed, p.Shadowed):
		return p, fileIncluded, nil
	case stampOf(f.Content) == "":
		next.Deployed = f.Digest
	}
	if next = next.with(merged.Digest, merged.Content, version); merged.Digest != f.Digest {
		next.Replaced[f.editID()] = version
	}
	return next, fileNew, nil
}

// merge returns the part's content with the edits of a file.
func (p *part) merge(name string, f proposed, version uint64) (revision, error) {
	isUsers := isPasswordFile(name)
	deletesLastUser := isUsers && len(parseUsers(f.Base.Content).lines) <= 1
	switch {
	case p.mayRevertAPI(f.revision):
		return revision{}, errUntracked
	case f.Base.Digest == "":
		return revision{}, errMissedCommit
	case len(bytes.TrimSpace(f.Content)) == 0 && !deletesLastUser:
		return revision{}, errEmptied
	case isUsers:
		return p.mergeUsers(f.Base.Content, f.Content, version), nil
	case f.Base.Digest == p.Digest:
		return f.revision, nil
	case name == settingsPart:
		merged, err := config.MergeSettings(f.Base.Content, f.Content, p.content)
		if err != nil {
			return revision{}, err
		}
		return settingsOf(merged), nil
	case strings.HasSuffix(name, ".crl_file"), strings.HasPrefix(name, "access.jwt."): // a key is one value, and validation refuses an older CRL
		return f.revision, nil
	}
	return revision{}, errMissedCommit // the order of ACL rules matters
}

func settingsOf(cfg *config.Config) revision {
	return revision{[]byte(cfg.CommittedSettings()), digest([]byte(cfg.ComparableSettings()))}
}

// ownFile is what a node remembers about one of its files, also across restarts.
type ownFile struct {
	revision
	Since uint64 `json:"since"` // the committed version when the node first saw this content
	// Base is the last revision whose edits the cluster has. It is nil until there is one.
	Base *revision `json:"base,omitempty"`
	// Unstamped is the last Base of a password file that the node has not written itself.
	Unstamped *revision `json:"unstamped,omitempty"`
}

// observe returns the state after the node has read the file, in the given version of the part.
func (f ownFile) observe(name string, p part, read revision, version uint64) ownFile {
	// Edits that the cluster has committed itself stay until the file changes, since the leader may yet undo that commit.
	_, v, _ := p.decide(name, f.edits(p), version+1)
	changed := read.Digest != f.Digest
	settled := v == fileIncluded || v == fileCurrent && f.Base == nil
	if settled = settled || changed && v < fileNew; settled && f.Content != nil {
		f = f.settled(name, p)
	}
	if f.revision = read; changed {
		f.Since = version
		return f.observe(name, p, read, version)
	}
	return f
}

func (f ownFile) settled(name string, p part) ownFile {
	r := f.revision
	isNew := f.Base == nil || f.Base.Digest != r.Digest
	fromEarlierRelease := p.Managed && r.Digest == p.Digest && r.Digest != p.Deployed // those wrote no stamp
	isPlain := isPasswordFile(name) && stampOf(r.Content) == ""
	if f.Base = &r; isNew && isPlain && !fromEarlierRelease {
		f.Unstamped = &r
	}
	return f
}

// edits returns the file as a proposal of its own edits.
func (f ownFile) edits(p part) proposed {
	base, stamp := f.Base, stampOf(f.Content)
	redeployed := f.Unstamped == nil && p.Managed && f.Digest == p.Deployed
	switch {
	case base == nil, redeployed && stampOf(base.Content) != "":
		base = &f.revision
	case !redeployed && stamp == stampOf(base.Content):
	case stamp == "" && f.Unstamped != nil:
		base = f.Unstamped
	default:
		base = new(revision)
	}
	return proposed{f.revision, f.Since, base}
}

// deployment is like edits for a file that a majority has. If it is not known what the file was edited from, it counts as an edit of
// the committed content.
func (f ownFile) deployment(p part) proposed {
	e := f.edits(p)
	if unknown := f.Base == nil || e.Base.Digest == ""; unknown && stampOf(f.Content) == "" && !p.mayBeRedeployed(f.Digest) {
		e.Base = &revision{p.content, p.Digest}
	}
	return e
}

// override returns the file as a replacement of the given version.
func (f ownFile) override(version uint64) proposed {
	return proposed{revision: f.revision, Since: version}
}

// lacksOnlyChanges reports whether the node can write the cluster's users to the file without losing an edit.
func (f ownFile) lacksOnlyChanges(name string, p part) bool {
	if !p.Managed || p.matches(f.revision) {
		return p.mayRevertAPI(f.revision) // it lacks only the stamp
	}
	_, v, _ := p.decide(name, f.edits(p), 0)
	return v < fileNew && (f.Base != nil || !p.isNew(f.Digest, f.Since) || f.Digest == p.Deployed)
}

// overwritten returns the state after the node has done so.
func (f ownFile) overwritten(name string, p part, version uint64) ownFile {
	written := revision{p.content, p.Digest}
	if stampOf(p.content) == "" { // after an override, or a change by an earlier release
		written = withStamp(p.content, version)
	}
	f = f.observe(name, p, written, version)
	f.Base = &written
	return f
}
