package passwd

import (
	"errors"
	"hash/maphash"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/filewatch"
)

// Options configures a File; the zero value is fine.
type Options struct {
	// Logger logs reloads; nil discards.
	Logger *slog.Logger
	// OnReload is called after a reload that changed something, with the users
	// that were removed or whose password changed; their clients may need
	// disconnecting. It is called on the goroutine that noticed the change, so
	// it must not block.
	OnReload func(lost []string)
}

// File is a password file in use: it verifies passwords and watches the file
// for changes. It is safe for concurrent use.
type File struct {
	// Filter, if set, decides which content is in effect whenever the file has been read. Set it before the file is
	// shared between goroutines.
	Filter filewatch.Filter

	path     string
	log      *slog.Logger
	onReload func(lost []string)
	watch    *filewatch.Watcher
	seed     maphash.Seed
	current  atomic.Pointer[table]

	mu sync.Mutex // one reload at a time
}

// checkInterval is how often the file is checked: a little less than a second, so that a caller polling every
// second triggers a check each time.
const checkInterval = filewatch.Every * 9 / 10

// table is an immutable snapshot of the file.
type table struct {
	generation uint64
	users      map[string]*record
	readers    map[string]bool // read-only users, including removed ones, whose Will may still be published
	dummies    []*record       // one of them is verified for an unknown user, to equalize timing
}

// Open reads a password file. An invalid line is reported as an *Error.
func Open(path string, opts *Options) (*File, error) {
	f := &File{path: path, log: slog.New(slog.DiscardHandler), seed: maphash.MakeSeed(), watch: filewatch.New(checkInterval, path)}
	if opts != nil {
		f.onReload = opts.OnReload
		if opts.Logger != nil {
			f.log = opts.Logger
		}
	}
	t, err := f.load(1)
	if err != nil {
		return nil, err
	}
	f.current.Store(t)
	return f, nil
}

func (f *File) load(generation uint64) (*table, error) {
	text, err := readFile(f.path)
	if err == nil {
		text, err = f.Filter.Apply(text, func(text []byte) error { _, err := parse(f.path, text); return err })
	}
	if err != nil {
		return nil, err
	}
	records, err := parse(f.path, text)
	if err != nil {
		return nil, err
	}
	t := &table{generation: generation, users: make(map[string]*record, len(records)), readers: make(map[string]bool)}
	for i := range records {
		t.users[records[i].Username] = &records[i]
		t.dummies = append(t.dummies, &records[i])
		if records[i].ReadOnly {
			t.readers[records[i].Username] = true
		}
	}
	if len(t.dummies) == 0 {
		t.dummies = []*record{{hash: &argon2id{argonMemory, argonTime, argonThreads, make([]byte, 16), make([]byte, argonLength)}}}
	}
	return t, nil
}

// Verify reports whether the password is the user's, and whether there is such a
// user at all. It hashes in the calling goroutine, taking milliseconds and
// megabytes; for an unknown user it does the same work, on the hash of a user
// picked by the name, so that timing reveals nothing. err is always nil.
func (f *File) Verify(username string, password []byte) (ok, known bool, err error) {
	r, known := f.recordFor(username)
	return r.hash.matches(password) && known, known, nil
}

// HashFor returns the encoded hash that Verify compares a user's password with, so that another process can do that.
// For an unknown user it is that of some other user, or "" if the file is empty.
func (f *File) HashFor(username string) (encoded string, known bool) {
	r, known := f.recordFor(username)
	return strings.TrimSuffix(r.encoded, readOnly), known
}

func (f *File) recordFor(username string) (r *record, known bool) {
	t := f.fresh()
	if r := t.users[username]; r != nil {
		return r, true
	}
	return t.dummies[maphash.String(f.seed, username)%uint64(len(t.dummies))], false
}

// Knows reports whether the file has a user, without hashing.
func (f *File) Knows(username string) bool { return f.fresh().users[username] != nil }

// Encoded returns the hash of a user's password as the file has it, "" if there is no such user.
func (f *File) Encoded(username string) string {
	if r := f.fresh().users[username]; r != nil {
		return r.encoded
	}
	return ""
}

// ReadOnly reports whether a user may not publish, or could not when the user was removed.
func (f *File) ReadOnly(username string) bool { return f.fresh().readers[username] }

// Generation changes with each reload that changed something. Anything cached
// from an older generation, such as a verified password, is invalid.
func (f *File) Generation() uint64 { return f.fresh().generation }

// Len returns the number of users.
func (f *File) Len() int { return len(f.current.Load().users) }

// fresh returns the current table, first checking the file if the last check was
// about a second ago. A file being written is left alone. If the file has become
// invalid, the old table stays in effect and one line is logged.
func (f *File) fresh() *table {
	if now := time.Now(); f.watch.Due(now) && f.watch.Settled(now.Add(-filewatch.Every)) {
		if isNews, err := f.read(); isNews {
			f.log.Error("cannot read password file; keeping the previous version", "file", f.path, "err", err)
		}
	}
	return f.current.Load()
}

// Reload reads the file now. After an error the old one stays in force.
func (f *File) Reload() error {
	_, err := f.read()
	return err
}

// read reloads the file. isNews reports an error that may not have been logged yet. A file that cannot be
// opened is retried; an invalid one may be large, so it is reread only after its next change.
func (f *File) read() (isNews bool, err error) {
	f.watch.SetBaseline()
	err = f.reload()
	if _, unreadable := errors.AsType[*fs.PathError](err); err == nil || unreadable {
		return f.watch.RecordResult(err), err
	}
	return true, err
}

func (f *File) reload() error {
	f.mu.Lock()
	old := f.current.Load()
	next, err := f.load(old.generation + 1)
	changed := err == nil && !same(old, next)
	if changed {
		for username := range old.readers {
			if next.users[username] == nil {
				next.readers[username] = true
			}
		}
		f.current.Store(next)
	}
	f.mu.Unlock()
	if err != nil || !changed {
		return err
	}
	lost := lostUsers(old, next)
	f.log.Info("password file reloaded", "file", f.path, "users", len(next.users), "lost", len(lost))
	if f.onReload != nil {
		f.onReload(lost)
	}
	return nil
}

func same(a, b *table) bool { return len(a.users) == len(b.users) && len(lostUsers(a, b)) == 0 }

// lostUsers returns the users in old whose line is not in next.
func lostUsers(old, next *table) []string {
	var lost []string
	for name, r := range old.users {
		if now := next.users[name]; now == nil || now.encoded != r.encoded {
			lost = append(lost, name)
		}
	}
	slices.Sort(lost)
	return lost
}
