package passwd

import (
	"crypto/hmac"
	"crypto/md5"  //nolint:gosec // databases have such hashes; Weak says so
	"crypto/sha1" //nolint:gosec // as md5
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	digest "hash"
	"slices"
	"strings"
)

// Format describes how another program, such as the owner of a database, stores passwords. The zero value
// reads self-describing hashes.
type Format struct {
	// Hash is one of Formats; "" is Auto.
	Hash string
	// Key is the key for the hmac-* formats.
	Key []byte
	// Salted is the position of a separately stored salt for md5, sha1, sha256 and sha512: SaltBefore the
	// password (the default) or SaltBehind, after it.
	Salted string
	// TextSalt indicates that the salt within a hash that begins with "PBKDF2$" is not in base64:
	// hasher_salt_encoding utf-8 of mosquitto-go-auth.
	TextSalt bool
	// Rounds and Digest (sha1, sha256 or sha512) apply to the pbkdf2 format.
	Rounds int
	Digest string
}

// Auto is the format of hashes that begin with a prefix listed in the package
// documentation, or with "PBKDF2$", as mosquitto-go-auth writes them.
const Auto = "auto"

// Positions of the salt.
const (
	SaltBefore = "before"
	SaltBehind = "behind"
)

// digests holds the algorithms for hexadecimal hashes.
var digests = map[string]func() digest.Hash{"md5": md5.New, "sha1": sha1.New, "sha256": sha256.New, "sha512": sha512.New}

// pbkdf2Digests lists the digests that PBKDF2 supports.
var pbkdf2Digests = []string{"sha1", "sha256", "sha512"}

// Formats returns what Format.Hash may be: Auto, bcrypt, pbkdf2 (in hexadecimal
// digits, with a separately stored salt), plain text, and hexadecimal digests
// without or with a key.
func Formats() []string {
	return []string{Auto, "bcrypt", "pbkdf2", "plain", "md5", "sha1", "sha256", "sha512", "hmac-sha1", "hmac-sha256", "hmac-sha512"}
}

// Check reports invalid settings.
func (f *Format) Check() error {
	keyed := strings.HasPrefix(f.Hash, "hmac-")
	switch {
	case f.Hash != "" && !slices.Contains(Formats(), f.Hash):
		return fmt.Errorf("unknown password hash %q; use one of %s", f.Hash, strings.Join(Formats(), ", "))
	case keyed && len(f.Key) == 0:
		return fmt.Errorf("password hash %s requires a key", f.Hash)
	case !keyed && len(f.Key) > 0:
		return errors.New("a key applies only to the password hashes hmac-sha1, hmac-sha256 and hmac-sha512")
	case f.Salted != "" && f.Salted != SaltBefore && f.Salted != SaltBehind:
		return fmt.Errorf("invalid salt position %q; use %s or %s", f.Salted, SaltBefore, SaltBehind)
	case f.Hash != "pbkdf2":
		return nil
	case !slices.Contains(pbkdf2Digests, f.Digest):
		return fmt.Errorf("invalid pbkdf2 digest %q; use one of %v", f.Digest, pbkdf2Digests)
	}
	return within("number of rounds", f.Rounds, 1, maximumRounds)
}

// Weak describes the weakness of the format, or returns "" if it has none.
func (f *Format) Weak() string {
	switch f.Hash {
	case "", Auto, "bcrypt", "pbkdf2":
		return ""
	case "plain":
		return "anyone who can read the database can see the passwords"
	}
	return "anyone who obtains the hashes can test billions of passwords per second"
}

// Stored is a password as a program has stored it.
type Stored struct{ hash hash }

// Matches reports whether a password is the one stored. It may take milliseconds and
// megabytes on the calling goroutine.
func (s *Stored) Matches(password []byte) bool { return s.hash.matches(password) }

// Read parses a stored password, and its salt if that is stored separately. An empty password is an error: it
// must never match.
func (f *Format) Read(stored, salt string) (*Stored, error) {
	if stored == "" {
		return nil, errors.New("the stored password is empty")
	}
	if f.Hash == "plain" {
		return &Stored{plainText(sha256.Sum256([]byte(stored)))}, nil
	}
	stored = strings.TrimSpace(stored) // fixed-length columns are padded
	h, err := f.parse(stored, salt)
	if err != nil {
		return nil, err
	}
	return &Stored{h}, nil
}

func (f *Format) parse(stored, salt string) (hash, error) {
	if f.Hash == "" || f.Hash == Auto || f.Hash == "bcrypt" {
		if bytes, ok := strings.CutPrefix(stored, "b'"); ok { // Python prints bytes this way, and people store that
			stored = strings.TrimSuffix(bytes, "'")
		}
		switch {
		case strings.HasPrefix(stored, "PBKDF2$"):
			return parseGoAuth(stored, f.TextSalt)
		case f.Hash == "bcrypt":
			return parseBcrypt(stored)
		case !strings.HasPrefix(stored, "$"):
			return nil, errors.New("the stored password does not identify its hash algorithm; configure the hash type")
		}
		return parseHash(stored)
	}
	return f.digestOf(stored, salt)
}

// digestOf reads a hash in hexadecimal digits.
func (f *Format) digestOf(stored, salt string) (hash, error) {
	sum, err := hex.DecodeString(stored)
	if err != nil {
		return nil, errors.New("the stored hash is not hexadecimal; check the configured hash type")
	}
	if f.Hash == "pbkdf2" {
		return &pbkdf2Hash{rounds: f.Rounds, salt: []byte(salt), sum: sum, digest: digests[f.Digest]}, within("length", len(sum), 16, 128)
	}
	h := &digestHash{sum: sum, before: []byte(salt), digest: digests[f.Hash]}
	if name, keyed := strings.CutPrefix(f.Hash, "hmac-"); keyed {
		h.digest = func() digest.Hash { return hmac.New(digests[name], f.Key) }
	}
	if f.Salted == SaltBehind {
		h.before, h.after = nil, h.before
	}
	if size := h.digest().Size(); size != len(sum) {
		return nil, fmt.Errorf("the stored hash has %d bytes, but %s produces %d", len(sum), f.Hash, size)
	}
	return h, nil
}

// StandIn returns a dummy hash to verify when a user does not exist, so that the check takes as long.
func (f *Format) StandIn() *Stored {
	switch f.Hash {
	case "", Auto, "bcrypt": // cost 10, which most programs use
		return &Stored{bcryptHash("$2a$10$" + strings.Repeat(".", 53))}
	case "pbkdf2":
		return &Stored{&pbkdf2Hash{rounds: f.Rounds, salt: make([]byte, 16), sum: make([]byte, 32), digest: digests[f.Digest]}}
	}
	return &Stored{plainText{}}
}

// plainText is the digest of a password that was stored as it is, so that comparing
// takes the same time for every length.
type plainText [sha256.Size]byte

func (plainText) kind() Kind { return "plain" }

func (h plainText) matches(password []byte) bool {
	sum := sha256.Sum256(password)
	return equal(sum[:], h[:])
}

// digestHash is the digest of a password, maybe with a salt or a key.
type digestHash struct {
	sum, before, after []byte
	digest             func() digest.Hash
}

func (*digestHash) kind() Kind { return "digest" }

func (h *digestHash) matches(password []byte) bool {
	d := h.digest()
	d.Write(h.before)
	d.Write(password)
	d.Write(h.after)
	return equal(d.Sum(nil), h.sum)
}
