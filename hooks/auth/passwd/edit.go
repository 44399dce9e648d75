package passwd

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// ErrNoUser means that a file has no such user.
var ErrNoUser = errors.New("no such user")

// Set sets a user's password hash, as created by Hash. A read-only user stays read-only until Delete. Set
// creates the file if it is missing, and otherwise preserves comments and order; a new user goes last. The
// file is replaced atomically, and is readable only by its owner, and by a group that could read the old one.
func Set(path, username, encoded string) (replaced bool, err error) {
	n, err := SetAll(path, map[string]string{username: encoded})
	return n == 1, err
}

// SetAll is Set for many users at once, by name; replaced is how many of them the
// file had. New ones come last, in the order of their names.
func SetAll(path string, hashes map[string]string) (replaced int, err error) {
	for username, encoded := range hashes {
		if err := ValidUsername(username); err != nil {
			return 0, err
		}
		if _, _, err := parseLogin(encoded); err != nil {
			return 0, err
		}
	}
	line := func(username, encoded string) string { return username + ":" + encoded + "\n" }
	err = edit(path, true, func(text []byte, records []record) ([]byte, error) {
		added, lines := maps.Clone(hashes), map[int]string{}
		for i := range records {
			username := records[i].Username
			encoded := hashes[username]
			if encoded == "" {
				continue
			}
			if records[i].ReadOnly {
				encoded = ReadOnly(encoded)
			}
			lines[records[i].Line] = line(username, encoded)
			delete(added, username)
		}
		replaced = len(lines)
		text = bytes.TrimPrefix(replaceLines(text, lines), []byte(noUsers))
		if len(added) > 0 && len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
			text = append(text, '\n')
		}
		for _, username := range slices.Sorted(maps.Keys(added)) {
			text = append(text, line(username, added[username])...)
		}
		return text, nil
	})
	return replaced, err
}

// noUsers distinguishes a file whose users were deleted from one that was emptied by accident.
const noUsers = "# linnet: all users were deleted\n"

// Delete removes a user, or returns ErrNoUser. If the file would be empty, it gets a comment until a user is added.
func Delete(path, username string) error {
	return edit(path, false, func(text []byte, records []record) ([]byte, error) {
		at := slices.IndexFunc(records, func(r record) bool { return r.Username == username })
		if at < 0 {
			return nil, fmt.Errorf("%s: user %q: %w", path, username, ErrNoUser)
		}
		if text = replaceLines(text, map[int]string{records[at].Line: ""}); len(bytes.TrimSpace(text)) == 0 {
			text = []byte(noUsers)
		}
		return text, nil
	})
}

// edit changes a valid file or, if create is set, a missing one.
func edit(path string, create bool, change func(text []byte, records []record) ([]byte, error)) error {
	path = wholefile.Target(path) // all links to a file share one lock
	unlock, err := lock(path)
	if err != nil {
		return err
	}
	defer unlock()
	text, err := readFile(path)
	if create && errors.Is(err, fs.ErrNotExist) {
		text, err = nil, nil
	}
	if err != nil {
		return err
	}
	records, err := parse(path, text)
	if err != nil {
		return fmt.Errorf("%w; fix the file first", err)
	}
	if text, err = change(text, records); err != nil {
		return err
	}
	if err := wholefile.Replace(path, text, wholefile.Kept); err != nil {
		return fmt.Errorf("write password file %s: %w", path, err)
	}
	return nil
}

// replaceLines replaces lines, given by their 1-based numbers.
func replaceLines(text []byte, lines map[int]string) []byte {
	out := make([]byte, 0, len(text))
	i := 0
	for old := range bytes.Lines(text) {
		i++
		if line, ok := lines[i]; ok {
			out = append(out, line...)
		} else {
			out = append(out, old...)
		}
	}
	return out
}

// lock takes an exclusive lock on the file, using a lock file next to it, until unlock is called.
func lock(path string) (unlock func(), err error) {
	name := path + ".new"
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%s is locked by another process; if no other process is editing it, remove %s", path, name)
	}
	if err != nil {
		return nil, fmt.Errorf("write password file: %w", err)
	}
	_ = file.Close()                           // nothing was written
	return func() { _ = os.Remove(name) }, nil // on failure, the next caller's error names the file to remove
}
