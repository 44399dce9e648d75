// Package textfile reads the text files that people write: configuration, users, access rules, secrets and
// certificates. A file is UTF-8, or UTF-16 with a byte order mark, and may have any line endings. Other text
// is refused with its line number, because a misread name matches no client. The package does not know what
// the files mean.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Error reports what is wrong with a line of a file. This package returns it for invalid UTF-8.
type Error struct {
	File string
	Line int // 1-based
	Err  error
}

// Error names the file, the line and the fix.
func (e *Error) Error() string { return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Err) }

// Unwrap returns the underlying error.
func (e *Error) Unwrap() error { return e.Err }

// FilesError identifies the files that an error is about, whose message already names them.
type FilesError struct {
	error
	Files []string
}

// Unwrap returns the underlying error.
func (e FilesError) Unwrap() error { return e.error }

// About returns a FilesError.
func About(err error, files ...string) error { return FilesError{err, files} }

// Read returns the text of a file as Decode does. An error about the file itself
// has its full path.
func Read(path string) ([]byte, error) {
	raw, err := ReadBytes(path)
	if err != nil {
		return nil, err
	}
	return Decode(path, raw)
}

// ReadUnchecked returns the content of a file as ToUTF8 does, for a file that need not be valid text: DER,
// PEM with any encoding between its blocks, or a format whose parser checks it.
func ReadUnchecked(path string) ([]byte, error) {
	raw, err := ReadBytes(path)
	return ToUTF8(raw), err
}

// Decode converts raw to UTF-8 without a byte order mark, with "\n" line endings. An error is an *Error,
// which uses name as the file name.
func Decode(name string, raw []byte) ([]byte, error) {
	text := Lines(raw)
	n := 0
	for line := range bytes.Lines(text) {
		n++
		if err := Check(line); err != nil {
			return nil, &Error{name, n, err}
		}
	}
	return text, nil
}

// Lines is like Decode without validation, for a file whose comments may be in any encoding. The caller
// checks the lines that matter.
func Lines(raw []byte) []byte {
	text := ToUTF8(raw)
	if bytes.IndexByte(text, '\r') >= 0 {
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text
}

// Check returns an error with the fix if a line is not valid UTF-8, or has a null byte.
func Check(line []byte) error {
	if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
		return errNotText
	}
	return nil
}

var errNotText = errors.New("this line is not UTF-8 text; save the file as UTF-8")

// Excerpt returns the beginning, size and end of a string longer than limit bytes, and otherwise the text
// itself, so that an error can name its subject without being as large.
func Excerpt(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	head, tail := 2*limit/3, len(text)-limit/3
	for head > 0 && !utf8.RuneStart(text[head]) {
		head--
	}
	for tail < len(text) && !utf8.RuneStart(text[tail]) {
		tail++
	}
	return fmt.Sprintf("%s ... (%d bytes) ... %s", text[:head], len(text), text[tail:])
}

// NoBreakSpaceHint explains an invisible character that comes with text copied from a web page.
const NoBreakSpaceHint = "has a no-break space (U+00A0); replace it with an ordinary space"

// noBreakSpaceInSyntax matches a no-break space in a line's indentation, or around its dash or its key's colon.
var noBreakSpaceInSyntax = regexp.MustCompile(`^[ -]*(\w+:? *)?\x{a0}`)

// WhyNotYAML returns a YAML parser's message about a line (1-based), unless the cause is a character that an
// editor does not show.
func WhyNotYAML(text []byte, line int, message string) string {
	n := 0
	for l := range bytes.Lines(text) {
		n++
		if n <= line && noBreakSpaceInSyntax.Match(l) { // the parser notices it only on a later line
			return fmt.Sprintf("line %d %s", n, NoBreakSpaceHint)
		}
		if indent := l[:len(l)-len(bytes.TrimLeft(l, " \t"))]; n == line && bytes.IndexByte(indent, '\t') >= 0 {
			return "this line is indented with a tab; YAML requires spaces"
		}
	}
	return message
}

// maxBytes is the size of the largest file that is read. No file of settings or users comes near it, and reading one
// that was named by mistake could exhaust the memory.
const maxBytes = 256 << 20

// CheckSize returns an error for a file that is larger than limit, which is whole mebibytes. Reading it reports other errors.
func CheckSize(path string, limit int64) error {
	if info, err := os.Stat(path); err == nil && info.Size() > limit {
		err = fmt.Errorf("the file is larger than %d MiB; check that it is the right one", limit>>20)
		return withFullPath(path, &fs.PathError{Op: "read", Path: path, Err: err})
	}
	return nil
}

// ReadBytes is like os.ReadFile, but refuses a file over 256 MiB, and its errors include the full path.
func ReadBytes(path string) ([]byte, error) {
	if err := CheckSize(path, maxBytes); err != nil {
		return nil, err
	}
	raw, err := os.ReadFile(path)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, withFullPath(path, pathErr)
	}
	return raw, err
}

func withFullPath(path string, pathErr *fs.PathError) error {
	if full, absErr := filepath.Abs(path); absErr == nil {
		pathErr.Path = full
	}
	if errors.Is(pathErr, fs.ErrNotExist) && strings.HasPrefix(path, "~") {
		return fmt.Errorf("%w; ~ is not expanded here, so use the full path of the home directory", pathErr)
	}
	return pathErr
}
