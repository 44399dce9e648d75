package manage

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func TestExportSurvivesASlowReader(t *testing.T) {
	for _, tt := range []struct {
		name        string
		noDirectory bool
		end         error
		want        string // in the error
	}{
		{name: "complete", end: io.EOF},
		{name: "cut off", end: io.ErrUnexpectedEOF, want: "unexpected EOF"},
		{name: "without a directory", noDirectory: true, end: io.EOF},
		{name: "cut off without a directory", noDirectory: true, end: io.ErrUnexpectedEOF, want: "at most 30 s"},
	} {
		dir := t.TempDir()
		for _, name := range []string{"TMPDIR", "TMP"} {
			if t.Setenv(name, dir); tt.noDirectory {
				t.Setenv(name, filepath.Join(dir, "missing"))
			}
		}
		synctest.Test(t, func(t *testing.T) {
			text := strings.Repeat("a line\n", 10_000)
			response := strings.NewReader(text)
			s, first := newSpooler(io.NopCloser(io.MultiReader(response, iotest.ErrReader(tt.end)))), make([]byte, 10)
			if _, err := io.ReadFull(s, first); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Second)
			if synctest.Wait(); response.Len() > 0 != tt.noDirectory {
				t.Errorf("%s: %d bytes are left with the broker", tt.name, response.Len())
			}
			rest, err := io.ReadAll(s)
			if string(first)+string(rest) != text || err == nil != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%s: %d bytes, %v", tt.name, len(rest), err)
			}
			closed := s.Close()
			if left, err := os.ReadDir(dir); len(left) > 0 || errors.Join(closed, err) != nil {
				t.Errorf("%s: %v is left: %v", tt.name, left, errors.Join(closed, err))
			}
		})
	}
}
