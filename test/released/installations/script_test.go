package installations

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// step is a task with the comment above it and the result under it.
type step struct{ comment, task, result string }

const resultIndent = "    "

func parseSteps(text string) []step {
	var steps []step
	var comment strings.Builder
	for line := range strings.Lines(text) {
		switch trimmed := strings.TrimSpace(line); {
		case strings.HasPrefix(line, resultIndent) && len(steps) > 0:
			last := &steps[len(steps)-1]
			last.result = strings.TrimSpace(last.result + "\n" + trimmed)
		case trimmed == "" || trimmed[0] == '#':
			comment.WriteString(line)
		default:
			steps = append(steps, step{comment: comment.String(), task: trimmed})
			comment.Reset()
		}
	}
	return steps
}

func (s step) String() string { return s.comment + s.task + "\n" + indent(s.result) + "\n" }

func indent(result string) string {
	return resultIndent + strings.ReplaceAll(result, "\n", "\n"+resultIndent)
}

var releaseCondition = regexp.MustCompile(`^\[(not|only|before|since) ([\d. ]+)\] (.*)`)

// cutCondition removes a prefix such as "[not VERSION...]" or "[since VERSION]", and reports whether it excludes a release.
func cutCondition(line, version string) (rest string, excluded bool) {
	match := releaseCondition.FindStringSubmatch(line)
	if match == nil {
		return line, false
	}
	kind, operand, rest := match[1], match[2], match[3]
	if kind == "before" || kind == "since" {
		isEarlier := slices.Compare(versionNumbers(version), versionNumbers(operand)) < 0
		return rest, isEarlier == (kind == "since")
	}
	listed := slices.Contains(strings.Fields(operand), version)
	return rest, listed == (kind == "not")
}

func versionNumbers(version string) (numbers []int) {
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part) // releaseCondition matches only digits
		numbers = append(numbers, n)
	}
	return numbers
}

// forRelease returns the steps that apply to a release.
func forRelease(steps []step, version string) []step {
	var selected []step
	for _, s := range steps {
		if task, excluded := cutCondition(s.task, version); !excluded {
			s.task = task
			selected = append(selected, s)
		}
	}
	return selected
}

var wordPattern = regexp.MustCompile(`(?:'[^']*'|[^\s'])+`)

// splitWords splits a task at the spaces outside of single quotes.
func splitWords(task string) []string {
	words := wordPattern.FindAllString(task, -1)
	for i, word := range words {
		words[i] = strings.ReplaceAll(word, "'", "")
	}
	return words
}

// applyException replaces the recorded result of the task that an exception names as "INSTALLATION: TASK", with
// " @2" for the second of several. The program must then give the new result, so an exception that is no longer needed fails the test.
func applyException(recordings map[string][]step, exception step) error {
	name, task, _ := strings.Cut(exception.task, ": ")
	task, replacement, _ := strings.Cut(task, " => ")
	task, number, isNumbered := cutOccurrence(task)
	steps, matches := recordings[name], func(s step) bool { return s.task == task }
	i := slices.IndexFunc(steps, func(s step) bool {
		if matches(s) {
			number--
		}
		return number == 0
	})
	switch {
	case strings.Trim(exception.comment, "# \n") == "":
		return fmt.Errorf("%q needs a comment with its reason", exception.task)
	case i < 0:
		return fmt.Errorf("%q matches no task; delete it", exception.task)
	case !isNumbered && slices.ContainsFunc(steps[i+1:], matches):
		return fmt.Errorf("%q matches several tasks", exception.task)
	case steps[i].result == exception.result:
		return fmt.Errorf("%q has the recorded result; delete it", exception.task)
	default:
		steps[i].task, steps[i].result = cmp.Or(replacement, task), exception.result
		return nil
	}
}

// cutOccurrence removes a suffix such as " @2" from a task. Without one, the number is 1.
func cutOccurrence(task string) (rest string, number int, found bool) {
	rest, suffix, _ := strings.CutLast(task, " @")
	if number, err := strconv.Atoi(suffix); err == nil && number > 0 {
		return rest, number, true
	}
	return task, 1, false
}

func TestExceptions(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, exception, want string }{
		{"valid", "# reason\nhome: login a\n    refused", "refused"},
		{"no reason", "\nhome: login a\n    refused", "needs a comment"},
		{"unknown task", "# reason\nhome: login c\n    refused", "matches no task"},
		{"unknown installation", "# reason\nother: login a\n    refused", "matches no task"},
		{"ambiguous", "# reason\nhome: login b\n    refused", "matches several"},
		{"one of several", "# reason\nhome: login b @2\n    refused", "ok <nil>"},
		{"beyond the last", "# reason\nhome: login b @3\n    refused", "matches no task"},
		{"same result", "# reason\nhome: login a\n    ok", "has the recorded result"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			steps := parseSteps("login a\n    ok\nlogin b\n    ok\nlogin b\n    ok\n")
			err := applyException(map[string][]step{"home": steps}, parseSteps(test.exception)[0])
			if got := fmt.Sprint(steps[0].result, " ", err); !strings.Contains(got, test.want) {
				t.Errorf("result and error: %s, want %q", got, test.want)
			}
		})
	}
}
