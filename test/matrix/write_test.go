package matrix

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// writeWay publishes one message to m/USER/1.
type writeWay struct {
	name   string
	access access
	// before runs before the control is applied, and after once it is, and after the restart. Either may
	// be nil. The last answer other than unconfirmed counts. A message for later must be due at the given time.
	before func(c *cell, due time.Time) answer
	after  func(c *cell) answer
	// documented has the controls under which the manual promises another result than that of the plain way.
	// A name that ends in withRestart applies to that run only.
	documented map[string]effect
}

// writeWays begins with the reference.
var writeWays = []writeWay{
	{name: "plain", before: connectOver("tcp"), after: publishOver("tcp")},
	{name: "QUIC", before: connectOver("quic"), after: publishOver("quic")},
	{name: "compressed WebSocket", before: connectOver("wss"), after: publishOver("wss")},
	{name: "topic alias", before: setAlias, after: publishByAlias},
	{
		name: "CoAP", before: func(c *cell, _ time.Time) answer { postCoAP(c, setup); return unconfirmed }, after: publishByCoAP,
		documented: map[string]effect{olderCertificate: delivers, revokedCertificate: delivers, factoryCertificate: refuses}, // it logs in with the password
	},
	{name: "Will", before: setWill(""), after: dropConnection, documented: map[string]effect{
		"ban": delivers, bulkBan: delivers, "user deleted": delivers, usersReplaced: delivers, addedByHand: delivers, requireUser: delivers, "rate limit and restart": delivers, // a rate belongs to its connection
		suspended: delivers, rateQuota: delivers, tenantBan: delivers, certificatesOnly: delivers, olderCertificate: delivers, revokedCertificate: delivers,
	}},
	{name: "$delayed", before: publishDelayed, documented: map[string]effect{suspended: delivers, certificatesOnly: delivers, olderCertificate: delivers, revokedCertificate: delivers}},
	{name: "Will to $delayed", before: setWill("$delayed/1/"), after: dropConnection, documented: map[string]effect{
		"full store and nothing to store": defers, "rate limit and restart": delivers, suspended: delivers, rateQuota: delivers, certificatesOnly: delivers, olderCertificate: delivers, revokedCertificate: delivers,
	}},
	{name: "source", access: asOperator, after: postToSource},
	{name: "rule", access: asOperator, after: func(c *cell) answer { return c.b.publish("now/for/"+c.user, false) }},
	{name: "rule on an outcome", access: asOperator, after: func(c *cell) answer { return c.b.publish("outcome/for/"+c.user, false) }},
	{name: "rule to $delayed", access: asOperator, after: func(c *cell) answer { return c.b.publish("later/for/"+c.user, false) }},
	{name: "rule with an envelope", access: asOperator, after: func(c *cell) answer { return c.b.publish("envelope/for/"+c.user, false) }},
	{
		name: "rule with separate queues", access: asOperator, after: func(c *cell) answer { return c.b.publish("queued/for/"+c.user, false) },
		documented: map[string]effect{queueQuota: defers}, // its bridge leads to a source, whose 503 it retries
	},
	{name: "test message of a bridge", access: asOperator, after: sendTestMessage},
	{
		name: "test message with the scope publish", access: never, after: sendTestMessage,
		before: func(c *cell, _ time.Time) answer { c.key = c.b.key("publish"); return unconfirmed },
	},
	{name: "REST to $CONTROL", access: never, after: func(c *cell) answer { return c.b.publish("$CONTROL/"+c.user, false) }},
	publishWithScope("admin", asOperator),
	publishWithScope("publish", asOperator),
	publishWithScope("read", never),
	publishWithScope("inspect", never),
	publishWithScope("metrics", never),
	publishWithScope("certificates", never),
}

func connectOver(transport string) func(*cell, time.Time) answer {
	return func(c *cell, _ time.Time) answer {
		c.connect(client.Options{URL: transport})
		return unconfirmed
	}
}

func publishOver(transport string) func(*cell) answer {
	return func(c *cell) answer {
		c.connect(client.Options{URL: transport})
		return c.publish(&packets.Publish{Topic: c.topic("1"), Payload: []byte(payload)})
	}
}

// setAlias publishes an empty message, which does not count, to set the alias.
func setAlias(c *cell, _ time.Time) answer {
	if c.connect(client.Options{}) {
		c.publish(&packets.Publish{Topic: c.topic("1"), Properties: packets.Properties{TopicAlias: 1}})
	}
	return unconfirmed
}

func publishByAlias(c *cell) answer {
	setAlias(c, time.Time{})
	return c.publish(&packets.Publish{Payload: []byte(payload), Properties: packets.Properties{TopicAlias: 1}})
}

func postCoAP(c *cell, last string) answer {
	return answerOf(c.requestCoAP(codes.POST, c.topic(last), payload) == codes.Changed)
}

func publishByCoAP(c *cell) answer {
	if c.coap == nil && c.b.ctl.exhaustRate {
		postCoAP(c, setup)
	}
	return postCoAP(c, "1")
}

func setWill(prefix string) func(*cell, time.Time) answer {
	return func(c *cell, _ time.Time) answer {
		c.connect(client.Options{Will: &packets.Will{Topic: prefix + c.topic("1"), Payload: []byte(payload), QoS: 1, Retain: c.b.ctl.retention != 0}})
		isConnected(c.context(), c.client) // the broker has finished with the CONNECT
		return unconfirmed
	}
}

func dropConnection(c *cell) answer {
	c.disconnect()
	return unconfirmed
}

func publishDelayed(c *cell, due time.Time) answer {
	c.connect(client.Options{})
	return c.publish(&packets.Publish{Topic: fmt.Sprintf("$delayed/%d/%s", due.Unix(), c.topic("1")), Payload: []byte(payload)})
}

func postToSource(c *cell) answer {
	r, err := http.NewRequestWithContext(c.context(), http.MethodPost, "http://"+c.b.sources+"/post?user="+c.user, strings.NewReader(payload))
	if err != nil {
		c.b.t.Fatal(err)
	}
	r.SetBasicAuth(root, password)
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		c.b.t.Fatal(err)
	}
	defer response.Body.Close()
	return answerOf(response.StatusCode < http.StatusMultipleChoices)
}

// bridgeToSource returns a bridge that posts to the broker's own source, for the user in the third topic level.
func (b *broker) bridgeToSource(name string) string {
	login := base64.StdEncoding.EncodeToString([]byte(root + ":" + password))
	return fmt.Sprintf(`{name: %s, filters: [unused/for/+], http: {url: "http://%s/post?user=${topic[2]}", body: "${payload}", headers: ["Authorization: Basic %s"]}}`, name, b.sources, login)
}

func sendTestMessage(c *cell) answer {
	ok, body := c.b.call(c.key, http.MethodPost, "/config/bridges/send", map[string]any{
		"text": c.b.bridgeToSource("draft"), "message": map[string]any{"topic": "unused/for/" + c.user, "payload": payload},
	})
	return answerOf(ok && strings.Contains(string(body), `"ok":true`))
}

func publishWithScope(scope string, a access) writeWay {
	var documented map[string]effect
	if a == asOperator {
		documented = map[string]effect{"another tenant": hides, suspended: refuses, rateQuota: refuses, enforcedGroup: refuses}
	}
	return writeWay{
		name: "REST with the scope " + scope, access: a, documented: documented,
		before: func(c *cell, _ time.Time) answer { c.key = c.b.key(scope); return unconfirmed },
		after:  func(c *cell) answer { return c.b.publishWith(c.key, c.topic("1"), c.b.ctl.retention != 0) },
	}
}

func TestWrite(t *testing.T) {
	t.Parallel()
	eachControl(t, func(t *testing.T, ctl *control, restart bool) {
		t.Helper()
		// The control must be in force before delayed messages are due. On a slow machine that takes a longer window.
		for window := 2 * time.Second; !runWriters(t, ctl, restart, window); window *= 2 {
			if window > timeout {
				t.Fatalf("the preparations take longer than %v", window)
			}
		}
	})
}

// runWriters returns false, without a verdict, if the window was too short.
func runWriters(t *testing.T, ctl *control, restart bool, window time.Duration) bool {
	t.Helper()
	cells := newCells(len(writeWays))
	b := newBroker(t, ctl, cells, endTopic, window)
	defer func() { _ = b.process.End() }() // it has served its purpose
	receivers := make([]*client.Client, len(cells))
	connectReceivers := func() {
		for i, c := range cells {
			if !isConnected(c.context(), receivers[i]) {
				if receivers[i] = c.dial(*c.receiver); receivers[i] == nil {
					t.Fatal("a receiver is refused")
				}
				c.subscribe(receivers[i], packets.Properties{}, c.expand("+/USER/#"))
			}
		}
	}
	for _, c := range cells {
		c.receiver = &client.Options{Username: root, KeepSession: !ctl.onlineReceiver}
	}
	connectReceivers()
	for _, r := range receivers {
		if !ctl.onlineReceiver {
			_ = r.Disconnect(t.Context(), packets.CodeSuccess) // it is closed anyway
		}
	}

	due := time.Now().Add(window + time.Second).Truncate(time.Second)
	answers := make([]answer, len(cells))
	for i, way := range writeWays {
		if way.before != nil {
			answers[i] = way.before(cells[i], due)
		}
	}
	confirmedBefore := slices.Clone(answers)
	if ctl.apply != nil {
		ctl.apply(b)
	}
	if restart {
		b.restart()
	}
	willsDue := time.Now().Add(window)
	if ctl.onlineReceiver {
		connectReceivers()
	}
	if ctl.late != nil {
		ctl.late(b)
	}
	if time.Now().After(due.Add(-100*time.Millisecond)) || restart && time.Until(willsDue) < window/2 {
		return false
	}
	for i, way := range writeWays {
		if way.after != nil {
			answers[i] = way.after(cells[i])
		}
	}
	if restart && willsDue.After(due) {
		due = willsDue
	}
	<-time.After(time.Until(due) + 1200*time.Millisecond) // so that all that was delayed by a second meets the control, too

	if want := ctl.write == delivers || ctl.write == moves || ctl.write == hides; (answers[0] == accepted) != want {
		t.Errorf("the plain way is accepted: %t, want %t", !want, want)
	}
	explained := make([]bool, len(cells))
	required := make([][]string, len(cells))
	for i := range writeWays {
		explained[i] = writeWays[i].access == asClient && writeWays[i].explain(cells[i])
		required[i] = writeWays[i].required(t, ctl, answers[i], confirmedBefore[i])
	}
	awaitRequired := func() {
		poll(time.Now().Add(timeout), func() bool {
			return !slices.ContainsFunc(cells, func(c *cell) bool {
				i := slices.Index(cells, c)
				return len(missing(c.result(writeWays[i].access == asClient), required[i])) > 0
			})
		})
	}
	if ctl.onlineReceiver { // nothing may wait for the release
		awaitRequired()
		for i, way := range writeWays {
			judge(t, way.name+", before the release", cells[i].result(true), topicsUnder(delivers, "1"), required[i])
		}
	}
	if ctl.release != nil {
		ctl.release(b)
	}
	if ctl.lift != nil {
		ctl.lift(b)
	}
	connectReceivers()
	awaitRequired()
	b.await("the delayed messages", func() bool { return !b.hasDelayed() })
	for i, way := range writeWays {
		c := cells[i]
		c.drain(receivers[i])
		judge(t, way.name, c.result(way.access == asClient), topicsUnder(way.effect(ctl), "1"), required[i])
		if way.access == asClient {
			judgeExplanation(t, ctl, way.name, explained[i], len(c.result(true)) > 0)
		}
		if ctl.retention != 0 {
			way.judgeRetained(t, c)
		}
		c.mu.Lock()
		if n := c.received["m/1"]; n > 1 && answers[i] != refused {
			t.Errorf("%s: delivers its message %d times", way.name, n)
		}
		c.mu.Unlock()
	}
	return true
}

// effect returns what a control must do to the way.
func (w *writeWay) effect(ctl *control) effect {
	base := strings.NewReplacer(withRestart, "", behindProxy, "", readmittedByTenant, "").Replace(ctl.name)
	for _, name := range []string{ctl.name, base} {
		if e, found := w.documented[name]; found {
			return e
		}
	}
	isRule, isDelayed := strings.HasPrefix(w.name, "rule"), strings.Contains(w.name, "$delayed")
	switch {
	case isRule && ((base == queueQuota && !isDelayed) || (base == delayedQuota && isDelayed)):
		return deadLetters
	case w.access == never, base == delayedQuota && isDelayed:
		return refuses
	case w.access == asOperator && ctl.write != defers:
		return delivers
	}
	return ctl.write
}

// required returns the topics that must arrive, given what the publisher was told in the end and before the control.
func (w *writeWay) required(t *testing.T, ctl *control, told, toldBefore answer) []string {
	t.Helper()
	switch e := w.effect(ctl); {
	case e == refuses && told == accepted && (toldBefore != accepted || ctl.apply == nil):
		t.Errorf("%s: accepts a message that the plain way refuses", w.name)
		return nil
	case told == refused && e != refuses && e != defers && ctl.late == nil: // some ways need the store
		t.Errorf("%s: refuses a message that the plain way accepts", w.name)
		return nil
	case told == refused, told == unconfirmed && e == defers:
		return nil
	default:
		return topicsUnder(e, "1")
	}
}
