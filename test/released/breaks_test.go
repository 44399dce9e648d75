package released

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// upgradeSteps returns the items under "Action required" in the unreleased section of a changelog.
func upgradeSteps(changelog string) (steps []string) {
	var release, section string
	for line := range strings.Lines(changelog) {
		mark, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case mark == "##":
			release = text
		case mark == "###":
			section = text
		case mark == "-" && release == "Unreleased" && section == "Action required":
			steps = append(steps, text)
		}
	}
	return steps
}

// withoutListed returns the breaks that list does not have. Its format is described in breaksHeader. An entry without
// one of the upgrade steps is an error, and so is one that matches nothing.
func withoutListed(broken []string, list string, steps []string) ([]string, error) {
	left := slices.Clone(broken)
	hasStep := false
	for line := range strings.Lines(list) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if quote, isQuote := strings.CutPrefix(line, "- "); isQuote {
			hasStep = slices.ContainsFunc(steps, func(step string) bool { return strings.HasPrefix(step, quote) })
			if !hasStep {
				return nil, fmt.Errorf(`no upgrade step begins with %q: add it to the changelog, under "Action required"`, quote)
			}
			continue
		}
		if !hasStep {
			return nil, fmt.Errorf("%q has no upgrade step: quote one above it", line)
		}
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(line), `\*`, ".*") + "$")
		if !slices.ContainsFunc(left, pattern.MatchString) {
			return nil, fmt.Errorf("%q matches no break: remove the line", line)
		}
		left = slices.DeleteFunc(left, pattern.MatchString)
	}
	return left, nil
}
