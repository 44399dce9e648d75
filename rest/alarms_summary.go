package rest

import (
	"strconv"
	"strings"
)

// AlarmKind returns what similar alarms have in common: their name, and their rule if one has raised them.
func AlarmKind(name, subject string) string {
	if name == "rule_alarm" {
		rule, _, _ := strings.Cut(subject, ": ") // a topic may follow
		return name + " " + rule
	}
	return name
}

// SummarizedAlarms is how many alarms of a kind the health status and $SYS show.
const SummarizedAlarms = 10

// AlarmSample selects the alarms for a display, so that thousands of one kind neither fill it nor hide another kind.
type AlarmSample struct {
	PerKind int // 0 for all
	Omitted int

	taken map[string]int
}

// Takes reports whether the display has room for another alarm of a kind, and otherwise counts that alarm as omitted.
func (s *AlarmSample) Takes(kind string) bool {
	if s.PerKind > 0 && s.taken[kind] == s.PerKind {
		s.Omitted++
		return false
	}
	if s.taken == nil {
		s.taken = make(map[string]int)
	}
	s.taken[kind]++
	return true
}

// Remainder describes the omitted alarms.
func (s *AlarmSample) Remainder() string {
	return "more alarms of these kinds are active: " + strconv.Itoa(s.Omitted)
}

// RedactedAlarmText returns an alarm's text for a reader who may not see payloads, which a rule's template can insert.
func RedactedAlarmText(name, subject, text string) string {
	if name == "rule_alarm" {
		rule, _, _ := strings.Cut(subject, ": ") // a topic may follow
		return "rule " + rule + " has raised an alarm; its text requires the read scope"
	}
	return text
}
