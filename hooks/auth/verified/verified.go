// Package verified caches verified passwords in the broker's store, so that a restart or a failover does not
// cost a slow hash for each user.
//
// A record is a MAC of the user, the stored hash and the password. The MAC key is supplied by the program,
// and is never stored. Without the key a record reveals nothing and cannot be forged, so a stolen store or
// backup weakens no password. With the key, the store and the hashes together, guesses can be tried at the
// speed of the MAC, so keep the key separate from them.
//
// Packages guard and directory accept a Passwords in their options.
package verified

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
)

// MinimumKey is the length in bytes of the shortest key.
const MinimumKey = 16

const (
	notebook = "verified-passwords"

	day = 24 * time.Hour
	// A record that is used is rewritten after renewAfter, and an unused one is deleted after expireAfter.
	// Unused records are collected once, a day after the start. By then, every client that had been connected
	// for months has reconnected.
	renewAfter, expireAfter = 30 * day, 90 * day

	// maximumPending bounds the records that wait for a slow store; further ones are dropped.
	maximumPending = 1 << 16
	// batchDelay is how long records are collected for one commit.
	batchDelay = time.Second
	// writeTimeout bounds a commit, and so the wait of Stop.
	writeTimeout = 5 * time.Second
)

// Passwords is a hook that caches verified passwords. Add it to the server, and pass it to the guard or
// directory that verifies them. It is safe for concurrent use. A nil *Passwords caches nothing.
type Passwords struct {
	key atomic.Pointer[[]byte] // empty while the cache is turned off
	log *slog.Logger

	wake   chan struct{} // capacity 1; signaled when there is something to write
	stop   chan struct{}
	writer sync.WaitGroup

	mu      sync.Mutex
	book    *mqtt.Notebook // nil until Attach, and without a store
	pending []mqtt.Note
}

// Login is a password that a client has given for an account, whose stored hash it must match.
type Login struct {
	// Account names the user, and the source that knows it.
	Account string
	// Hash is everything that the password is compared with. When it changes, the record becomes invalid.
	Hash     string
	Password []byte
}

// New returns a Passwords that uses key, which must be random, secret and at least MinimumKey bytes long.
// Records created with another key are ignored. A nil log disables logging.
func New(key []byte, log *slog.Logger) (*Passwords, error) {
	if len(key) < MinimumKey {
		return nil, fmt.Errorf("the key has %d bytes; use at least %d random bytes, for example from openssl rand -hex 32", len(key), MinimumKey)
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	p := &Passwords{log: log, wake: make(chan struct{}, 1), stop: make(chan struct{})}
	p.SetKey(key)
	return p, nil
}

// SetKey replaces the key, which must be valid. With an empty key nothing is cached.
func (p *Passwords) SetKey(key []byte) { p.key.Store(new(slices.Clone(key))) }

// currentKey returns an empty key if nothing is cached.
func (p *Passwords) currentKey() macKey {
	if p.notebook() == nil {
		return nil
	}
	return *p.key.Load()
}

// ID returns the hook's ID.
func (*Passwords) ID() string { return "verified-passwords" }

var (
	_ mqtt.Attacher    = (*Passwords)(nil)
	_ mqtt.Stopper     = (*Passwords)(nil)
	_ mqtt.Initializer = (*Passwords)(nil)
)

// Init refuses a Passwords without a key.
func (p *Passwords) Init(any) error {
	if p.key.Load() == nil {
		return errors.New("the hook has no key; create it with verified.New")
	}
	return nil
}

// Attach opens the notebook in the server's store.
func (p *Passwords) Attach(s *mqtt.Server) {
	book := s.Notebook(notebook)
	if !book.Durable() {
		if len(*p.key.Load()) > 0 {
			p.log.Warn("no store configured; verified passwords will not survive a restart")
		}
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.book = book
}

// OnStarted starts the writer.
func (p *Passwords) OnStarted() {
	if book := p.notebook(); book != nil {
		p.writer.Go(func() { p.run(book) })
	}
}

// Stop writes what is pending.
func (p *Passwords) Stop() error {
	close(p.stop)
	p.writer.Wait()
	return nil
}

// Has reports whether Add was called for the same login. It reads the store; if that fails it
// reports false.
func (p *Passwords) Has(l Login) bool {
	key := p.currentKey()
	if len(key) == 0 {
		return false
	}
	record, err := p.notebook().Get(key.name(l))
	if err != nil || len(record) != recordSize || !hmac.Equal(record[:sha256.Size], key.proof(l)) {
		return false
	}
	if age(record) > renewAfter {
		p.Add(l)
	}
	return true
}

// Add caches a login whose password was correct. It does not wait for the store.
func (p *Passwords) Add(l Login) {
	key := p.currentKey()
	if len(key) == 0 {
		return
	}
	record := mqtt.Note{Key: key.name(l), Value: binary.BigEndian.AppendUint64(key.proof(l), uint64(time.Now().Unix()))}
	p.mu.Lock()
	if len(p.pending) < maximumPending {
		p.pending = append(p.pending, record)
	}
	p.mu.Unlock()
	wakeup.Signal(p.wake)
}

func (p *Passwords) notebook() *mqtt.Notebook {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.book
}

// A record is the proof, and the Unix time at which it was written.
const recordSize = sha256.Size + 8

func age(record []byte) time.Duration {
	return time.Since(time.Unix(int64(binary.BigEndian.Uint64(record[sha256.Size:])), 0))
}

type macKey []byte

// name returns the key of an account's record.
func (k macKey) name(l Login) string { return string(k.mac("name", l.Account)[:16]) }

func (k macKey) proof(l Login) []byte {
	return k.mac("proof", l.Account, l.Hash, string(l.Password))
}

func (k macKey) mac(parts ...string) []byte {
	var text []byte
	for _, part := range parts {
		text = append(binary.AppendUvarint(text, uint64(len(part))), part...)
	}
	h := hmac.New(sha256.New, k)
	h.Write(text)
	return h.Sum(nil)
}

// run writes pending records. It is started by OnStarted and stopped by Stop.
func (p *Passwords) run(book *mqtt.Notebook) {
	cleanup := time.NewTimer(day)
	defer cleanup.Stop()
	var gathered <-chan time.Time
	failed := false
	for stopped := false; !stopped; {
		var err error
		select {
		case <-p.wake:
			if gathered == nil {
				gathered = time.After(batchDelay)
			}
			continue
		case <-cleanup.C:
			err = deleteUnused(book)
		case <-gathered:
			gathered, err = nil, write(book, p.takePending())
		case <-p.stop:
			stopped, err = true, write(book, p.takePending())
		}
		if err != nil && !failed {
			p.log.Warn("cannot store verified passwords; they will be hashed again after a restart", "err", err)
		}
		failed = err != nil
	}
}

func (p *Passwords) takePending() (all []mqtt.Note) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all, p.pending = p.pending, nil
	return all
}

func write(book *mqtt.Notebook, all []mqtt.Note) error {
	if len(all) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	return book.Write(ctx, all...)
}

// deleteUnused deletes unused records, such as those of removed users or of other keys, as many as fit in one
// commit.
func deleteUnused(book *mqtt.Notebook) error {
	var old []mqtt.Note
	err := book.Range("", "", func(key string, record []byte) bool {
		if len(record) == recordSize && age(record) > expireAfter {
			old = append(old, mqtt.Note{Key: key})
		}
		return len(old) < maximumPending
	})
	if err != nil {
		return err
	}
	return write(book, old)
}

var _ mqtt.OnStarted = (*Passwords)(nil)
