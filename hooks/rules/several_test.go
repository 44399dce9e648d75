package rules_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/packets"
)

func mustPublisher(t testing.TB, o rules.PublisherOptions) *rules.Publisher {
	t.Helper()
	p, err := rules.NewPublisher(o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPublisher(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		o                    rules.PublisherOptions
		topic, payload, fail string
	}{
		{rules.PublisherOptions{Topic: "alarms/${topic[1]}"}, "alarms/kitchen", "21", ""},
		{rules.PublisherOptions{Topic: "alarms/${client_id}", Payload: "it is ${payload}"}, "alarms/pump%2F7", "it is 21", ""},
		{rules.PublisherOptions{Topic: "a", Payload: `{"t":${payload},"who":"${username}"}`}, "a", `{"t":21,"who":"a\"n"}`, ""},
		{rules.PublisherOptions{Topic: "${topic}/copy", Within: []string{"alarms/#", "home/#"}}, "home/kitchen/copy", "21", ""},
		{rules.PublisherOptions{Topic: "${topic}/copy", Within: []string{"alarms/#"}}, "", "", "home/kitchen/copy is not within alarms/#"},
		{rules.PublisherOptions{Topic: "${username}", Within: []string{"#"}}, `a"n`, "21", ""},
		{rules.PublisherOptions{Topic: "${payload.none}", Within: []string{"#"}}, "", "", "empty"},
		{rules.PublisherOptions{Topic: "${properties}", Within: []string{"#"}}, "", "", "publish: column 1: unknown placeholder ${properties}"},
		{rules.PublisherOptions{Topic: "${topic[0]}/x"}, "", "", "publish: the first topic level, ${topic[0]}, depends on the message"},
		{rules.PublisherOptions{Topic: "$SYS/x"}, "", "", "publish: $SYS/x: topics that start with $ are reserved for the broker"},
		{rules.PublisherOptions{Topic: "$SYS/${topic}"}, "", "", "publish: $SYS/${topic}: topics that start with $"},
		{rules.PublisherOptions{Topic: "$delayed/60/a"}, "$delayed/60/a", "21", ""},
		{rules.PublisherOptions{Topic: "$delayed/${payload}/${topic}", Within: []string{"home/#"}}, "$delayed/21/home/kitchen", "21", ""},
		{rules.PublisherOptions{Topic: "$delayed/1/${topic}", Within: []string{"a/#", "$delayed/#"}}, "", "", "home/kitchen is not within"},
		{rules.PublisherOptions{Topic: "$delayed/1/${topic}"}, "", "", "publish: the first topic level, ${topic}, depends"},
		{rules.PublisherOptions{Topic: "$delayed/1/$SYS/a"}, "", "", "publish: $delayed/1/$SYS/a: topics that start with $"},
		{rules.PublisherOptions{Topic: "$delayed/1/$delayed/1/${qos}"}, "", "", "topics that start with $"},
		{rules.PublisherOptions{Topic: "$delayed/1m/a/${qos}"}, "", "", "publish: $delayed/1m/a/${qos}: expected a whole number of seconds"},
		{rules.PublisherOptions{Topic: "$delayed/${topic[0]}/a"}, "", "", "expected a whole number of seconds"},
		{rules.PublisherOptions{Topic: "$delayed/1"}, "", "", "expected a whole number of seconds"},
		{rules.PublisherOptions{Topic: "a/+"}, "", "", "publish:"},
		{rules.PublisherOptions{Topic: "a", Payload: "${x}"}, "", "", "payload: column 1: unknown placeholder ${x}"},
	} {
		m := message("home/kitchen", "21")
		m.ClientID, m.Username = "pump/7", `a"n`
		p, err := rules.NewPublisher(tt.o)
		var pk *packets.Publish
		if err == nil {
			pk, err = p.Packet(m)
		}
		switch {
		case tt.fail != "":
			if err == nil || !strings.Contains(err.Error(), tt.fail) {
				t.Errorf("%+v: %v, want %s", tt.o, err, tt.fail)
			}
		case err != nil || pk.Topic != tt.topic || string(pk.Payload) != tt.payload:
			t.Errorf("%+v: %+v, %v", tt.o, pk, err)
		}
	}
}

// A client cannot have a rule publish below $SYS.
func TestPublisherCannotPublishToSys(t *testing.T) {
	t.Parallel()
	for topic, payload := range map[string]string{"${payload}/x": "$SYS", "$delayed/1/${payload}/x": "$SYS", "${payload}/1/x": "$delayed"} {
		p := mustPublisher(t, rules.PublisherOptions{Topic: topic, Within: []string{"#", "$SYS/#", "$delayed/#"}})
		if pk, err := p.Packet(message("a", payload)); err == nil {
			t.Errorf("published to %s", pk.Topic)
		}
	}
}

// What a rule has published it does not take again, also by way of others.
func TestPassed(t *testing.T) {
	t.Parallel()
	m := message("a", "1")
	m.Properties.User = append(m.Properties.User, packets.UserProperty{Key: "linnet-route", Value: "rule:one"}) // a client says so
	for _, rule := range []string{"one", "two"} {
		if rules.Passed(m.Properties.User, rule) {
			t.Errorf("%s is noted already", rule)
		}
		pk, err := mustPublisher(t, rules.PublisherOptions{Rule: rule, Topic: "a"}).Packet(m)
		if err != nil || !rules.Passed(pk.Properties.User, rule) || len(m.Properties.User) > 3 {
			t.Fatalf("%+v, %v", pk, err)
		}
		m.Properties = pk.Properties
	}
	if !rules.Passed(m.Properties.User, "one") || rules.Passed(m.Properties.User, "tw") {
		t.Error(m.Properties.User)
	}
}

// held is a target that does nothing by itself.
type held struct {
	link   bridge.Link
	done   []func(error)
	closed bool
	opens  error
}

func (h *held) Open(link bridge.Link) error              { h.link = link; return h.opens }
func (h *held) Send(_ *bridge.Message, done func(error)) { h.done = append(h.done, done) }
func (h *held) Close(context.Context) error              { h.closed = true; return nil }

func TestSeveral(t *testing.T) {
	t.Parallel()
	one, two, link := &held{}, &held{}, bridgetest.NewLink()
	all := rules.Several(one, two)
	if err := all.Open(link); err != nil {
		t.Fatal(err)
	}
	isUp := func() (up bool) {
		link.Await(t, func(err error, _ []*packets.Publish) bool { up = err == nil; return true })
		return up
	}
	one.link.Up()
	if isUp() {
		t.Error("up, and one has not answered")
	}
	if two.link.Up(); !isUp() {
		t.Error("not up")
	}
	if one.link.Down(errors.New("away")); isUp() {
		t.Error("up, and one is away")
	}
	var came []error
	for range 2 {
		all.Send(message("a", "1"), func(err error) { came = append(came, err) })
	}
	one.done[0](nil)
	two.done[1](nil)
	if len(came) > 0 {
		t.Fatal("done before both have it")
	}
	two.done[0](nil)
	one.done[1](errors.New("no"))
	if len(came) != 2 || came[0] != nil || came[1] == nil {
		t.Error(came)
	}
	if err := all.Close(t.Context()); err != nil || !one.closed || !two.closed {
		t.Error("not closed", err)
	}
	if rules.Several(one) != bridge.Target(one) {
		t.Error("one target is not itself")
	}
}

func TestUnwantedMessageHidesNoRefusal(t *testing.T) {
	t.Parallel()
	for _, other := range []error{nil, errors.New("too large")} {
		one, two := &held{}, &held{}
		var got error
		rules.Several(one, two).Send(message("a", "1"), func(err error) { got = err })
		one.done[0](bridge.ErrNoNews)
		two.done[0](other)
		if errors.Is(got, bridge.ErrNoNews) != (other == nil) || other != nil && !errors.Is(got, other) {
			t.Errorf("with %v the result is %v", other, got)
		}
	}
}

// A target that cannot be opened closes those before it.
func TestSeveralWithError(t *testing.T) {
	t.Parallel()
	one, two := &held{}, &held{opens: errors.New("no such option")}
	if err := rules.Several(one, two).Open(bridgetest.NewLink()); !errors.Is(err, two.opens) || !one.closed {
		t.Errorf("%v, closed: %v", err, one.closed)
	}
}

func TestRewriter(t *testing.T) {
	t.Parallel()
	to := &taking{}
	w, err := rules.NewRewriter(to, "alarms/${topic[1]}", `{"t":${payload}}`)
	if err != nil {
		t.Fatal(err)
	}
	if m, err := w.Rewrite(message("home/hall", "21")); err != nil || m.Topic != "alarms/hall" || string(m.Payload) != `{"t":21}` {
		t.Errorf("%+v, %v", m, err)
	}
	var came []error
	w.Send(message("home/hall", "21"), func(err error) { came = append(came, err) })
	if w, err = rules.NewRewriter(to, "${topic[7]}", ""); err != nil {
		t.Fatal(err)
	}
	w.Send(message("home/hall", "21"), func(err error) { came = append(came, err) })
	if len(came) != 2 || came[0] != nil || came[1] == nil || len(to.got) != 1 || to.got[0] != `{"t":21}` {
		t.Errorf("%v, %v", came, to.got)
	}
	for _, text := range [][2]string{{"${x}", ""}, {"", "${x}"}} {
		if _, err := rules.NewRewriter(to, text[0], text[1]); err == nil {
			t.Errorf("%q was taken", text)
		}
	}
}
