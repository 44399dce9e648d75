package auth_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/topics"
)

// randomFilter has few words, so that many filters have something in common.
func randomFilter(r *rand.Rand, words ...string) string {
	levels := make([]string, 1+r.IntN(4))
	for i := range levels {
		levels[i] = words[r.IntN(len(words))]
	}
	if r.IntN(4) == 0 {
		levels[len(levels)-1] = "#"
	}
	if filter := strings.Join(levels, "/"); filter != "" {
		return filter
	}
	return "a"
}

// randomRequest is a question of one of two clients.
func randomRequest(t *testing.T, r *rand.Rand) *auth.Request {
	client := []who{{"c", "u", "10.0.0.1:1"}, {"a/b", "$SYS", "10.0.0.2:1"}}[r.IntN(2)]
	words := []string{"a", "b", "c", "", "u", "$SYS"}
	if action := []auth.Action{auth.Publish, auth.Receive, auth.Subscribe}[r.IntN(3)]; action != auth.Subscribe {
		return request(t, client, action, strings.ReplaceAll(randomFilter(r, words...), "#", "a"))
	}
	return request(t, client, auth.Subscribe, randomFilter(r, append(words, "+")...))
}

// Rules that are found by their topics answer as the same rules do that are few enough to be
// asked one by one.
func TestManyRulesAnswerAsFewDo(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		lines := make([]string, 400)
		for i := range lines {
			about := []string{"clientid *", "clientid c", "clientid a/b", "username u", "ip 10.0.0.1"}[r.IntN(5)]
			filter := func() string { return randomFilter(r, "a", "b", "c", "", "+", "%c", "%u", "x%c", "$SYS") }
			lines[i] = fmt.Sprintf("%s %s %d %s,%s", []string{"allow", "deny"}[r.IntN(2)], about, 1+r.IntN(3), filter(), filter())
		}
		compareLines(t, r, lines)
	}
}

// The same for an acl_file of Mosquitto's, whose lines stand in the order in which it asks them.
func TestManyTopicsOfMosquittoAnswerAsFewDo(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		var lines []string
		for _, kind := range []string{"topic deny", "topic read", "pattern deny", "pattern readwrite"} {
			for range 100 {
				lines = append(lines, "user u\n"+kind+" "+randomFilter(r, "a", "b", "c", "", "+", "%c", "%u", "$SYS"))
			}
		}
		compareLines(t, r, lines)
	}
}

// compareLines asks a file, and others that have a part of its lines each.
func compareLines(t *testing.T, r *rand.Rand, lines []string) {
	t.Helper()
	many := mustACL(t, strings.Join(lines, "\n"))
	var few []auth.Authorizer
	for part := range slices.Chunk(lines, 50) {
		few = append(few, mustACL(t, strings.Join(part, "\n")))
	}
	for range 500 {
		compareAnswers(t, randomRequest(t, r), many, few)
	}
}

// The same for the filters of one rule of a ledger, of which the most specific one decides.
func TestManyFiltersAnswerAsFewDo(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		all := auth.Filters{}
		for len(all) < 150 {
			all[auth.RString(randomFilter(r, "a", "b", "c", "", "u", "+", "$SYS"))] = auth.Access(r.IntN(4))
		}
		var sorted []string
		for filter := range all {
			sorted = append(sorted, string(filter))
		}
		slices.SortFunc(sorted, topics.CompareSpecific)
		var few []auth.Authorizer
		for part := range slices.Chunk(sorted, 50) {
			some := auth.Filters{}
			for _, filter := range part {
				some[auth.RString(filter)] = all[auth.RString(filter)]
			}
			few = append(few, mustLedger(t, &auth.Ledger{ACL: auth.ACLRules{{Filters: some}}}))
		}
		many := mustLedger(t, &auth.Ledger{ACL: auth.ACLRules{{Filters: all}}})
		for range 500 {
			compareAnswers(t, randomRequest(t, r), many, few)
		}
	}
}

// compareAnswers asks few in order, until one decides.
func compareAnswers(t *testing.T, r *auth.Request, many auth.Authorizer, few []auth.Authorizer) {
	t.Helper()
	got, err := many.Authorize(t.Context(), r)
	must(t, err)
	var want auth.Verdict
	for _, part := range few {
		v, err := part.Authorize(t.Context(), r)
		must(t, err)
		want.Decision, want.Narrower = v.Decision, want.Narrower || v.Narrower
		if v.Decision != mqtt.Pass {
			break
		}
	}
	if got.Decision != want.Decision || got.Decision != mqtt.Deny && got.Narrower != want.Narrower {
		t.Fatalf("%v %q of %s: %v, narrower %v; want %v, %v", r.Action, r.Topic, r.ClientID, got.Decision, got.Narrower, want.Decision, want.Narrower)
	}
}
