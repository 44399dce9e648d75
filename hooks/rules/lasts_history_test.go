package rules_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/test/need"
)

// The promise: whichever fields the messages have, lasts and held measure how long the last value of some field has been too high.
func TestDurationsFollowEachAlternativeInRandomHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 24, 48, 5000) {
		r := rand.New(rand.NewPCG(seed, 1))
		function, skips := []string{"lasts", "held"}[r.IntN(2)], r.IntN(2) == 0
		condition := fmt.Sprintf([]string{"%s", `topic != "test" && (%s)`}[r.IntN(2)], "payload.a > 8 || payload.b > 8 or payload.c > 8")
		rule := mustRule(t, rules.Options{When: function + "(" + condition + `, "2m")`, SkipMissingFields: skips})
		last, sent := make([]int, 1+seed%3), []string{} // some devices lack fields altogether
		tooHigh := 0                                    // for how many messages in a row
		for minute := range 60 {
			fields, certain := []string{}, r.IntN(len(last))
			for i := range last {
				if i == certain || r.IntN(3) == 0 {
					last[i] = r.IntN(15)
					fields = append(fields, fmt.Sprintf(`"%c": %d`, 'a'+i, last[i]))
				}
			}
			if tooHigh++; slices.Max(last) <= 8 {
				tooHigh = 0
			}
			sent = append(sent, "{"+strings.Join(fields, ", ")+"}")
			m := message("t", sent[minute])
			m.At = noon.Add(time.Duration(minute) * time.Minute)
			got, err := rule.Apply(m)
			if want := tooHigh == 3 || tooHigh > 3 && function == "lasts"; err != nil || (len(got) > 0) != want {
				t.Fatalf("seed %d: %s(%s) gives %q, %v after %v", seed, function, condition, got, err, sent)
			}
		}
	}
}
