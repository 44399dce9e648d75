package passwd

import (
	"errors"
	"fmt"

	"golang.org/x/crypto/bcrypt"
)

// bcryptCost is the cost of new hashes, about 200 ms of CPU time. bcryptBytes is how much of a password
// bcrypt uses. A longer password never matches, because its prefix alone must not be enough.
const (
	bcryptCost  = 12
	bcryptBytes = 72
)

type bcryptHash []byte

func (h bcryptHash) kind() Kind { return Bcrypt }

func (h bcryptHash) matches(password []byte) bool {
	short := password[:min(len(password), bcryptBytes)]
	return bcrypt.CompareHashAndPassword(h, short) == nil && len(password) <= bcryptBytes
}

func makeBcrypt(password []byte) (string, error) {
	b, err := bcrypt.GenerateFromPassword(password, bcryptCost)
	if errors.Is(err, bcrypt.ErrPasswordTooLong) {
		return "", fmt.Errorf("bcrypt accepts passwords of at most %d bytes, got %d; use argon2id", bcryptBytes, len(password))
	}
	return string(b), err
}

func parseBcrypt(encoded string) (hash, error) {
	cost, err := bcrypt.Cost([]byte(encoded))
	if err != nil {
		return nil, fmt.Errorf("bcrypt: %w", err)
	}
	if len(encoded) != 60 {
		return nil, fmt.Errorf("the bcrypt hash has %d characters instead of 60; the line may be truncated", len(encoded))
	}
	if err := within("bcrypt cost", cost, bcrypt.MinCost, 18); err != nil {
		return nil, err
	}
	// The salt and the sum are checked on decoding, which is part of comparing.
	for _, c := range []byte(encoded[7:]) {
		if c != '.' && c != '/' && (c < '0' || c > '9') && (c < 'A' || c > 'Z') && (c < 'a' || c > 'z') {
			return nil, fmt.Errorf("the bcrypt hash contains the invalid character %q", c)
		}
	}
	return bcryptHash(encoded), nil
}
