package alarms

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// endReason returns the word for how an alarm has ended.
func endReason(a *apitypes.Alarm) string { return cmp.Or(a.EndReason, apitypes.AlarmResolved) }

// Lasted formats the duration of a past alarm. It returns "" if the clock was set back to before the alarm's start.
func Lasted(a *apitypes.Alarm) string {
	if a.Ended.Before(a.Since) {
		return ""
	}
	return a.Ended.Sub(a.Since).Round(time.Second).String()
}

// headline summarizes a notification in one line: its first urgent item, or else its first item.
func headline(broker string, changes []apitypes.Alarm) string {
	first := changes[max(0, slices.IndexFunc(changes, urgent))]
	what := oneLine(first.Text)
	if !first.Ended.IsZero() {
		what = endReason(&first) + ": " + what
	}
	if more := len(changes) - 1; more > 0 {
		what += fmt.Sprintf(" (and %d more)", more)
	}
	return "Linnet " + broker + ": " + what
}

// report formats a notification as text.
func report(changes []apitypes.Alarm) string {
	var b strings.Builder
	for _, a := range changes {
		if a.Ended.IsZero() {
			fmt.Fprintf(&b, "Active since %s: %s", a.Since.Format(time.RFC1123), oneLine(a.Text))
		} else {
			fmt.Fprintf(&b, "%s at %s, after %v: %s", status(&a), a.Ended.Format(time.RFC1123), cmp.Or(Lasted(&a), "an unknown time"), oneLine(a.Text))
		}
		if a.Subject != "" {
			fmt.Fprintf(&b, " (%q)", a.Subject)
		}
		if a.Ended.IsZero() {
			fmt.Fprintf(&b, "\nSuggested action: %s", a.Help)
		} else if endReason(&a) != apitypes.AlarmResolved {
			b.WriteString("\nThe problem may still exist.")
		}
		b.WriteString("\n\n")
	}
	b.WriteString("Run \"linnet alarms\" to list the active alarms.\n")
	return b.String()
}

// oneLine keeps line breaks in other systems' errors from splitting a notification.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// status returns "Active", or the capitalized word for how an alarm has ended.
func status(a *apitypes.Alarm) string {
	if a.Ended.IsZero() {
		return "Active"
	}
	reason := endReason(a)
	return strings.ToUpper(reason[:1]) + reason[1:]
}

// lastChanges returns the last change of each alarm. The changes of one alarm must be adjacent.
func lastChanges(changes []apitypes.Alarm) (last []apitypes.Alarm) {
	for i := range changes {
		if i+1 == len(changes) || identityOf(&changes[i]) != identityOf(&changes[i+1]) {
			last = append(last, changes[i])
		}
	}
	return last
}

// digest is a report with one line for each alarm, whose text and subject have at most width bytes each.
func digest(all []apitypes.Alarm, width int) string {
	var b strings.Builder
	for _, a := range all {
		fmt.Fprintf(&b, "%s: %s", status(&a), shorten(oneLine(a.Text), width))
		if a.Subject != "" {
			fmt.Fprintf(&b, " (%q)", shorten(a.Subject, width))
		}
		b.WriteString("\n")
	}
	return b.String() + "Run \"linnet alarms\" for the details.\n"
}

// summary is a report that names the first alarms by kind, with the text of one for each kind, and counts the others.
func summary(all []apitypes.Alarm, named int) string {
	const width = 100
	type group struct {
		text     string
		subjects []string
		omitted  int
	}
	var order []*group
	groups, others := map[[2]string]*group{}, 0
	for i := range all {
		a := &all[i]
		key := [2]string{status(a), kindOf(a)}
		g := groups[key]
		if g == nil && i < named {
			g = &group{text: key[0] + ": " + shorten(oneLine(a.Text), width)}
			order, groups[key] = append(order, g), g
		}
		switch {
		case g == nil:
			others++
		case i >= named:
			g.omitted++
		case a.Subject != "":
			g.subjects = append(g.subjects, fmt.Sprintf("%q", shorten(a.Subject, width)))
		}
	}
	var b strings.Builder
	for _, g := range order {
		b.WriteString(g.text)
		if len(g.subjects) > 0 {
			fmt.Fprintf(&b, " (%s)", g.subjects[0])
		}
		if len(g.subjects) > 1 {
			b.WriteString("\nLikewise: " + strings.Join(g.subjects[1:], ", "))
		}
		if g.omitted > 0 {
			fmt.Fprintf(&b, " and %d more", g.omitted)
		}
		b.WriteString("\n\n")
	}
	if others > 0 {
		fmt.Fprintf(&b, "Other alarms that have changed: %d\n", others)
	}
	return b.String() + "Run \"linnet alarms\" to list them all.\n"
}

func shorten(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}
	return strings.ToValidUTF8(text[:bytes], "") + "..."
}
