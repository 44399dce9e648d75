package auth

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
)

func TestRights(t *testing.T) {
	t.Parallel()
	specific := Rights{Filters: Filters{"a": ReadWrite, "plan/#": ReadOnly, "plan/secret": Deny, "own/%c/#": ReadWrite, "own/%u": WriteOnly}}
	ordered := Rights{Rules: []Right{
		{Filter: "#", Access: ReadOnly, Deny: true, Exact: true},
		{Filter: "plan/secret", Access: ReadOnly, Deny: true},
		{Filter: "plan/#", Access: ReadOnly},
		{Filter: "a", Access: ReadWrite},
		{Filter: "#", Access: ReadOnly},
	}}
	exact := Rights{Rules: []Right{
		{Filter: "door/open", Access: WriteOnly, Deny: true, Exact: true},
		{Filter: "door/%c", Access: WriteOnly, Deny: true, Exact: true},
		{Filter: "plan/secret", Access: ReadOnly, Deny: true},
		{Filter: "plan/#", Access: ReadOnly, Exact: true},
		{Filter: "door/+", Access: WriteOnly},
	}}
	apart := Rights{Rules: []Right{{Filter: "#", Access: ReadOnly}, {Filter: "up/%c", Access: WriteOnly}}, Receive: []Right{{Filter: "down/%c", Access: ReadOnly}}}
	for _, tt := range []struct {
		name     string
		rights   Rights
		action   Action
		topic    string
		want     mqtt.Decision
		narrower bool
	}{
		{"a level below", specific, Publish, "a/b/c", mqtt.Pass, false},
		{"the topic itself", specific, Publish, "a", mqtt.Allow, false},
		{"the topic above", specific, Subscribe, "plan", mqtt.Allow, false},
		{"the other direction", specific, Publish, "plan/x", mqtt.Deny, false},
		{"the most specific one", specific, Receive, "plan/secret", mqtt.Deny, false},
		{"around it", specific, Subscribe, "plan/#", mqtt.Allow, true},
		{"beyond it", specific, Subscribe, "#", mqtt.Pass, true},
		{"its own", specific, Subscribe, "own/dev/#", mqtt.Allow, false},
		{"another's", specific, Subscribe, "own/+/#", mqtt.Pass, true},
		{"by the username", specific, Publish, "own/joe", mqtt.Allow, false},
		{"this very filter", ordered, Subscribe, "#", mqtt.Deny, false},
		{"another wide one", ordered, Subscribe, "+/#", mqtt.Allow, true},
		{"the first that fits", ordered, Receive, "plan/secret", mqtt.Deny, false},
		{"a later one", ordered, Publish, "a", mqtt.Allow, false},
		{"none", ordered, Publish, "b", mqtt.Pass, false},
		{"this very topic", exact, Publish, "door/open", mqtt.Deny, false},
		{"this very text", exact, Publish, "door/%c", mqtt.Deny, false},
		{"not this very topic", exact, Publish, "door/dev", mqtt.Allow, false},
		{"a part of this very filter", exact, Subscribe, "plan/+", mqtt.Pass, true},
		{"around what is denied", exact, Subscribe, "plan/#", mqtt.Allow, true},
		{"what this very filter matches", exact, Receive, "plan/x", mqtt.Allow, false},
		{"what was denied before", exact, Receive, "plan/secret", mqtt.Deny, false},
		{"more than it receives", apart, Subscribe, "#", mqtt.Allow, true},
		{"what it receives", apart, Receive, "down/dev", mqtt.Allow, false},
		{"what it does not", apart, Receive, "down/other", mqtt.Pass, false},
		{"what it sends", apart, Publish, "up/dev", mqtt.Allow, false},
		{"nothing", Rights{}, Receive, "a", mqtt.Pass, false},
		{"everything", Rights{Everything: true}, Publish, "b", mqtt.Allow, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			rules, err := tt.rights.Compile("db user joe")
			if err != nil {
				t.Fatal(err)
			}
			r := &Request{ClientID: "dev", Username: "joe", Action: tt.action, Topic: tt.topic}
			if v := rules.Authorize(r); v.Decision != tt.want || v.Narrower != tt.narrower || v.Decision != mqtt.Pass && !strings.HasPrefix(v.Rule, "db user joe") {
				t.Errorf("have %+v, want %v, narrower %t", v, tt.want, tt.narrower)
			}
			if steps := rules.Explain(r); len(steps) > 0 && steps[len(steps)-1].Decision != tt.want {
				t.Errorf("explained as %+v", steps)
			}
		})
	}
}

// Rows that are not valid never widen anything.
func TestInvalidPermissions(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		rights Rights
		want   mqtt.Decision
	}{
		{"one that allows", Rights{Rules: []Right{{Filter: "a/#/b", Access: ReadWrite}, {Filter: "a", Access: ReadWrite}}}, mqtt.Allow},
		{"one that denies", Rights{Rules: []Right{{Filter: "a/#/b", Access: ReadWrite, Deny: true}, {Filter: "a", Access: ReadWrite}}}, mqtt.Pass},
		{"a filter that allows", Rights{Filters: Filters{"a/#/b": ReadWrite, "a": ReadWrite}}, mqtt.Allow},
		{"a filter that denies", Rights{Filters: Filters{"a/#/b": Deny, "a": ReadWrite}}, mqtt.Pass},
		{"an access that is none", Rights{Filters: Filters{"a/b": 7, "a": ReadWrite}}, mqtt.Pass},
	} {
		rules, err := tt.rights.Compile("db user joe")
		if err == nil || !strings.HasPrefix(err.Error(), "db user joe: topic") {
			t.Errorf("%s: %v", tt.name, err)
		}
		if v := rules.Authorize(&Request{Action: Publish, Topic: "a"}); v.Decision != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, v, tt.want)
		}
	}
}

// A placeholder that is not filled in allows nothing, and denies whatever it may stand for.
func TestRightsWithOtherPlaceholders(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		permission, filter, topic string
		want                      mqtt.Decision
	}{
		{"deny", "a/${cert_common_name}/b", "a/pump/b", mqtt.Deny},
		{"deny", "a/${username}/x-${client_attrs.g}", "a/joe/x-1/2", mqtt.Deny},
		{"deny", "a/${username}/x-${client_attrs.g}", "a/ann/x-1", mqtt.Pass},
		{"deny", "${zone}/a", "$other/a", mqtt.Deny},
		{"deny", "eq a/${zone}", "a/b", mqtt.Pass},
		{"allow", "a/${zone}", "a/${zone}", mqtt.Pass},
	} {
		var rights Rights
		for range manyTopics { // so that they are indexed
			rights.AddRule(RuleText{Permission: "allow", Topic: "other"})
		}
		rights.AddRule(RuleText{Permission: tt.permission, Topic: tt.filter})
		rules, err := rights.Compile("db user joe")
		if err != nil {
			t.Fatal(err)
		}
		for _, action := range []Action{Publish, Subscribe, Receive} {
			if v := rules.Authorize(&Request{Username: "joe", Action: action, Topic: tt.topic}); v.Decision != tt.want {
				t.Errorf("%s %s: %v %s is %v, want %v", tt.permission, tt.filter, action, tt.topic, v.Decision, tt.want)
			}
		}
	}
}
