package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestLastRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	expect := func(when string, want Release, errs ...error) {
		t.Helper()
		if got, err := LastRelease(dir), errors.Join(errs...); got != want || err != nil {
			t.Fatalf("%s: got %s, want %s; error: %v", when, got, want, err)
		}
	}
	record := func(text string) error { return os.WriteFile(filepath.Join(dir, releaseFile), []byte(text), 0o600) }
	expect("without a record", UnknownRelease)
	expect("with a damaged record", UnknownRelease, record("damaged"))
	expect("with a record", "7.10", record("7.10\n"))
	d, err := Open(dir)
	expect("after an offline command", "7.10", err)
	expect("after serving", CurrentRelease(), d.RecordRelease(), d.Close())
}
