package revisions

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// StampPrefix begins the comment, the stamp, with which releases 0.6 to 0.8 marked a file that they had written.
const StampPrefix = "# linnet: keep this line; it marks run-time change "

// StampOf returns the version in a file's stamp, or "".
func StampOf(content []byte) string {
	after, isFirstLine := bytes.CutPrefix(content, []byte(StampPrefix))
	if !isFirstLine {
		_, after, _ = bytes.Cut(content, []byte("\n"+StampPrefix))
	}
	version, _, _ := bytes.Cut(after, []byte("\n"))
	return string(bytes.TrimSpace(version))
}

func stampNumber(content []byte) uint64 {
	n, _ := strconv.ParseUint(StampOf(content), 10, 63) // anything else counts as the oldest
	return n
}

func withoutStamp(content []byte) (text []byte) {
	for line := range bytes.Lines(content) {
		if !bytes.HasPrefix(line, []byte(StampPrefix)) {
			text = append(text, line...)
		}
	}
	return text
}

// rewriteOnce is the only way in which the broker writes an operator's file: to remove what an earlier release has written there. It
// saves a copy in the data directory first, and fails if the file does not have the expected content.
func rewriteOnce(dataDir, path string, expected, content []byte) error {
	info, errInfo := os.Stat(path)
	present, err := os.ReadFile(path)
	if err := errors.Join(errInfo, err); err != nil {
		return err
	}
	if !bytes.Equal(present, expected) {
		return fmt.Errorf("%s has just been changed", path)
	}
	dir := filepath.Join(dataDir, datadir.EarlierFilesDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := wholefile.Replace(filepath.Join(dir, Digest(present)[:8]+"-"+filepath.Base(path)), present, wholefile.Own); err != nil {
		return err
	}
	if err := wholefile.Replace(path, content, wholefile.Kept); err != nil {
		return err
	}
	_ = os.Chmod(path, info.Mode().Perm()) // if this fails, fewer users can read it
	return nil
}
