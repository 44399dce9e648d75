package passwd

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/internal/textfile"
)

// maxFile bounds a password file in bytes: a million users with argon2id.
const maxFile = 128 << 20

// Entry is a user of a password file.
type Entry struct {
	Username string
	Kind     Kind
	Line     int  // of the file, from 1
	ReadOnly bool // the user may publish nothing
}

// readOnly follows the hash of a user who may publish nothing.
const readOnly = ":read-only"

// ReadOnly marks an encoded hash, for Set and SetAll, as that of a user who may not publish.
func ReadOnly(encoded string) string { return strings.TrimSuffix(encoded, readOnly) + readOnly }

// record is an Entry with its hash.
type record struct {
	Entry
	hash    hash
	encoded string // including the read-only suffix
}

// Error is an invalid line in a password file.
type Error struct {
	File string
	Line int
	Err  error
}

// Error returns the file, the line and the problem.
func (e *Error) Error() string { return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err) }

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// parse reads the text of a password file. Errors never quote a hash.
func parse(name string, text []byte) ([]record, error) {
	var all []record
	lineOf := map[string]int{}
	n := 0
	for line := range bytes.Lines(text) {
		n++
		r, err := parseLine(string(bytes.TrimRight(line, "\r\n")))
		if err == nil && r != nil {
			if first := lineOf[r.Username]; first != 0 {
				err = fmt.Errorf("user %q also appears on line %d; delete one of them", r.Username, first)
			}
		}
		if err != nil {
			return nil, &Error{name, n, err}
		}
		if r != nil {
			r.Line = n
			lineOf[r.Username] = n
			all = append(all, *r)
		}
	}
	return all, nil
}

// parseLine returns nil for comments and blank lines.
func parseLine(line string) (*record, error) {
	if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#") {
		return nil, nil //nolint:nilnil // a line without a user is not an error
	}
	username, encoded, found := strings.Cut(line, ":")
	if !found {
		return nil, errors.New("missing colon between the username and the password hash")
	}
	if err := ValidUsername(username); err != nil {
		return nil, err
	}
	encoded = strings.TrimSpace(encoded)
	h, reads, err := parseLogin(encoded)
	if err != nil {
		return nil, fmt.Errorf("user %q: %w", username, err)
	}
	return &record{Entry: Entry{Username: username, Kind: h.kind(), ReadOnly: reads}, hash: h, encoded: encoded}, nil
}

// parseLogin parses the text after a username.
func parseLogin(encoded string) (h hash, reads bool, err error) {
	encoded, reads = strings.CutSuffix(encoded, readOnly)
	h, err = parseHash(encoded)
	return h, reads, err
}

// ValidUsername reports why a username cannot be used in a password file: it
// would be read as something else, or MQTT could not carry it.
func ValidUsername(name string) error {
	switch {
	case name == "":
		return errors.New("the username is empty")
	case len(name) > maxPassword:
		return fmt.Errorf("the username of %d bytes exceeds the MQTT limit of %d", len(name), maxPassword)
	case !utf8.ValidString(name) || strings.ContainsRune(name, 0):
		return fmt.Errorf("the username %q is not valid UTF-8 or contains a null byte", name)
	case strings.ContainsAny(name, ":\r\n"):
		return fmt.Errorf("the username %q contains a colon or a line break, which a password file does not allow", name)
	case strings.HasPrefix(name, "#"):
		return fmt.Errorf("the username %q starts with #, which marks a comment", name)
	case strings.TrimSpace(name) == "":
		return fmt.Errorf("the username %q is blank", name)
	}
	return nil
}

// readFile reads a password file whole, if it is not absurdly large.
func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && (info.IsDir() || info.Size() > maxFile) {
		return nil, textfile.About(fmt.Errorf("password file %s is a directory or is larger than %d MiB", path, maxFile>>20), path)
	}
	text, err := textfile.Read(path)
	if e, ok := errors.AsType[*textfile.Error](err); ok {
		return nil, &Error{e.File, e.Line, e.Err}
	}
	if err != nil {
		return nil, fmt.Errorf("password file: %w", err)
	}
	return text, nil
}

// List returns the users of a password file in its order.
func List(path string) ([]Entry, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	records, err := parse(path, text)
	if err != nil {
		return nil, err
	}
	all := make([]Entry, len(records))
	for i := range records {
		all[i] = records[i].Entry
	}
	return all, nil
}
