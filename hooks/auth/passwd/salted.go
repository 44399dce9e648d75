package passwd

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

// Line returns a password that another program has stored, in a form that a password file
// can hold. The format is bcrypt, pbkdf2, md5, sha1, sha256 or sha512.
func (f *Format) Line(stored, salt string) (encoded string, err error) {
	read, err := f.Read(stored, salt)
	if err != nil {
		return "", err
	}
	b64 := base64.StdEncoding.EncodeToString
	switch h := read.hash.(type) {
	case *digestHash:
		position := SaltBefore
		if f.Salted == SaltBehind {
			position = SaltBehind
		}
		encoded = fmt.Sprintf("$salted$%s$%s$%s$%x", f.Hash, position, b64([]byte(salt)), h.sum)
	case *pbkdf2Hash:
		encoded = fmt.Sprintf("PBKDF2$%s$%d$%s$%s", f.Digest, h.rounds, b64(h.salt), b64(h.sum))
	default:
		encoded = strings.TrimSpace(stored)
	}
	if _, err := parseHash(encoded); err != nil {
		return "", err
	}
	return encoded, nil
}

// parseSalted reads $salted$sha256$behind$salt$sum, with the salt in base64 and the sum in hex.
func parseSalted(encoded string) (hash, error) {
	parts, err := fields(encoded, 5)
	if err != nil {
		return nil, err
	}
	f := Format{Hash: parts[1], Salted: parts[2]}
	salt, err := base64.StdEncoding.DecodeString(parts[3])
	if err != nil || digests[f.Hash] == nil || f.Check() != nil {
		return nil, errors.New("a salted hash must specify md5, sha1, sha256 or sha512, then before or behind, then the salt in base64")
	}
	return f.digestOf(parts[4], string(salt))
}
