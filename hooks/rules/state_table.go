package rules

import (
	"container/list"
	"hash/maphash"
	"iter"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// stateTable holds a rule's state by key, in LRU order. When it is full it rejects new keys instead of
// evicting active ones, so that the results for existing keys stay correct. Its owner's mutex guards it.
type stateTable struct {
	quota    *quota
	keyBytes int // estimated memory of an entry, without its key and its message

	byKey   map[string]*list.Element
	order   list.List // of *entry, most recently used first
	gone    []string  // keys that were deleted here but are still in the store
	clients map[string]*creator
	largest *creator // the last client that had more than half of the limit; may be nil
	lost    keySet   // keys that were refused or have expired
	tracks  bool     // whether lost is maintained

	keysOf     map[*mqtt.Tenant]int     // the number of keys of each tenant that has any
	tenantKeys int                      // their sum
	lostOf     map[*mqtt.Tenant]*keySet // see lostKeys
}

// creator counts the keys that one client's messages have created.
type creator struct {
	clientID string
	keys     int
}

// entryBytes is the estimated memory of an entry, including its share of the table's maps and list.
const entryBytes = 400

// find returns the entry of a key and counts it as used. It returns nil if there is none.
func (s *stateTable) find(key string) *entry {
	e := s.byKey[key]
	if e == nil {
		return nil
	}
	s.order.MoveToFront(e)
	k := entryIn(e)
	k.used = time.Now()
	return k
}

// getOrCreate returns a key's entry for modification, and creates it if the limits allow. The error is a
// limitError. t is the tenant of the message, or nil. The caller has checked under the table's lock that it is not deleted.
func (s *stateTable) getOrCreate(t *mqtt.Tenant, key, clientID string) (*entry, error) {
	k := s.find(key)
	if k != nil && k.tenant != t && k.isOfUnknownTenant(t) {
		s.remove(k)
		k = nil
	}
	if k == nil {
		if err := s.makeRoom(t, key, clientID); err != nil {
			s.recordLost(t, key)
			return nil, err
		}
		k = s.add(key, clientID)
	}
	if k.tenant != t {
		s.claim(k, t)
	}
	k.changed = true
	return k, nil
}

// add creates an entry regardless of the limits.
func (s *stateTable) add(key, clientID string) *entry {
	if s.byKey == nil {
		s.byKey, s.clients = make(map[string]*list.Element), make(map[string]*creator)
	}
	clientID = clientID[:min(len(clientID), maxKeyBytes)]
	c := s.clients[clientID]
	if c == nil {
		c = &creator{clientID: strings.Clone(clientID)}
		s.clients[c.clientID] = c
	}
	if c.keys++; c.keys > s.quota.limits().keyLimit()/2 {
		s.largest = c
	}
	k := &entry{key: strings.Clone(key), creator: c, used: time.Now()}
	s.byKey[k.key] = s.order.PushFront(k)
	s.quota.keys.Add(1)
	s.quota.count(nil, s.sizeOf(key, clientID))
	return k
}

func (s *stateTable) sizeOf(key, clientID string) int {
	return entryBytes + s.keyBytes + len(key) + min(len(clientID), maxKeyBytes)
}

// expiryAttempts is how many of the least recently used keys are examined for each new one.
const expiryAttempts = 8

// makeRoom expires idle keys until a new one fits, or returns why it does not.
func (s *stateTable) makeRoom(t *mqtt.Tenant, key, clientID string) error {
	if len(unscoped(t, key)) > maxKeyBytes {
		return errLongKey
	}
	err := s.admits(t, key, clientID)
	for i := 0; err != nil && i < expiryAttempts && s.order.Len() > 0; i++ {
		oldest := entryIn(s.order.Back())
		switch {
		case oldest.silent != nil, time.Since(oldest.used) < s.quota.limits().IdleTimeout:
			return err
		case oldest.pinned, len(oldest.Panes) > 0, !oldest.due().IsZero(): // a window or held() has yet to publish
			s.find(oldest.key)
		case oldest.tenant != t && s.isWithinShare(oldest.tenant):
			s.order.MoveToFront(s.order.Back())
		default:
			s.remove(oldest)
			s.recordLost(oldest.tenant, oldest.key)
			s.quota.expired.Add(1)
			err = s.admits(t, key, clientID)
		}
	}
	return err
}

// admits returns nil if there is room for a new key. One client may create all keys, as a gateway
// does, but that does not lock out the others: together they can always have half of the limit.
func (s *stateTable) admits(t *mqtt.Tenant, key, clientID string) error {
	limit, have := s.quota.limits().keyLimit(), s.order.Len()
	isCrowdedOut := s.largest != nil && s.largest.clientID != clientID && have-s.largest.keys < limit/2
	if len(s.keysOf) > 0 || t != nil {
		isCrowdedOut = have >= limit && s.mayExceedLimit(t, clientID)
	}
	if have >= limit && !isCrowdedOut || have >= limit+limit/2 { // restored keys may exceed the limit, and count as one client's
		return errManyKeys
	}
	if !s.quota.allows(t, s.sizeOf(key, clientID)+s.headroom(clientID)) {
		return errNoMemory
	}
	return nil
}

// headroom returns the memory that a client's new key must leave free if only memory limits the keys. It grows with the
// keys of the table and of the client, so a flood is refused while other clients and other rules still have room.
func (s *stateTable) headroom(clientID string) int {
	if s.quota.limits().MaximumKeys > 0 {
		return 0
	}
	keys := s.order.Len()
	if c := s.clients[clientID]; c != nil {
		keys += c.keys
	}
	return keys * (entryBytes / 4)
}

// setSize accounts for the message that an entry stores.
func (s *stateTable) setSize(k *entry, bytes int) {
	s.quota.count(k.tenant, bytes-k.messageBytes)
	k.messageBytes = bytes
}

// all returns the entries, the least recently used first.
func (s *stateTable) all() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for e := s.order.Back(); e != nil && yield(entryIn(e)); e = e.Prev() {
		}
	}
}

func (s *stateTable) has(k *entry) bool {
	e := s.byKey[k.key]
	return e != nil && entryIn(e) == k
}

func (s *stateTable) remove(k *entry) {
	if !s.has(k) {
		return
	}
	s.order.Remove(s.byKey[k.key])
	delete(s.byKey, k.key)
	if k.creator.keys--; k.creator.keys == 0 {
		delete(s.clients, k.creator.clientID)
	}
	s.quota.keys.Add(-1)
	s.charge(k, -1)
	if k.stored {
		s.gone = append(s.gone, k.key)
	}
}

func (s *stateTable) recordLost(t *mqtt.Tenant, key string) {
	if s.tracks {
		s.lostKeys(t).add(key)
	}
}

func entryIn(e *list.Element) *entry {
	k, _ := e.Value.(*entry) // it holds no other type
	return k
}

// keySet is a Bloom filter of 128 KiB. It never misses a key that was added. With 10,000 keys it
// wrongly reports one in 2,800 others.
type keySet struct {
	bits *[keySetBits / 8]byte // nil while it is empty
	seed maphash.Seed
}

const keySetBits = 1 << 20

func (s *keySet) add(key string) {
	if s.bits == nil {
		s.bits, s.seed = new([keySetBits / 8]byte), maphash.MakeSeed()
	}
	for _, bit := range s.positions(key) {
		s.bits[bit/8] |= 1 << (bit % 8)
	}
}

func (s *keySet) has(key string) bool {
	if s == nil || s.bits == nil {
		return false
	}
	at := s.positions(key)
	return s.bits[at[0]/8]>>(at[0]%8)&1 != 0 && s.bits[at[1]/8]>>(at[1]%8)&1 != 0
}

func (s *keySet) positions(key string) [2]uint64 {
	sum := maphash.String(s.seed, key)
	return [2]uint64{sum % keySetBits, sum >> 32 % keySetBits}
}
