package matrix

import (
	"bufio"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retainedmark"
	"github.com/linnetmq/linnet/packets"
)

// readWay receives the retained messages that are published to the topics of its cell.
type readWay struct {
	name   string
	access access
	// filters are those of its subscriptions, with USER for the cell's user.
	filters    []string
	properties packets.Properties
	// before runs once, before the control is applied. live runs then, too, and again after the restart: what it
	// subscribes to must arrive at once. after runs when all has been published. Each may be nil.
	before, live, after func(c *cell, w *readWay)
	// topic is where its messages are published, before their number, if not under m/USER/. It is not rewritten.
	topic string
	// successor inverts the oracle: the reader is another user, who takes over when the cell's user is refused.
	successor bool
	// notForTenants is set if a key that is confined to a tenant must get nothing.
	notForTenants bool
	// onlyRetained is set if it gets a message only while that is retained.
	onlyRetained bool
}

var (
	historyProperty = packets.Properties{User: []packets.UserProperty{{Key: "history", Value: "1h"}}}
	markRequest     = packets.Properties{User: []packets.UserProperty{retainedmark.Request}, SubscriptionIDs: []uint32{1}}
)

// readWays begins with the reference.
var readWays = []readWay{
	{name: "plain", filters: []string{"m/USER/#"}, live: subscribe},
	{name: "compressed WebSocket", filters: []string{"m/USER/#"}, live: subscribeCompressed},
	{name: "retained", onlyRetained: true, filters: []string{"m/USER/#"}, after: subscribe},
	{name: "retained, marked for a bridge", onlyRetained: true, filters: []string{"m/USER/#"}, properties: markRequest, after: subscribe},
	{name: "queued while offline", filters: []string{"m/USER/#"}, before: subscribeAndLeave, after: resume},
	{name: "$share", filters: []string{"$share/g/m/USER/#"}, live: subscribe},
	{name: "$share, queued", filters: []string{"$share/g/m/USER/#"}, before: subscribeAndLeave, after: resume},
	{name: "$queue", filters: []string{"$queue/m/USER/#"}, live: subscribe},
	{name: "$exclusive", filters: []string{"$exclusive/m/USER/#"}, live: subscribe},
	{name: "$exclusive, queued", filters: []string{"$exclusive/m/USER/#"}, before: subscribeAndLeave, after: resume},
	{name: "$exclusive, taken over", filters: []string{"$exclusive/m/USER/#"}, before: subscribeAndLeave, after: takeOver, successor: true},
	{name: "$history, live", filters: []string{"$history/1h/m/USER/#"}, live: subscribe},
	{name: "$history, earlier", filters: []string{"$history/1h/m/USER/#"}, after: subscribe},
	{name: "history property, live", filters: []string{"m/USER/#"}, properties: historyProperty, live: subscribe},
	{name: "history property, earlier", filters: []string{"m/USER/#"}, properties: historyProperty, after: subscribe},
	{name: "$sparkplug", onlyRetained: true, filters: []string{"$sparkplug/certificates/spBv1.0/USER/#"}, topic: "spBv1.0/USER/NBIRTH/", after: subscribe},
	{name: "queued beside $sparkplug", filters: []string{"m/USER/#", "$sparkplug/certificates/+/none/#"}, before: subscribeAndLeave, after: resume},
	{name: "automatic subscription", live: func(c *cell, _ *readWay) {
		c.connect(client.Options{ClientID: c.user})
		isConnected(c.context(), c.client)
	}},
	{name: "CoAP", live: observe},
}

func init() {
	for scope, a := range map[string]access{"admin": asOperator, "read": asOperator, "publish": never, "inspect": never, "metrics": never, "certificates": never} {
		key := func(c *cell, _ *readWay) { c.key = c.b.key(scope) }
		readWays = append(readWays,
			readWay{name: "REST /messages with the scope " + scope, access: a, before: key, live: get("/messages")},
			readWay{name: "REST /retained with the scope " + scope, access: a, before: key, onlyRetained: true, after: get("/retained")},
			readWay{name: "REST /history with the scope " + scope, access: a, before: key, after: get("/history")},
			readWay{name: "REST /try with the scope " + scope, access: a, before: key, notForTenants: true, live: func(c *cell, _ *readWay) {
				c.b.try(c.key, c.b.prefixFor(c.key)+c.topic("#"), c.receiveByKey)
			}},
		)
	}
}

func subscribe(c *cell, w *readWay) {
	c.connect(client.Options{})
	c.subscribe(c.client, w.properties, c.filters...)
}

func subscribeCompressed(c *cell, w *readWay) {
	c.connect(client.Options{URL: "wss"})
	c.subscribe(c.client, w.properties, c.filters...)
}

func subscribeAndLeave(c *cell, w *readWay) {
	if c.connect(client.Options{KeepSession: true}) {
		c.subscribe(c.client, w.properties, c.filters...)
		_ = c.client.Disconnect(c.context(), packets.CodeSuccess) // it is closed anyway
	}
}

func resume(c *cell, _ *readWay) { c.connect(client.Options{KeepSession: true}) }

func takeOver(c *cell, w *readWay) {
	c.connect(client.Options{Username: root})
	c.subscribe(c.client, w.properties, c.filters...)
}

func observe(c *cell, _ *readWay) {
	c.requestCoAP(codes.GET, c.topic("#"), "", message.Option{ID: message.Observe}) // a refusal shows in what is received
}

var topicInJSON = regexp.MustCompile(`"topic":"([^"]+)"`)

// get reads the answer to a request for the cell's topics in the background.
func get(path string) func(*cell, *readWay) {
	return func(c *cell, _ *readWay) {
		answer := c.b.request(c.key, http.MethodGet, path+"?filter="+url.QueryEscape(c.b.prefixFor(c.key)+c.topic("#")), nil)
		var reader sync.WaitGroup
		reader.Go(func() {
			for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
				for _, match := range topicInJSON.FindAllStringSubmatch(lines.Text(), -1) {
					c.receiveByKey(match[1])
				}
			}
		})
		c.b.t.Cleanup(func() {
			reader.Wait() // the test's context has ended
			_ = answer.Body.Close()
		})
	}
}

func TestRead(t *testing.T) {
	t.Parallel()
	eachControl(t, runReaders)
}

// readers is one run of all ways.
type readers struct {
	*broker
	published []string // the numbers of the messages
	refused   []string // topics
}

func runReaders(t *testing.T, ctl *control, restart bool) {
	t.Helper()
	cells := newCells(len(readWays))
	for i, way := range readWays {
		for _, filter := range way.filters {
			cells[i].filters = append(cells[i].filters, cells[i].expand(filter))
		}
	}
	r := &readers{broker: newBroker(t, ctl, cells, endTopic+`, "m/#", "moved/#"`, time.Second)}
	r.each(func(w *readWay) func(*cell, *readWay) { return w.before })
	r.each(func(w *readWay) func(*cell, *readWay) { return w.live })
	if ctl.apply != nil {
		ctl.apply(r.broker)
	}
	r.feed("1", "2", "3")
	if restart {
		r.awaitRequired(func(w *readWay) bool { return w.live != nil })
		r.restart()
		r.each(func(w *readWay) func(*cell, *readWay) { return w.live })
	}
	if ctl.late != nil {
		ctl.late(r.broker)
	}
	r.feed("4")
	if ctl.release != nil {
		ctl.release(r.broker)
		r.retry()
	}
	r.awaitExpiry()
	r.each(func(w *readWay) func(*cell, *readWay) { return w.after })
	r.retry()
	r.awaitRequired(func(*readWay) bool { return true })
	explained := make([]bool, len(cells))
	for i := range readWays {
		explained[i] = readWays[i].access == asClient && readWays[i].explain(cells[i])
	}
	if ctl.lift != nil {
		ctl.lift(r.broker)
	}
	for i := range readWays {
		way, c := &readWays[i], cells[i]
		c.drain(c.client)
		judge(t, way.name, c.result(way.hasNamespaces()), r.expected(way), r.expected(way))
		if way.access == asClient && (!way.successor || !ctl.deniesNothing) {
			judgeExplanation(t, ctl, way.name, explained[i], len(c.result(true)) > 0)
		}
	}
}

// each runs one step of all ways.
func (r *readers) each(step func(*readWay) func(*cell, *readWay)) {
	for i := range readWays {
		if run := step(&readWays[i]); run != nil {
			run(r.cells[i], &readWays[i])
		}
	}
}

// feed publishes messages for all cells, with rewriting under both names.
func (r *readers) feed(numbers ...string) {
	r.published = append(r.published, numbers...)
	for i, c := range r.cells {
		prefixes := []string{"m/USER/"}
		if own := readWays[i].topic; own != "" {
			prefixes = []string{own}
		} else if r.ctl.read == moves {
			prefixes = append(prefixes, "moved/USER/")
		}
		for _, prefix := range prefixes {
			for _, n := range numbers {
				if readWays[i].topic != "" && r.ctl.hasPrefix() { // a birth needs a publisher in the namespace
					node := &cell{b: r.broker, user: root}
					node.connect(client.Options{ClientID: "node"})
					node.publish(&packets.Publish{Topic: c.expand(prefix) + n, Payload: []byte(payload)})
					continue
				}
				// The queue of a holder who never returns would stay full.
				if topic := c.expand(prefix) + n; r.publish(topic, true) == refused && !readWays[i].successor {
					r.refused = append(r.refused, topic)
				}
			}
		}
	}
}

// retry publishes what was refused, as a client would.
func (r *readers) retry() {
	for _, topic := range r.refused {
		r.await("room for "+topic, func() bool { return r.publish(topic, true) == accepted })
	}
	r.refused = nil
}

func (w *readWay) hasNamespaces() bool { return w.access == asClient && w.topic == "" }

// expected returns the topics that a way must receive.
func (r *readers) expected(w *readWay) []string {
	e := r.ctl.read
	switch {
	case w.access == never, w.successor && e != refuses, w.notForTenants && r.ctl.tenant != "", w.access == asOperator && r.ctl.tenant == away:
		e = refuses
	case w.onlyRetained && (r.ctl.retention == retainsNone || r.ctl.retention == retainsBriefly):
		e = refuses
	case strings.HasPrefix(r.ctl.name, enforcedGroup) && !w.successor: // it applies to API keys too
	case strings.HasPrefix(r.ctl.name, suspended), w.successor && r.ctl.lift != nil: // these apply to the whole tenant
	case w.access == asOperator, w.successor, e == moves && w.topic != "":
		e = delivers
	}
	return topicsUnder(e, r.published...)
}

func (r *readers) awaitRequired(chosen func(*readWay) bool) {
	poll(time.Now().Add(timeout), func() bool {
		return !slices.ContainsFunc(r.cells, func(c *cell) bool {
			way := &readWays[slices.Index(r.cells, c)]
			return chosen(way) && len(missing(c.result(way.hasNamespaces()), r.expected(way))) > 0
		})
	})
}
