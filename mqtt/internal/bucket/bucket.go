// Package bucket defines the ordered key-value namespace in which the broker's subsystems keep their records,
// and the codec for the fields of those records. Package mqtt implements [Bucket] on its Store, where a bucket is
// called a notebook. [Memory] implements it for servers without a store, and for tests.
package bucket

import "context"

// Bucket is an ordered key-value namespace. It is safe for concurrent use.
type Bucket interface {
	// Range calls f for the records with from <= key < to, in order, until f returns false. An empty to means no
	// upper bound. value is valid until f returns, and must not be modified.
	Range(from, to string, f func(key string, value []byte) bool) error
	// Update applies the changes that f makes atomically, and returns when they are durable.
	Update(ctx context.Context, f func(Writer)) error
}

// Writer collects the changes of one transaction.
type Writer interface {
	// Put writes a copy of value, or deletes the record if value is nil.
	Put(key string, value []byte)
	// DeleteRange deletes the records with from <= key < to. An empty to means no upper bound.
	DeleteRange(from, to string)
}

// Get returns a copy of the value for a key, or nil if there is none.
func Get(b Bucket, key string) (value []byte, err error) {
	err = b.Range(key, key+"\x00", func(_ string, found []byte) bool {
		value = append([]byte{}, found...)
		return false
	})
	return value, err
}

// FirstKey returns the first key with from <= key < to, or "" if there is none.
func FirstKey(b Bucket, from, to string) (first string, err error) {
	err = b.Range(from, to, func(key string, _ []byte) bool {
		first = key
		return false
	})
	return first, err
}
