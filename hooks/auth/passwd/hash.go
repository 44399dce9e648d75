package passwd

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
)

// A Kind is a way to hash passwords.
type Kind string

// The kinds that Hash can create.
const (
	Argon2id     Kind = "argon2id"
	Bcrypt       Kind = "bcrypt"
	PBKDF2SHA512 Kind = "pbkdf2-sha512"
)

// SHA512 is Mosquitto's old kind, which can be verified but not created.
const SHA512 Kind = "sha512"

// allKinds returns the kinds that Hash can create, the default first.
func allKinds() []Kind { return []Kind{Argon2id, Bcrypt, PBKDF2SHA512} }

// hash is a password hash from one line.
type hash interface {
	kind() Kind
	// matches compares in a time that does not depend on where they differ.
	matches(password []byte) bool
}

// parsers parse the text after each prefix.
var parsers = []struct {
	prefix string
	parse  func(encoded string) (hash, error)
}{
	{"$argon2id$", parseArgon2id},
	{"$2a$", parseBcrypt},
	{"$2b$", parseBcrypt},
	{"$2y$", parseBcrypt},
	{"$pbkdf2-sha512$", parsePBKDF2},
	{"PBKDF2$", func(encoded string) (hash, error) { return parseGoAuth(encoded, false) }},
	{"$7$", parseMosquitto7},
	{"$6$", parseMosquitto6},
	{"$salted$", parseSalted},
}

// parseHash reads an encoded hash of any kind.
func parseHash(encoded string) (hash, error) {
	for _, p := range parsers {
		if strings.HasPrefix(encoded, p.prefix) {
			return p.parse(encoded)
		}
	}
	if encoded == "" {
		return nil, errors.New("the password hash is empty")
	}
	if !strings.HasPrefix(encoded, "$") {
		return nil, errors.New("the password is not hashed; add the user with linnet passwd add")
	}
	return nil, errors.New("unknown password hash type; use argon2id, bcrypt, pbkdf2-sha512 or a hash from mosquitto_passwd")
}

// maxPassword is the longest password in bytes that MQTT can carry.
const maxPassword = 65535

// Hash creates a new encoded hash with a random salt.
func Hash(kind Kind, password []byte) (string, error) {
	if len(password) == 0 || len(password) > maxPassword {
		return "", fmt.Errorf("a password must be 1 to %d bytes long, got %d", maxPassword, len(password))
	}
	switch kind {
	case Argon2id:
		return makeArgon2id(password, newSalt(16)), nil
	case Bcrypt:
		return makeBcrypt(password)
	case PBKDF2SHA512:
		return makePBKDF2(password, pbkdf2Rounds)
	default: // SHA512 too
	}
	return "", fmt.Errorf("cannot generate hash type %q; use one of %v", kind, allKinds())
}

// NewSecret generates a random password of 130 bits, for a device, and its encoded hash. The hash costs
// little, about a tenth of a millisecond, so that a whole fleet can log in at once; guessing so many bits is
// hopeless at any speed.
func NewSecret() (secret, encoded string, err error) {
	secret = rand.Text()
	encoded, err = makePBKDF2([]byte(secret), pbkdf2SecretRounds)
	return secret, encoded, err
}

func newSalt(bytes int) []byte {
	salt := make([]byte, bytes)
	_, _ = rand.Read(salt) // crypto/rand never fails
	return salt
}

// equal compares in constant time.
func equal(a, b []byte) bool { return subtle.ConstantTimeCompare(a, b) == 1 }

// fields splits "$a$b$c", which must have want parts.
func fields(encoded string, want int) ([]string, error) {
	parts := strings.Split(strings.TrimPrefix(encoded, "$"), "$")
	if len(parts) != want {
		return nil, fmt.Errorf("the hash has %d $-separated fields instead of %d; the line may be truncated", len(parts), want)
	}
	return parts, nil
}

// within returns an error if a parameter is out of range, so that no line of the file can make the broker
// compute for minutes or use all memory.
func within(name string, value, lo, hi int) error {
	if value < lo || value > hi {
		return fmt.Errorf("the hash's %s is %d; must be %d to %d", name, value, lo, hi)
	}
	return nil
}

// checkSizes bounds the salt and the hash proper, in bytes.
func checkSizes(salt, sum []byte) error {
	if err := within("salt length", len(salt), 8, 64); err != nil {
		return err
	}
	return within("length", len(sum), 16, 128)
}
