package tlsconf

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/wholefile"
)

const (
	// ticketKeyUse is how long a key is used to issue tickets.
	ticketKeyUse = 24 * time.Hour
	// ticketKeyLife adds the seven days for which its last ticket is valid (RFC 8446, 4.6.1).
	ticketKeyLife = ticketKeyUse + 7*24*time.Hour
)

// Tickets keeps the keys of session tickets in a file, so that clients resume their TLS sessions
// after a restart. It makes a new key every day, and deletes each after eight. Whoever reads the
// file can decrypt recorded TLS 1.2 connections of those days, but not TLS 1.3 connections, and
// can pose as the server to clients that resume. It is safe for concurrent use. If another process
// replaces the file, its keys take effect within seconds.
type Tickets struct {
	path  string
	log   *slog.Logger
	watch *filewatch.Watcher

	mu     sync.Mutex
	keys   []ticketKey // the newest first
	sealer tls.Config  // holds the keys; used only to encrypt and decrypt tickets
}

// ticketKey is an element of the file, which is a JSON array.
type ticketKey struct {
	Made time.Time `json:"made"`
	Key  []byte    `json:"key"`
}

// OpenTickets reads the file, or creates it for its owner only. If it cannot be read or written
// that is logged, and clients need a full handshake after the restart. A nil log discards.
func OpenTickets(path string, log *slog.Logger) *Tickets {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	t := &Tickets{path: path, log: log, watch: filewatch.New(time.Second, path)}
	var err error
	if t.keys, err = readTicketKeys(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read TLS session ticket keys; generating new keys", "err", err)
	}
	if !t.rotate() {
		t.use()
	}
	return t
}

// CheckTickets validates the key file of a Tickets.
func CheckTickets(path string) error {
	_, err := readTicketKeys(path)
	return err
}

func readTicketKeys(path string) ([]ticketKey, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var keys []ticketKey
	if json.Unmarshal(text, &keys) != nil || slices.ContainsFunc(keys, func(k ticketKey) bool { return len(k.Key) != 32 }) {
		return nil, fmt.Errorf("%s is damaged", path) // the parser's error would quote a key
	}
	return keys, nil
}

// rotate replaces keys that are due, and reports whether there were any.
func (t *Tickets) rotate() (changed bool) {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.watch.Changed(time.Now()) {
		if keys, err := readTicketKeys(t.path); err == nil && len(keys) > 0 { // otherwise the current ones stay
			t.keys = keys
			t.use()
		}
	}
	now, had := time.Now().Round(0), len(t.keys) // by the wall clock, as in the file
	t.keys = slices.DeleteFunc(t.keys, func(k ticketKey) bool {
		age := now.Sub(k.Made)
		return age >= ticketKeyLife || age < -ticketKeyUse // or the clock was set back
	})
	changed = len(t.keys) != had
	if len(t.keys) == 0 || now.Sub(t.keys[0].Made) >= ticketKeyUse {
		k := ticketKey{Made: now.UTC(), Key: make([]byte, 32)}
		_, _ = rand.Read(k.Key) // crypto/rand never fails
		t.keys, changed = slices.Insert(t.keys, 0, k), true
	}
	if changed {
		t.use()
		t.save()
	}
	return changed
}

func (t *Tickets) use() {
	keys := make([][32]byte, len(t.keys))
	for i, k := range t.keys {
		keys[i] = [32]byte(k.Key)
	}
	t.sealer.SetSessionTicketKeys(keys)
}

func (t *Tickets) save() {
	text, err := json.Marshal(t.keys)
	if err == nil {
		err = wholefile.Replace(t.path, append(text, '\n'), wholefile.Own)
	}
	if err != nil {
		t.log.Warn("cannot write TLS session ticket keys; clients cannot resume TLS sessions after a restart", "file", t.path, "err", err)
	}
}

// install makes a configuration use the keys. Source.fresh rotates them before each handshake.
func (t *Tickets) install(c *tls.Config) {
	if t != nil {
		c.WrapSession, c.UnwrapSession = t.sealer.EncryptTicket, t.sealer.DecryptTicket
	}
}
