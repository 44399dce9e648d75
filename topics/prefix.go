package topics

import "strings"

// Prefixes is a set of topic prefixes. A prefix adds an option to the real topic or filter that follows it.
// Code that checks, rewrites or routes a topic parses it first and works on [Parsed.Topic].
type Prefixes uint8

// The prefixes. All but DelayedPrefix are for Topic Filters.
const (
	SharePrefix     Prefixes = 1 << iota // $share/GROUP/: a shared subscription
	QueuePrefix                          // $queue/: the shared subscription of the group "$queue"
	ExclusivePrefix                      // $exclusive/: one session at a time
	HistoryPrefix                        // $history/SINCE/: earlier messages first
	DelayedPrefix                        // $delayed/WHEN/: published later

	AllPrefixes = SharePrefix | QueuePrefix | ExclusivePrefix | HistoryPrefix | DelayedPrefix
)

// Parsed is a Topic Name or Filter, taken apart. Its strings share the memory of the original,
// which is Prefix + Topic.
type Parsed struct {
	// Kind is the prefix that was found, 0 if there is none.
	Kind Prefixes
	// Prefix is its text, such as "$share/g/".
	Prefix string
	// Argument is the group of a shared subscription, or the time of $history or $delayed.
	Argument string
	// Topic is the real topic or filter. It is empty if nothing follows the prefix.
	Topic string
}

// Shared reports whether the filter is that of a shared subscription.
func (p Parsed) Shared() bool { return p.Kind&(SharePrefix|QueuePrefix) != 0 }

// ParseFilter splits off a filter's prefix if that is in the set. It removes only one: prefixes do not nest.
func (set Prefixes) ParseFilter(filter string) Parsed { return (set &^ DelayedPrefix).parse(filter) }

// ParseName splits off the prefix of a Topic Name if that is in the set.
func (set Prefixes) ParseName(topic string) Parsed { return (set & DelayedPrefix).parse(topic) }

var prefixTable = [...]struct {
	kind        Prefixes
	text        string
	hasArgument bool
}{
	{SharePrefix, sharePrefix, true},
	{QueuePrefix, "$queue/", false},
	{ExclusivePrefix, "$exclusive/", false},
	{HistoryPrefix, "$history/", true},
	{DelayedPrefix, "$delayed/", true},
}

func (set Prefixes) parse(text string) Parsed {
	if !startsDollar(text) {
		return Parsed{Topic: text}
	}
	for _, prefix := range &prefixTable {
		rest, found := strings.CutPrefix(text, prefix.text)
		if !found || set&prefix.kind == 0 {
			continue
		}
		p := Parsed{Kind: prefix.kind, Topic: rest}
		if prefix.hasArgument {
			p.Argument, p.Topic, _ = strings.Cut(rest, "/")
		}
		switch {
		case p.Kind == QueuePrefix:
			p.Argument = "$queue"
		case p.Kind == SharePrefix && (p.Argument == "" || p.Topic == ""): // ValidFilter refuses it
			return Parsed{Topic: text}
		}
		p.Prefix = text[:len(text)-len(p.Topic)]
		return p
	}
	return Parsed{Topic: text}
}

// SplitShare splits the filter of a Shared Subscription into its share name
// and the filter to match with: "$share/g/a/b" gives "g", "a/b", true. For a
// plain filter, and for a broken $share prefix that ValidFilter refuses, ok is
// false and rest is filter unchanged. The results share filter's memory.
func SplitShare(filter string) (share, rest string, ok bool) {
	p := SharePrefix.parse(filter)
	return p.Argument, p.Topic, p.Kind != 0
}

// Stem returns the levels of a filter before its first wildcard, and whether it has none:
// "a/b/+/c" gives "a/b", false. Every topic that matches begins with the stem.
func Stem(filter string) (stem string, exact bool) {
	i := strings.IndexAny(filter, "+#")
	if i < 0 {
		return filter, true
	}
	return strings.TrimSuffix(filter[:i], "/"), false
}
