package guard

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"

	"github.com/linnetmq/linnet/internal/boundedmap"
)

// mac is the HMAC of a username and a password. Without the key, which exists only in this process, they
// cannot be recovered from it, and it cannot be forged.
type mac [sha256.Size]byte

// passwordCache holds the MAC of each user's verified password, for one generation of the source.
type passwordCache struct {
	key [32]byte

	mu         sync.Mutex
	generation uint64
	verified   boundedmap.Map[string, mac]
}

func newPasswordCache(size int) *passwordCache {
	m := &passwordCache{verified: boundedmap.New[string, mac](2 * size)}
	_, _ = rand.Read(m.key[:]) // crypto/rand never fails
	return m
}

func (m *passwordCache) mac(user string, password []byte) mac {
	h := hmac.New(sha256.New, m.key[:])
	var length [8]byte
	binary.BigEndian.PutUint64(length[:], uint64(len(user)))
	h.Write(length[:])
	h.Write([]byte(user))
	h.Write(password)
	var out mac
	h.Sum(out[:0])
	return out
}

// has reports whether sum is the MAC of the user's cached password.
func (m *passwordCache) has(generation uint64, user string, sum mac) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.generation != generation {
		return false
	}
	known := m.verified.Find(user)
	return known != nil && hmac.Equal(known[:], sum[:])
}

// put caches a verified password, and drops the entries of any other generation.
func (m *passwordCache) put(generation uint64, user string, sum mac) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if generation < m.generation {
		return // verified while the source changed
	}
	if generation > m.generation {
		m.generation = generation
		m.verified.Clear()
	}
	*m.verified.Get(user) = sum
}
