package crash

import (
	"maps"
	"slices"
	"strings"
)

// lastWill is the checker's record of one connection's Will Message.
type lastWill struct {
	client     string
	sent       int  // sequence number of the CONNECT
	died       int  // sequence number of the client's death, or 0
	excused    bool // the client took so long to return that the Will may be published
	deliveries int  // number of deliveries
}

// allWills is the filter for the Will Messages of the crowd. Nothing else is published there.
const allWills = "will/#"

func isWill(topic string) bool { return strings.HasPrefix(topic, "will/") }

// will records the Will Message of a CONNECT, if it has one.
func (c *Checker) will(e *Event) {
	if e.Message.Publisher != "" {
		c.wills[e.Message] = &lastWill{client: e.Client, sent: e.Seq}
	}
}

// dies marks a client's Will Message as due.
func (c *Checker) dies(e *Event) {
	if w := c.wills[e.Message]; w != nil {
		w.died = e.Seq
		c.dueWills[e.Message] = w
	}
}

// excuse allows the Will Messages of a client that was offline for too long.
func (c *Checker) excuse(e *Event) {
	for _, w := range c.wills {
		if w.client == e.Client {
			w.excused = true
		}
	}
}

// willReceived checks a delivered Will Message. A crash between its publication and the deletion of its
// record causes one duplicate.
func (c *Checker) willReceived(e *Event) {
	w := c.wills[e.Message]
	if w == nil || e.Note != "" || e.Topic != willTopic(w.client) {
		c.violate(Corrupted, e, "%s to %q is nobody's Will Message %s", e.Message, e.Topic, e.Note)
		return
	}
	delete(c.dueWills, e.Message)
	switch w.deliveries++; {
	case w.died == 0 && !w.excused:
		c.violate(WillOfLiving, e, "%s came, and its client is not gone", e.Message)
	case w.deliveries > 2, w.deliveries == 2 && c.killed < w.sent:
		c.violate(WillRepeated, e, "%s came for the %d. time, the last crash was at %d", e.Message, w.deliveries, c.killed)
	}
}

// loseWills reports the Will Messages that were due and have not arrived.
func (c *Checker) loseWills(e *Event) {
	for _, name := range slices.SortedFunc(maps.Keys(c.dueWills), func(a, b Message) int { return c.wills[a].died - c.wills[b].died }) {
		lost := *e
		lost.Message, lost.Client = name, name.Publisher
		c.violate(WillLost, &lost, "%s did not come, and its client died at %d", name, c.wills[name].died)
	}
	clear(c.dueWills)
}
