package serve

import (
	"context"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// TestEntry implements rest.ListFile. It also works if run-time changes are turned off.
func (f *listFile) TestEntry(ctx context.Context, key string, c rest.EntryChange, connect bool) (result apitypes.ConfigEntryTest, err error) {
	current, list := f.reloader.config(), config.List(key)
	d, err := draftOf(list, c, current)
	if err != nil {
		return result, err
	}
	next, index := d.next, slices.Index(list.Names(d.next), d.name)
	if c.Name != "" && c.Name != d.name {
		result.Warnings = append(result.Warnings, fmt.Sprintf("A renamed %s starts empty. The messages of %s stay in the store.", list.Noun(), c.Name))
	}
	result.OK, result.Detail = true, "The settings are valid."
	if list == config.HistoryList {
		result.Warnings = append(result.Warnings, historyWarnings(current.MessageHistories(), next.MessageHistories(), index)...)
		return result, nil
	}
	if list == config.ConsumerList {
		result.Warnings = append(result.Warnings, consumerWarnings(f.server, current, &next.Consumers[index])...)
		return result, nil
	}
	if len(d.discarded) > 0 {
		result.Warnings = append(result.Warnings, d.discardWarning())
	}
	for _, id := range f.bridges.LeftoverQueues(d.name) {
		result.Warnings = append(result.Warnings, "This bridge inherits the queue of a deleted bridge with the same name, and delivers those messages to its own target. "+
			"To start empty, use another name, or first run: linnet sessions delete "+id)
	}
	if !connect {
		return result, nil
	}
	result.Detail, err = bridges.Probe(ctx, next.Resolved(&next.Bridges[index]))
	if result.OK = err == nil; err != nil {
		result.Detail = err.Error()
	}
	return result, nil
}

// bridgeTester returns the routes for previews and test messages. A test message can run any SQL statement with a saved
// password, so it is refused if run-time changes are turned off.
func (f *listFile) bridgeTester() bridges.Tester {
	return bridges.Tester{
		Bridges: f.bridges, Rules: f.rules,
		MaySend: func() error { return f.checkWritable(f.reloader.config()) },
		Draft: func(c rest.EntryChange) (config.Bridge, error) {
			d, err := draftOf(config.BridgeList, c, f.reloader.config())
			if err != nil {
				return config.Bridge{}, err
			}
			return d.next.Resolved(&d.next.Bridges[slices.Index(config.BridgeList.Names(d.next), d.name)]), nil
		},
	}
}

// historyWarnings describes how history i of next overlaps with the others, and whether it would lose messages.
func historyWarnings(current, next []mqtt.MessageHistory, i int) (all []string) {
	h := next[i]
	for j, other := range next {
		overlaps := func(filter string) bool {
			return slices.ContainsFunc(other.Filters, func(theirs string) bool { return topics.Overlaps(filter, theirs) })
		}
		if j != i && slices.ContainsFunc(h.Filters, overlaps) {
			all = append(all, fmt.Sprintf("The filters overlap with those of %s. Messages that match both are stored only by %s.", other.Name, next[min(i, j)].Name))
		}
	}
	for _, old := range current {
		if old.Name == h.Name && hasLowerLimit(h, old) {
			all = append(all, lowerRetentionWarning)
		}
	}
	return all
}

const lowerRetentionWarning = "A retention limit is lower than before. Saving permanently deletes the messages that exceed it."

// isLower compares two limits, of which 0 means unlimited.
func isLower[T ~int | ~int64](limit, before T) bool {
	return limit > 0 && (before == 0 || limit < before)
}
