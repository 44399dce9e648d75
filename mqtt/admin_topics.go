package mqtt

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// TopicLevel is one level of the tree formed by the topics of retained messages
// and the filters of subscriptions.
type TopicLevel struct {
	// Name is the level, which may be empty, "+" or "#"; Path is the topic or
	// filter that ends with it.
	Name, Path string
	// Subscriptions is the number of subscriptions with exactly this filter. A shared subscription counts
	// once, however many subscribers it has.
	Subscriptions int
	// Retained reports whether the topic has a retained message.
	Retained bool
	// More reports whether this level has children.
	More bool
}

// TopicQuery selects the levels to list.
type TopicQuery struct {
	// Prefix is "" for the top level; otherwise it ends with a slash, as in "home/".
	Prefix string
	// After is the Next of the previous page, or "" for the first page.
	After string
	// Limit is the page size, at most 10,000; 0 means 100.
	Limit int
}

// TopicPage is one page of a level's children, in alphabetical order.
type TopicPage struct {
	Levels []TopicLevel
	// Next is the cursor for the next page, or "" on the last page.
	Next string
}

// orderTopics distinguishes TopicLevels cursors from others.
const orderTopics = 100

// TopicLevels lists the direct children of a prefix.
func (s *Server) TopicLevels(q TopicQuery) (TopicPage, error) {
	if err := s.loadForAccess(); err != nil {
		return TopicPage{}, err
	}
	if q.Prefix != "" && !strings.HasSuffix(q.Prefix, "/") {
		return TopicPage{}, fmt.Errorf("list topics: prefix %q must end with a slash", q.Prefix)
	}
	after, err := s.parseCursor(q.After, orderTopics)
	if err != nil {
		return TopicPage{}, err
	}
	limit := pageSize(q.Limit)
	sel := selection[TopicLevel]{limit: 2*limit + 2, after: after} // a level may have two entries
	s.index.Children(q.Prefix, func(level string, subscriptions int, more bool) bool {
		sel.offer(rank{ID: level}, TopicLevel{Name: level, Subscriptions: subscriptions, More: more})
		return true
	})
	s.retained.levels(q.Prefix, func(level string, stored, more bool) bool {
		sel.offer(rank{ID: level, Filter: "retained"}, TopicLevel{Name: level, Retained: stored, More: more})
		return !sel.beyond(rank{ID: level})
	}, after)
	return s.topicPage(q.Prefix, sel.sorted(), limit), nil
}

// beyond reports whether all items from this rank on fall outside the selection.
func (r *selection[T]) beyond(at rank) bool { return r.bound != nil && at.compare(*r.bound) > 0 }

// topicPage builds a page, merging the subscription entry and the retained entry of each level.
func (s *Server) topicPage(prefix string, list []ranked[TopicLevel], limit int) TopicPage {
	page := TopicPage{}
	for i := range list {
		level := list[i].value
		if n := len(page.Levels); n > 0 && page.Levels[n-1].Name == level.Name {
			last := &page.Levels[n-1]
			last.Subscriptions += level.Subscriptions
			last.Retained = last.Retained || level.Retained
			last.More = last.More || level.More
			continue
		}
		if len(page.Levels) == limit {
			last := page.Levels[limit-1].Name
			page.Next = s.cursor(orderTopics, rank{ID: last, Filter: "retained"})
			return page
		}
		level.Path = prefix + level.Name
		page.Levels = append(page.Levels, level)
	}
	return page
}

// levels yields the levels that follow a prefix in the topics of retained
// messages, in the order of the tree, beginning after the level of a cursor.
func (r *retained) levels(prefix string, yield func(level string, stored, more bool) bool, after *rank) {
	from, skip := prefix, false
	if after != nil {
		from, skip = afterSubtree(prefix+after.ID), true
	}
	for {
		topic, below := r.level(from, skip)
		level, ok := strings.CutPrefix(topic, prefix)
		if topic == "" || !ok {
			return
		}
		if first := topics.FirstLevel(level); first != level { // nothing is stored at the level itself
			level = first
			if !yield(level, false, true) {
				return
			}
		} else if !yield(level, true, below) {
			return
		}
		from, skip = afterSubtree(prefix+level), true
	}
}

// afterSubtree returns a key that sorts after all descendants of a topic, and before its next sibling.
func afterSubtree(topic string) string { return topic + "/\xff" }

// level returns the first retained topic at or after a position ("" if there is none), and whether that topic
// has descendants.
func (r *retained) level(from string, after bool) (topic string, below bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var found [1]*retainedMessage
	if len(r.tree.collect(from, after, found[:0])) == 0 {
		return "", false
	}
	topic = found[0].message.Topic
	below = len(r.tree.collect(topic, true, found[:0])) > 0 && strings.HasPrefix(found[0].message.Topic, topic+"/")
	return topic, below
}
