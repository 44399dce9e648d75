package mqtt

import "github.com/linnetmq/linnet/topics"

// filterIndex is a [topics.Index]. Struct fields use this interface instead, to keep builds fast: the compiler
// instantiates every generic type that it can reach from Server again in each package that imports mqtt.
// Routes are cached, so the indirect calls are not made for each message.
type filterIndex[K comparable, V any] interface {
	Put(filter string, key K, value V) (replaced bool)
	Delete(filter string, key K) (deleted bool)
	Get(filter string, key K) (value V, ok bool)
	Len() int
	Match(topic string, dst []V) []V
	Values(filter string, yield func(key K, value V) bool)
	Filters(yield func(filter string, n int) bool)
	Children(prefix string, yield func(level string, values int, more bool) bool)
	Track(topic string) topics.Tracker
	Generation(topic string) uint64
	Outdate()
}
