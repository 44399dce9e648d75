package members

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/certificates"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

const (
	// differencePatience is how long settings may differ without an alarm: a change reaches the members
	// one after another.
	differencePatience = time.Minute
	// dropMemory is how long dropped messages count as a problem.
	dropMemory = 5 * time.Minute
)

// problem is something that is wrong with a member.
type problem struct {
	alarm      string // its name
	text, help string
	lasting    bool // it is worth an alarm
	critical   bool
}

// links returns the state of the link with each other member.
func (s *Set) links() map[string]mqtt.MemberStatus {
	all := map[string]mqtt.MemberStatus{}
	for _, l := range s.server.Members().Status() {
		session, _ := s.server.Session(mqtt.MemberPrefix + l.Name) // else it has lost nothing
		l.Dropped = avoidable(session.Lost.ByReason())
		all[l.Name] = l
	}
	return all
}

// avoidable counts the lost messages that are worth an alarm. Each restart of a member costs some of QoS 0,
// and others expire while it is away.
func avoidable(lost map[string]int64) (total int64) {
	for reason, n := range lost {
		if reason != mqtt.DropNotConnected.String() && reason != mqtt.DropExpired.String() {
			total += n
		}
	}
	return total
}

// isJoining reports whether clients still wait for the retained messages of other members.
func (s *Set) isJoining() bool {
	select {
	case <-s.server.Members().Ready():
		return false
	default:
		return true
	}
}

// isCopying is isJoining, and also covers what is copied while clients are served.
func (s *Set) isCopying() bool { return s.isJoining() || s.server.Members().Copying() }

// Manage gives the management API the members.
func (s *Set) Manage(o *rest.Options) {
	if s == nil {
		return
	}
	o.Members, o.AskMember = s.State, s.ask
	o.Leave = func() error { return s.server.Members().Leave() }
	bans, keys, notReady := o.Bans, o.Keys, o.NotReady
	s.lists = func() map[string]string { return listsOf(bans, keys) }
	o.NotReady = func() (reasons []string) {
		if notReady != nil {
			reasons = notReady()
		}
		if s.isJoining() {
			reasons = append(reasons, "this member is getting the retained messages of the others")
		}
		return reasons
	}
}

// listsOf returns the bans and keys as texts that are equal where they have the same effect. Each member
// makes its own tokens, so keys count by name and scopes.
func listsOf(bans rest.Bans, keys *rest.Keys) map[string]string {
	var banned, keyed []string
	if bans != nil {
		for _, b := range bans.List() {
			if !b.Automatic {
				banned = append(banned, fmt.Sprintf("%q %q %q", b.ClientID, b.Username, b.Network))
			}
		}
	}
	if keys != nil {
		for _, k := range keys.List() {
			keyed = append(keyed, fmt.Sprintf("%q %q", k.Name, slices.Sorted(slices.Values(k.Scopes))))
		}
	}
	slices.Sort(banned)
	slices.Sort(keyed)
	return map[string]string{"bans": strings.Join(banned, "\n"), "keys": strings.Join(keyed, "\n")}
}

// State returns what this member knows of all members.
func (s *Set) State() rest.MembersState {
	state := rest.MembersState{Member: s.name}
	s.each(func(m *rest.Member, problems []problem) {
		m.Problems = []string{}
		for _, p := range problems {
			m.Problems = append(m.Problems, p.text+": "+p.help)
		}
		if m.Figures != nil {
			state.Totals.Add(m.Figures)
		}
		state.Members = append(state.Members, *m)
	})
	slices.SortFunc(state.Members, func(a, b rest.Member) int { return strings.Compare(a.Name, b.Name) })
	return state
}

// Alarms say what has been wrong with members for a while.
func (s *Set) Alarms() (all []rest.Alarm) {
	if s == nil {
		return nil
	}
	s.each(func(m *rest.Member, problems []problem) {
		for _, p := range problems {
			if p.lasting {
				all = append(all, rest.Alarm{Name: p.alarm, Subject: m.Name, Critical: p.critical, Text: "member " + m.Name + ": " + p.text, Help: p.help})
			}
		}
	})
	return all
}

// each calls f for this member, and for the others.
func (s *Set) each(f func(*rest.Member, []problem)) {
	own, _ := s.latest()
	self := rest.Member{Name: s.name, State: rest.MemberHere, Addresses: []string{s.address}, Release: own.Release, Intake: own.Intake, Figures: new(s.figures()), Differs: []string{}}
	self.Leaving, self.SessionsLeft = own.Leaving, own.SessionsLeft
	if s.isCopying() {
		self.State = rest.MemberJoining
	}
	f(&self, expiring(own.Expires))
	links := s.links()
	for _, o := range s.others() {
		n, l := o.known(), links[o.name]
		m := rest.Member{
			Name: o.name, State: rest.MemberAway, Addresses: o.addresses, Release: n.report.Release, Heard: n.heard, Differs: []string{},
			Link: &rest.MemberLink{
				Since: l.Since, Filters: l.Filters, Waiting: l.Waiting, WaitingBytes: l.WaitingBytes, Unanswered: l.Unanswered,
				Sent: l.Sent, Received: l.Received, Dropped: l.Dropped, RoundTrip: l.RoundTrip.Seconds(),
			},
		}
		if l.Linked {
			m.State = rest.MemberLinked
		}
		if l.Linked && (!l.Known || n.report.Joining || n.heard.IsZero()) {
			m.State = rest.MemberJoining
		}
		problems := s.linkProblems(&n, &l)
		if n.silence == nil && !n.heard.IsZero() {
			m.Figures, m.Intake, m.Differs = &n.report.Figures, n.report.Intake, append(m.Differs, differing(&own, &n.report)...)
			m.Unlinked, m.Leaving, m.SessionsLeft = n.report.Unlinked, n.report.Leaving, n.report.SessionsLeft
			problems = append(problems, s.reportProblems(&own, &n)...)
		}
		f(&m, problems)
	}
}

func (s *Set) linkProblems(n *news, l *mqtt.MemberStatus) (all []problem) {
	if !l.Linked {
		p := problem{alarm: "member_away", text: "it is away", help: "start it, or take it out of members.others", lasting: time.Since(l.Since) >= s.patience}
		switch {
		case isRefusal(n.silence):
			p.text, p.help = "it is not linked", n.silence.Error()
		case n.silence != nil:
			p.text += " (" + n.silence.Error() + ")"
		case !n.heard.IsZero():
			p.text, p.help = "it answers, but there is no link", "see the logs of both, and whether it reaches this member's address"
			if l.Err != nil {
				p.text += " (" + l.Err.Error() + ")"
			}
		}
		all = append(all, p)
	}
	if l.Stalled {
		all = append(all, problem{alarm: "member_stalled", text: "it stores no messages, so those for its durable sessions wait here", help: "look at its disk", lasting: true})
	}
	if time.Since(n.dropping) < dropMemory {
		all = append(all, problem{
			alarm: "member_drops", text: "messages for it were dropped", help: "bring it back sooner, or give members.queue and the disk more room",
			lasting: true, critical: true,
		})
	}
	return all
}

func (s *Set) reportProblems(own *report, n *news) []problem {
	all := expiring(n.report.Expires)
	if names := differing(own, &n.report); len(names) > 0 {
		all = append(all, problem{
			alarm: "member_differs", text: "it differs from member " + s.name + " in " + strings.Join(names, ", "),
			help: "make each change at all members, and copy files of users and rules", lasting: time.Since(n.agreed) >= differencePatience,
		})
	}
	if away := slices.DeleteFunc(slices.Clone(n.report.Unlinked), func(name string) bool { return name == s.name || slices.Contains(own.Unlinked, name) }); len(away) > 0 {
		all = append(all, problem{text: "it has no link with " + strings.Join(away, ", "), help: `"linnet members status" there says why`})
	}
	return all
}

func expiring(end time.Time) []problem {
	if end.IsZero() || time.Until(end) >= certificates.Soon {
		return nil
	}
	return []problem{{alarm: "member_certificate", text: "its certificate ends on " + end.Format(time.DateOnly), help: "replace its two files; no restart is needed", lasting: true}}
}
