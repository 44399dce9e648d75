package datadir

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// TestLastRelease runs random sequences of upgrades, rollbacks, crashes and offline commands.
func TestLastRelease(t *testing.T) {
	t.Parallel()
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	for seed := range uint64(10) {
		dir, random, want := t.TempDir(), rand.New(rand.NewPCG(seed, 0)), UnknownRelease
		openStore := func(cache string) {
			store := filepath.Join(dir, StoreDir)
			check(os.MkdirAll(store, 0o700), os.WriteFile(filepath.Join(store, "OPTIONS-000003"), []byte("[Options]\n  cache_size="+cache+"\n"), 0o600))
		}
		for step := range 12 {
			for _, name := range []string{LockFile, releaseFile} { // an hour passes
				if file := filepath.Join(dir, name); Exists(dir, name) {
					check(os.Chtimes(file, time.Time{}, modified(file).Add(-time.Hour)))
				}
			}
			event := []string{"0.4", "0.5", "serve", "crash", "command"}[random.IntN(5)]
			if cache, old := map[string]string{"0.4": "16777216", "0.5": "33554432"}[event]; old {
				check(os.WriteFile(filepath.Join(dir, LockFile), []byte("1\n"), 0o600))
				openStore(cache)
				want = Release(event)
			} else {
				d, err := Open(dir)
				if check(err); event != "command" {
					want = "7.10"
					check(writeRelease(dir, want, wholefile.Own))
				}
				if want != UnknownRelease {
					openStore("33554432")
				}
				if event == "crash" {
					check(d.lock.Close())
				} else {
					check(d.Close())
				}
			}
			if got := LastRelease(dir); got != want {
				t.Fatalf("seed %d, step %d (%s): got %s, want %s", seed, step, event, got, want)
			}
		}
	}
}

func TestLastReleaseWithoutPebble(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]Release{KeysFile: UnknownRelease, releaseFile: UnknownRelease, ChangesFile: Release05, CRLFile("tls"): Release05} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, name), []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := LastRelease(dir); got != want {
			t.Errorf("with %s: got %s, want %s", name, got, want)
		}
	}
}
