package topics

// frame is a node whose label has matched, and the position reached in the topic.
type frame[K comparable, V any] struct {
	n   *node[K, V]
	pos int
}

// framesInline is how many open branches Match keeps on its goroutine's stack.
// A level leaves at most one branch open, so only filters that fork at more
// than this many levels on the way of one topic cost an allocation.
const framesInline = 16

// labelMatch is the result of matching a topic against a label.
type labelMatch byte

const (
	labelMismatch   labelMatch = iota // they differ
	labelConsumed                     // the whole label matched; the topic may have more levels
	labelMultiLevel                   // the label ends in '#', which matches the rest
)

// matchLabel walks label from position i and topic from position pos side by side
// and returns the position of the topic's next level.
func matchLabel(label string, i int, topic string, pos int) (int, labelMatch) {
	for i <= len(label) {
		if label[i:] == "#" {
			return pos, labelMultiLevel // even at the topic's end: the parent level
		}
		if pos > len(topic) {
			return pos, labelMismatch
		}
		if i < len(label) && label[i] == '+' && (i+1 == len(label) || label[i+1] == '/') {
			i, pos = i+2, levelEnd(topic, pos)+1
			continue
		}
		for ; i < len(label) && label[i] != '/'; i, pos = i+1, pos+1 {
			if pos == len(topic) || topic[pos] != label[i] {
				return pos, labelMismatch
			}
		}
		if pos < len(topic) && topic[pos] != '/' {
			return pos, labelMismatch
		}
		i, pos = i+1, pos+1
	}
	return pos, labelConsumed
}

// Match appends every value whose filter matches topic to dst, in no particular
// order; a value appears once for every filter and key it was put under. Match
// takes no lock and allocates only to enlarge dst. It sees every Put and Delete
// that returned before Match began. It sees each concurrent one as either done
// or not done, and none twice.
func (idx *Index[K, V]) Match(topic string, dst []V) []V {
	if topic == "" {
		return dst // no topic at all [MQTT-4.7.3-1]
	}
	// Every node is visited at most once, because one path leads to it; the
	// branches left for later are kept here, not in recursion.
	var room [framesInline]frame[K, V]
	todo := append(room[:0], frame[K, V]{n: &idx.root})
	for len(todo) > 0 {
		f := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if f.pos > len(topic) {
			dst = f.n.slot.appendTo(dst)
		}
		k := f.n.children.Load()
		if k == nil {
			continue
		}
		wild := f.pos > 0 || !startsDollar(topic) // [MQTT-4.7.2-1]
		if wild && k.hash != nil && k.hash.label == "#" {
			dst = k.hash.slot.appendTo(dst)
		}
		if f.pos > len(topic) {
			continue
		}
		end := levelEnd(topic, f.pos)
		if wild && k.plus != nil {
			todo, dst = enter(k.plus, len("+/"), topic, end+1, todo, dst)
		}
		level := topic[f.pos:end]
		if c := k.literal(level); c != nil {
			todo, dst = enter(c, len(level)+1, topic, end+1, todo, dst)
		}
	}
	return dst
}

// enter follows the label of n from i on (its first level is known to match),
// and opens the branch below it.
func enter[K comparable, V any](n *node[K, V], i int, topic string, pos int, todo []frame[K, V], dst []V) ([]frame[K, V], []V) {
	switch pos, how := matchLabel(n.label, i, topic, pos); how {
	case labelConsumed:
		todo = append(todo, frame[K, V]{n, pos})
	case labelMultiLevel:
		dst = n.slot.appendTo(dst)
	case labelMismatch:
	}
	return todo, dst
}
