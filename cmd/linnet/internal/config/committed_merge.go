package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// MergeSettings applies the difference between two versions of a node's CommittedSettings to those of the cluster, field by
// field. It fails if the node has edited an entry that the cluster has deleted, or reordered a list that the cluster has changed.
func MergeSettings(before, after, cluster []byte) (*Config, error) {
	from, errFrom := Parse("the previous configuration", before)
	to, errTo := Parse("the edited configuration", after)
	c, err := Parse("the cluster's configuration", cluster)
	if err := errors.Join(errFrom, errTo, err); err != nil {
		return nil, err
	}
	edited := differingFields(from.keys().fieldValues(from.positions), to.keys().fieldValues(to.positions))
	isEdited := func(path string) bool {
		return edited[fieldOf(path)] && committed.of(path) && !slices.Contains(storedLists, List(path))
	}
	c.copySettings(to, isEdited)
	return c, errors.Join(
		mergeEntries(from.Listeners, to.Listeners, &c.Listeners, (*Listener).keys, "id"),
		mergeEntries(from.History, to.History, &c.History, (*MessageHistory).keys, "name"),
		mergeEntries(from.Consumers, to.Consumers, &c.Consumers, (*ConsumerGroup).keys, "name"),
		mergeEntries(from.Bridges, to.Bridges, &c.Bridges, (*Bridge).keys, "name"),
		mergeEntries(from.Rules, to.Rules, &c.Rules, (*Rule).keys, "name"),
		mergeEntries(from.Admin.Users, to.Admin.Users, &c.Admin.Users, (*AdminUser).keys, "name"))
}

// fieldValues returns the input of differingFields.
func (ks Keys) fieldValues(given map[string]Place) map[string]string {
	all := map[string]string{}
	ks.walk("", func(path string, k *Key) {
		_, explicit := given[path]
		all[path] = fmt.Sprint(explicit, comparisonKey(k.Value))
	})
	return all
}

// mergeEntries is MergeSettings for a list whose entries are identified by a key.
func mergeEntries[T any](before, after []T, cluster *[]T, keys func(*T) Keys, key string) error {
	if reflect.DeepEqual(before, *cluster) {
		*cluster = after
		return nil
	}
	name := func(e T) string { return text(keys(&e).named(key).Value) }
	namesOf := func(list []T) (all []string) {
		for _, e := range list {
			all = append(all, name(e))
		}
		return all
	}
	was, is := namesOf(before), namesOf(after)
	merged := slices.DeleteFunc(*cluster, func(e T) bool { return slices.Contains(was, name(e)) && !slices.Contains(is, name(e)) })
	names, previous := namesOf(merged), -1 // the last position in before
	for i, n := range is {
		old, at := slices.Index(was, n), slices.Index(names, n)
		switch {
		case old < 0 && at < 0, slices.Index(is, n) < i: // validation reports a duplicate
			if at = slices.IndexFunc(names, func(other string) bool { return slices.Contains(is[i+1:], other) }); at < 0 {
				at = len(names)
			}
			merged, names = slices.Insert(merged, at, after[i]), slices.Insert(names, at, n)
		case old < 0:
			merged[at] = after[i]
		case old < previous:
			return fmt.Errorf("it moves %s within a list that has changed", n)
		default:
			edited := differingFields(keys(&before[old]).fieldValues(nil), keys(&after[i]).fieldValues(nil))
			if previous = old; at >= 0 {
				keys(&merged[at]).copySelected(keys(&after[i]), func(path string) bool { return edited[fieldOf(path)] })
			} else if len(edited) > 0 {
				return fmt.Errorf("it edits %s, which has been deleted", n)
			}
		}
	}
	*cluster = merged
	return nil
}
