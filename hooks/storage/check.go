package storage

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Inventory summarizes the contents of a store.
type Inventory struct {
	FormatVersion uint64              `json:"format_version"`
	Records       map[Kind]KindCounts `json:"records"`
	// Shared counts the references to a shared body. Released counts the references whose message was
	// released after PUBREC.
	Shared   int64 `json:"shared_references"`
	Released int64 `json:"released_references"`
	// Unneeded counts the unreferenced bodies, and Orphans the records of sessions that do not exist. The
	// broker removes or ignores them.
	Unneeded int64 `json:"unneeded_bodies"`
	Orphans  int64 `json:"orphans"`
	Damaged  int64 `json:"damaged"`
	// Digest is the SHA-256 of all keys and values that can be read.
	Digest string `json:"digest"`
}

// KindCounts counts the records of one kind.
type KindCounts struct {
	Records int64 `json:"records"`
	Bytes   int64 `json:"bytes"` // of keys and values
}

// Problem describes a damaged or inconsistent record.
type Problem struct {
	Key  []byte // of the record, or where a damaged block begins
	Kind Kind
	Err  error
	Loss string // what is lost as a result
}

// Error names the record, the problem and its consequence.
func (p *Problem) Error() string {
	return fmt.Sprintf("%s record, key %q: %v: %s", p.Kind, p.Key, p.Err, p.Loss)
}

// Unwrap returns Err.
func (p *Problem) Unwrap() error { return p.Err }

// Check reads every record of an engine, verifies its checksum, its contents and
// what it refers to, and calls report for each problem. An error means that the
// store could not be read to its end. Nothing is changed.
func Check(store kv.KV, name string, report func(*Problem)) (*Inventory, error) {
	c := checker{store: store, report: report, digest: sha256.New(), found: &Inventory{Records: map[Kind]KindCounts{}}}
	var err error
	if c.sessions, err = numbers(store, name, prefixSession); err != nil { // collected first, because other records sort before session records
		return nil, fmt.Errorf("check store %s: %w", name, err)
	}
	err = records(store, name, validatingDecoder(), func(key, value []byte, r *Record, err error) bool {
		c.record(key, value, r, err)
		return c.failed == nil
	})
	if err = errors.Join(err, c.failed); err != nil {
		return nil, fmt.Errorf("check store %s: %w", name, err)
	}
	if c.found.FormatVersion == 0 {
		c.problem(keyVersion, KindVersion, errors.New("the record is missing"), "the store cannot be opened unless it is empty")
	}
	c.found.Digest = hex.EncodeToString(c.digest.Sum(nil))
	return c.found, nil
}

// checker holds the state of a Check.
type checker struct {
	store    kv.KV
	report   func(*Problem)
	digest   hash.Hash
	sessions map[uint64]bool
	found    *Inventory
	key      []byte
	value    []byte
	failed   error // the store cannot be read
}

// numbers returns the numbers in the keys with a prefix, whether or not their records can be read.
func numbers(store kv.KV, name string, prefix byte) (map[uint64]bool, error) {
	found := map[uint64]bool{}
	from, to := prefixRange(prefix)
	w := walker{name: name, from: store, damaged: func([]byte, error) {}}
	err := w.walk(from, to, func(key, _ []byte) bool {
		if len(key) == numberKeySize {
			found[numberIn(key)] = true
		}
		return true
	})
	return found, err
}

func (c *checker) problem(key []byte, kind Kind, err error, loss string) {
	c.found.Damaged++
	c.report(&Problem{Key: append([]byte(nil), key...), Kind: kind, Err: err, Loss: loss})
}

func (c *checker) record(key, value []byte, r *Record, err error) {
	if value != nil {
		c.sum(key)
		c.sum(value)
	}
	counts := c.found.Records[r.Kind]
	counts.Records++
	counts.Bytes += int64(r.Bytes)
	c.found.Records[r.Kind] = counts
	if err != nil {
		loss := "the record is ignored"
		if len(key) > 0 && losses[key[0]] != "" {
			loss = losses[key[0]]
		}
		c.problem(key, r.Kind, err, loss)
		return
	}
	switch r.Kind {
	case KindVersion:
		c.found.FormatVersion = r.Number
	case KindSubscription, KindReceived:
		c.orphan(r.Number)
	case KindReference:
		c.reference(key, r)
	case KindReceivers:
		c.receivers(r)
	default:
	}
}

// orphan reports whether a record's session is missing, and counts the record if so.
func (c *checker) orphan(session uint64) bool {
	if c.sessions[session] {
		return false
	}
	c.found.Orphans++
	return true
}

// sum adds a field with its length, so that no two stores have the same digest.
func (c *checker) sum(field []byte) {
	c.key = appendField(c.key[:0], field)
	_, _ = c.digest.Write(c.key) // writing to a hash cannot fail
}

func (c *checker) reference(key []byte, r *Record) {
	orphan := c.orphan(r.Number)
	if r.Released {
		c.found.Released++
	}
	if r.SharedBody == 0 {
		return
	}
	c.found.Shared++
	if orphan { // a deleted session needs no body: its references are removed later
		return
	}
	c.key = appendNumberKey(c.key[:0], prefixBody, r.SharedBody)
	if !c.exists(c.key) {
		c.problem(key, r.Kind, fmt.Errorf("body %d is missing", r.SharedBody), losses[prefixReference])
	}
}

// receivers counts bodies that nothing references.
func (c *checker) receivers(r *Record) {
	for _, to := range r.Receivers {
		c.key = appendReferenceKey(c.key[:0], to.Session, to.Place)
		if !c.exists(c.key) {
			continue
		}
		if id, err := sharedIn(c.value); err != nil || id == r.Number {
			return
		}
	}
	c.found.Unneeded++
}

// exists reports whether a key exists, whether or not it can be read, and puts its value into c.value.
func (c *checker) exists(key []byte) bool {
	value, err := c.store.Get(key, c.value[:0])
	_, damaged := errors.AsType[*kv.CorruptError](err)
	switch {
	case err == nil || damaged:
		c.value = value
		return true
	case !errors.Is(err, kv.ErrNotFound):
		c.failed = err
	}
	return false
}
