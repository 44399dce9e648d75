package commands

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/bench/loadgen"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// flagValues lists the values of the flags that take one of a few words.
var flagValues = []struct {
	commands     []string
	flag, values string
}{
	{[]string{"serve"}, "log-level", "debug info warn error"},
	{[]string{"serve"}, "log-format", "text json"},
	{[]string{"serve"}, "durability", "fsync os none"},
	{[]string{"pub", "sub"}, "protocol-version", "5 311 31"},
	{[]string{"pub", "sub", "why", "rules try", "subscriptions add"}, "qos", "0 1 2"},
	{[]string{"pub", "sub"}, "will-qos", "0 1 2"},
	{[]string{"sub"}, "decode", "auto cbor msgpack sparkplug"},
	{[]string{"clients", "sessions"}, "sort", "client_id connected_at queued dropped lost delivery_time"},
	{[]string{"topics busiest"}, "sort", "received routed bytes"},
	{[]string{"keys create"}, "scope", "metrics inspect read publish admin certificates"},
	{[]string{"passwd add"}, "hash", "argon2id bcrypt pbkdf2-sha512"},
	{[]string{"acl explain"}, "action", "connect publish subscribe receive"},
	{[]string{"store import"}, "engine", "pebble bolt badger"},
}

// addCompletions makes the shell complete the values that are known without a broker.
func addCompletions(root *cobra.Command) {
	for _, f := range flagValues {
		for _, path := range f.commands {
			// Registering fails only for a flag that does not exist.
			_ = find(root, path).RegisterFlagCompletionFunc(f.flag, func(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
				return startingWith(prefix, strings.Fields(f.values))
			})
		}
	}
	find(root, "bench").ValidArgsFunction = firstArgument(loadgen.Patterns)
	find(root, "config doc").ValidArgsFunction = firstArgument(settingNames)
}

// firstArgument completes the first argument of a command, and nothing after it.
func firstArgument(words func() []string) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return startingWith(prefix, words())
	}
}

// startingWith returns the words that start with prefix. Of dotted names, it returns only the level being typed,
// or the next one too if a single section matches, so that the shell does not end the word there.
func startingWith(prefix string, words []string) ([]string, cobra.ShellCompDirective) {
	upTo := func(dots int) []string {
		return slices.DeleteFunc(slices.Clone(words), func(w string) bool { return !strings.HasPrefix(w, prefix) || strings.Count(w, ".") > dots })
	}
	found := upTo(strings.Count(prefix, "."))
	if len(found) == 1 {
		found = upTo(strings.Count(prefix, ".") + 1)
	}
	return found, cobra.ShellCompDirectiveNoFileComp
}

// settingNames returns the names that "config doc" accepts.
func settingNames() (names []string) {
	for _, e := range config.Reference() {
		names = append(names, strings.ReplaceAll(e.Key, "[N]", ""))
	}
	return slices.Compact(names)
}
