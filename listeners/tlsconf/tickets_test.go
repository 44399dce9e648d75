package tlsconf

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestResumeAfterRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := newAuthority(t, dir, "ca")
	ca.sign("server", "server.example")
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		path := filepath.Join(t.TempDir(), "keys")
		client := &tls.Config{RootCAs: ca.Pool(), ServerName: "server.example", ClientSessionCache: tls.NewLRUClientSessionCache(1), MaxVersion: version}
		restart := func(when string, resumes bool, logs string) {
			t.Helper()
			var log strings.Builder
			s := mustNew(t, Options{Certificates: []Pair{pairIn(dir, "server")}, Tickets: OpenTickets(path, slog.New(slog.NewTextHandler(&log, nil)))})
			_, state, serverErr, clientErr := shake(t, s.Config(), client)
			if serverErr != nil || clientErr != nil || state.DidResume != resumes {
				t.Errorf("%s, %s: resumed %t; %v, %v", tls.VersionName(version), when, state.DidResume, serverErr, clientErr)
			}
			if !strings.Contains(log.String(), logs) || logs == "" && log.Len() > 0 {
				t.Errorf("%s: the log is %q, want %q", when, log.String(), logs)
			}
		}
		restart("first start", false, "")
		restart("restart", true, "")
		if info, err := os.Stat(path); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
			t.Errorf("the file: %v, %v", info, err)
		}
		writeFile(t, path, `[{"key":"c2hvcnQ="}]`)
		restart("damaged file", false, "is damaged")
		restart("mended file", true, "")
		path = filepath.Join(dir, "no", "such", "directory")
		restart("no file", false, "cannot write")
	}
}

func TestTicketKeysRotate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "keys")
		tickets := OpenTickets(path, nil)
		first := string(tickets.keys[0].Key)
		for day := 1; day <= 9; day++ {
			<-time.After(23 * time.Hour)
			if tickets.rotate() {
				t.Errorf("day %d: a key is replaced early", day)
			}
			<-time.After(time.Hour)
			tickets.rotate()
			keys, err := readTicketKeys(path)
			if err != nil || len(keys) != min(day+1, 8) || !keys[0].Made.Equal(time.Now()) {
				t.Fatalf("day %d: %d keys in the file, %v", day, len(keys), err)
			}
			if kept := string(keys[len(keys)-1].Key) == first; kept != (day < 8) {
				t.Errorf("day %d: the first key is kept: %t", day, kept)
			}
		}
	})
}
