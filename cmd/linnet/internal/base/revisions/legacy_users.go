package revisions

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// managedUsers is how releases up to 0.8 recorded the changes that the API made in the password file. The record lasts until
// those have been moved to the data directory. A cluster waits with that until all data nodes are upgraded.
type managedUsers struct {
	// Managed means that the API has changed the file.
	Managed bool `json:"managed,omitempty"`
	// Deployed is the digest of the last content that was deployed, or "" if that is unknown.
	Deployed string `json:"deployed,omitempty"`
	// Shadowed has the users that were changed since, each with the lineSum of its deployed line.
	Shadowed map[string]string `json:"shadowed,omitempty"`
	// ByHand has those of them that an edit in place has added. Only release 0.8 recorded that.
	ByHand map[string]bool `json:"by_hand,omitempty"`
}

// lineSum identifies a user's line, which is "" if the user does not exist.
func lineSum(line string) string { return Digest([]byte(line))[:16] }

// MovedUsers is what becomes of the changes that the API made in a password file.
type MovedUsers struct {
	Hashes  map[string]string // of the users that now belong to the API
	Changed []string          // those of them that the deployed file has with another password
	Deleted []string          // the users that the deployed file has, and that must stay locked out
	Unknown []string          // the users that stay in the file, although the API may have added them
}

// UsersToMove returns the API's changes in a password file.
func (p Part) UsersToMove() MovedUsers {
	m, inEffect := MovedUsers{Hashes: map[string]string{}}, entriesOf(p.Content)
	for _, name := range slices.Sorted(maps.Keys(p.Shadowed)) {
		line, wasDeployed := inEffect[name], p.Shadowed[name] != lineSum("")
		switch {
		case !p.Managed, p.ByHand[name], strings.HasPrefix(name, "#"): // the last marks the untracked changes of release 0.5
		case line != "":
			m.Hashes[name] = strings.TrimSpace(strings.TrimPrefix(line, name+":"))
			if wasDeployed {
				m.Changed = append(m.Changed, name)
			}
		case wasDeployed:
			m.Deleted = append(m.Deleted, name)
		}
	}
	return m
}

// leave removes the users for which isOperators is true.
func (m *MovedUsers) leave(isOperators func(name string) bool) {
	maps.DeleteFunc(m.Hashes, func(name, _ string) bool { return isOperators(name) })
	m.Changed = slices.DeleteFunc(m.Changed, isOperators)
	m.Deleted = slices.DeleteFunc(m.Deleted, isOperators)
}

// rest returns a password file without the stamp and the moved lines.
func (m *MovedUsers) rest(content []byte) []byte {
	text := []byte{}
	for line := range bytes.Lines(withoutStamp(content)) {
		name, hash, _ := strings.Cut(string(line), ":")
		if moved, found := m.Hashes[name]; !found || moved != strings.TrimSpace(hash) {
			text = append(text, line...)
		}
	}
	return text
}

// Moved returns a cluster's part once UsersToMove is stored elsewhere. The next file replaces it, whatever that was edited from.
func (p Part) Moved(version uint64) Part {
	m := p.UsersToMove()
	if rest := Of(m.rest(p.Content)); rest.Digest != p.Digest {
		p = p.With(rest.Digest, rest.Content, version)
	}
	p.managedUsers = managedUsers{}
	p.MovedAt = version
	return p
}

// IsFromEarlierRelease reports whether a node's file is as an earlier release has written it, although its users have been moved.
func (f OwnFile) IsFromEarlierRelease(p Part) bool {
	replacedAt := p.Replaced[f.Digest]
	return f.Since < replacedAt && replacedAt <= p.MovedAt && StampOf(f.Content) != ""
}

// RemoveMovedUsers gives such a file the committed content.
func (f OwnFile) RemoveMovedUsers(p Part, dataDir, path string) error {
	if err := wholefile.Replaceable(path); err != nil {
		return err
	}
	return rewriteOnce(dataDir, path, f.Content, p.Content)
}

// managedLocked returns the record of the API's changes to a file, which a restore may have moved.
func (a *AccessFiles) managedLocked(path string, content []byte) (key string, found bool) {
	if h, known := a.histories[absolute(path)]; known {
		return absolute(path), h.Part.Managed
	}
	for key, h := range a.histories {
		if h.Part.Managed && h.File.Digest == Digest(content) {
			return key, true
		}
	}
	return "", false
}

// planLocked takes into account what the operator has done to the file since the broker last read it.
func (a *AccessFiles) planLocked(dataDir, key string, content []byte) MovedUsers {
	p := a.histories[key].Part
	m, inEffect, inFile := p.UsersToMove(), entriesOf(p.Content), entriesOf(content)
	release := datadir.LastRelease(dataDir)
	isRestored := release == datadir.UnknownRelease // every release that wrote Shadowed has recorded itself
	switch stamp := StampOf(content); {
	case p.isEmptiedBy(config.GeneralPasswordFile, content):
		return m
	case stamp != "" && stamp == StampOf(p.Content): // edited in place
		m.leave(func(name string) bool { return inFile[name] != inEffect[name] })
	case stamp == "" && !isRestored: // a deployment that drops a user removes it, but after a backup an earlier move may have done that
		m.leave(func(name string) bool { return p.Shadowed[name] != lineSum("") && inFile[name] == "" })
	}
	knowsOrigins := release != "0.6" && release != "0.7" // see ByHand
	for _, name := range slices.Sorted(maps.Keys(m.Hashes)) {
		if !knowsOrigins && p.Shadowed[name] == lineSum("") && inFile[name] == inEffect[name] {
			m.Unknown = append(m.Unknown, name)
			delete(m.Hashes, name)
		}
	}
	return m
}

// readManagedLocked returns no key unless the API of an earlier release has changed the file.
func (a *AccessFiles) readManagedLocked(path string) (key string, content []byte, err error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return "", nil, nil //nolint:nilerr // opening the file reports it
	}
	if content, err = textfile.Read(path); err != nil {
		return "", nil, err
	}
	if key, found := a.managedLocked(path, content); found {
		return key, content, nil
	}
	return "", nil, nil
}

// MoveUsers passes the changes that the API of an earlier release made in a single broker's password file to store, and then removes
// them from that file, if it can be written. It is safe to repeat after a crash.
func (a *AccessFiles) MoveUsers(dataDir, path string, store func(MovedUsers) error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	key, content, err := a.readManagedLocked(path)
	if key == "" {
		return err
	}
	h, m := a.histories[key], a.planLocked(dataDir, key, content)
	if err := store(m); err != nil {
		return fmt.Errorf("move the API's users out of %s: %w", path, err)
	}
	inEffect := content
	if h.Part.isEmptiedBy(h.Name, content) && Digest(content) != h.Part.Deployed {
		inEffect = h.Part.Content
	}
	delete(a.histories, key)
	a.histories[absolute(path)] = historyOf(h.Name, m.rest(inEffect))
	if err := a.writeLocked(); err != nil {
		return err
	}
	if StampOf(content) == "" || wholefile.Replaceable(path) != nil {
		return nil
	}
	if err := rewriteOnce(dataDir, path, content, m.rest(content)); err != nil {
		a.log.Warn("cannot remove the API's users from the password file; remove their lines by hand", "file", path, "err", err)
	}
	return nil
}
