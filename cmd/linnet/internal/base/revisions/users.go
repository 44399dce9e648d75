package revisions

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Once the API has changed a password file, each broker or node writes the users in effect to its own file. A comment, the stamp, then shows
// whether the next content is an edit of that file, or of the one that was deployed before.
const StampPrefix = "# linnet: keep this line; it marks run-time change "

func isPasswordFile(name string) bool { return strings.HasSuffix(name, ".password_file") }

// StampOf returns the version in a file's stamp, or "".
func StampOf(content []byte) string {
	after, isFirstLine := bytes.CutPrefix(content, []byte(StampPrefix))
	if !isFirstLine {
		_, after, _ = bytes.Cut(content, []byte("\n"+StampPrefix))
	}
	version, _, _ := bytes.Cut(after, []byte("\n"))
	return string(bytes.TrimSpace(version))
}

// userLines is a password file that may be invalid. Merging keeps bad and repeated lines, for validation to report.
type userLines struct {
	order []string          // usernames and comments, without the stamp
	lines map[string]string // by username
}

func parseUsers(content []byte) userLines {
	u := userLines{lines: map[string]string{}}
	for line := range strings.Lines(string(textfile.Lines(content))) {
		line = strings.TrimSuffix(line, "\n") + "\n"
		switch name, _, _ := strings.Cut(line, ":"); {
		case strings.HasPrefix(line, StampPrefix):
		case isComment(line):
			u.order = append(u.order, line)
		default:
			u.order, u.lines[name] = append(u.order, name), u.lines[name]+line
		}
	}
	return u
}

func isComment(line string) bool {
	return strings.HasPrefix(line, "#") || strings.TrimSpace(line) == ""
}

// lineSum identifies a user's line, which is "" if the user does not exist.
func lineSum(line string) string { return Digest([]byte(line))[:16] }

// recordRunTimeEdit notes that the API, or an edit in place, replaces a user's line. It modifies the maps of p.
func (p *Part) recordRunTimeEdit(name, inEffect, line string) {
	delete(p.Displaced, name)
	p.Shadowed[name] = cmp.Or(p.Shadowed[name], lineSum(inEffect))
	if inEffect == "" {
		p.ByHand[name] = true // see asEditOfAPI
	}
	isAsDeployed := p.Shadowed[name] == lineSum(line)
	if isAsDeployed {
		delete(p.Shadowed, name)
	}
	if isAsDeployed || line == "" {
		delete(p.ByHand, name)
	}
}

// recordDeployedEdit is like recordRunTimeEdit for a deployed file.
func (p *Part) recordDeployedEdit(name, inEffect, line string) {
	if p.Shadowed[name] != "" && !p.ByHand[name] {
		p.Displaced[name] = p.changeOf(name, inEffect)
	}
	delete(p.Shadowed, name)
	delete(p.ByHand, name)
	// An adopted deletion stays on record, because a rollback would bring the user back.
	if isAdopted := p.Displaced[name].Line == lineSum(line); isAdopted && line != "" {
		delete(p.Displaced, name)
	}
}

// editable returns a copy that is not nil.
func editable[V any](m map[string]V) map[string]V { return maps.Collect(maps.All(m)) }

// mergeUsers returns the part's content with the users that differ between two files.
func (p *Part) mergeUsers(before, after []byte, version uint64) Revision {
	from, to, merged := parseUsers(before), parseUsers(after), parseUsers(p.Content)
	deployed, changed := StampOf(after) == "", false
	p.Shadowed, p.Displaced, p.ByHand = editable(p.Shadowed), editable(p.Displaced), editable(p.ByHand)
	for _, name := range slices.Concat(to.order, from.order) {
		line := to.lines[name]
		switch {
		case line == from.lines[name], deployed && p.Shadowed[name] == lineSum(line) && !p.ByHand[name]:
			continue
		case deployed:
			p.recordDeployedEdit(name, merged.lines[name], line)
		default:
			p.recordRunTimeEdit(name, merged.lines[name], line)
		}
		changed = changed || line != merged.lines[name]
		merged.order, merged.lines[name] = append(merged.order, name), line
	}
	maps.DeleteFunc(merged.lines, func(_, line string) bool { return line == "" })
	switch {
	case !maps.Equal(merged.lines, to.lines):
		if !changed {
			return Revision{p.Content, p.Digest}
		}
	case !p.Managed:
		return Of(after)
	case !changed && slices.Equal(to.order, parseUsers(p.Content).order):
		return Revision{p.Content, p.Digest}
	default:
		merged.order = to.order
	}
	content := merged.text()
	if p.Managed {
		content = fmt.Appendf(content, "%s%d\n", StampPrefix, version)
	}
	return Of(content)
}

// text empties u.
func (u userLines) text() (content []byte) {
	for _, name := range u.order {
		if isComment(name) {
			content = append(content, name...)
		}
		content = append(content, u.lines[name]...)
		delete(u.lines, name)
	}
	return content
}

// WithUsers returns the part after the API has edited its content.
func (p Part) WithUsers(content []byte, version uint64) Part {
	earlier := p
	p.Managed = true
	merged := p.mergeUsers(p.Content, slices.Concat([]byte(StampPrefix+"0\n"), textfile.Lines(content)), version)
	return p.With(merged.Digest, merged.Content, version).asEditOfAPI(earlier)
}

// asEditOfAPI records that the users that were added since an earlier state are the API's. The API edits a file in place too.
func (p Part) asEditOfAPI(earlier Part) Part {
	p.ByHand = maps.Clone(p.ByHand)
	maps.DeleteFunc(p.ByHand, func(name string, _ bool) bool { return !earlier.ByHand[name] })
	return p
}

// withAddedByHand returns the base of a deployed file, plus the users that were added by hand to the file that it replaces, and
// that it lacks. Their absence is then an edit like any other.
func (p Part) withAddedByHand(base *Revision, replaced, deployed []byte) *Revision {
	if len(p.ByHand) == 0 || base.Digest == "" {
		return base
	}
	before, after, users := parseUsers(replaced), parseUsers(deployed), parseUsers(base.Content)
	count := len(users.order)
	for _, name := range before.order {
		if p.ByHand[name] && after.lines[name] == "" {
			users.order, users.lines[name] = append(users.order, name), before.lines[name]
		}
	}
	if len(users.order) == count {
		return base
	}
	return new(Of(users.text()))
}

// maxNamedUsers limits the length of a log line.
const maxNamedUsers = 100

// WarnOfMissingUsers names the users who stay in effect although the content of a password file lacks them.
func (p Part) WarnOfMissingUsers(log *slog.Logger, path string, content []byte) {
	missing, inFile := parseUsers(p.Content).lines, parseUsers(content).lines
	maps.DeleteFunc(missing, func(name, _ string) bool { return inFile[name] != "" })
	if len(missing) == 0 {
		return
	}
	names := slices.Sorted(maps.Keys(missing))
	log.Warn("a password file lacks users from run-time changes, who can still log in, and are written to it again", "file", path,
		"users", names[:min(len(names), maxNamedUsers)], "count", len(names),
		"cure", `to remove one, run "linnet users delete NAME"; to discard all run-time changes, run "linnet config reset --to-files"`)
}

// untrackedKey is in Part.Shadowed, where it cannot be a username, if that lacks the changes that the API made under release 0.5.
// A deployed file cannot be merged with those, so the next one needs an override.
const untrackedKey = "#untracked"

// MayRevertAPI reports whether a password file may lack such changes.
func (p Part) MayRevertAPI(file Revision) bool {
	return p.Shadowed[untrackedKey] != "" && StampOf(file.Content) == ""
}

// Stamped returns the part with a stamp, if it is a password file that the API has changed under release 0.5.
func (p Part) Stamped(version uint64) (_ Part, changed bool) {
	if changedByAPI := p.Managed && p.Deployed != "" && p.Deployed != p.Digest; !changedByAPI || StampOf(p.Content) != "" {
		return p, false
	}
	stamped := withStamp(p.Content, version)
	p.Shadowed = map[string]string{untrackedKey: "0.5"}
	return p.With(stamped.Digest, stamped.Content, version), true
}

func withStamp(content []byte, version uint64) Revision {
	return Of(fmt.Appendf(parseUsers(content).text(), "%s%d\n", StampPrefix, version))
}

// Matches reports whether a file has the part's content. One that the API manages may differ in its order and comments.
func (p Part) Matches(file Revision) bool {
	return file.Digest == p.Digest || p.Managed && maps.Equal(parseUsers(p.Content).lines, parseUsers(file.Content).lines)
}
