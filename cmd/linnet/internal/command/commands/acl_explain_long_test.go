package commands

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

func TestLongExplanationOmitsRulesThatDidNotDecide(t *testing.T) {
	t.Parallel()
	e := auth.Explanation{Decision: mqtt.Deny, Rule: "the rule", Steps: make([]auth.Step, 1000)}
	for i := range e.Steps {
		e.Steps[i].Decision = mqtt.Pass
	}
	e.Steps[500] = auth.Step{Rule: "deciding", Decision: mqtt.Deny}
	var out strings.Builder
	if err := printExplanation(&out, &e); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); strings.Count(text, "\n") != 2*stepsShown+4 || !strings.Contains(text, "400 more that did not decide\n  deciding") {
		t.Error(text)
	}
}
