package manage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/rest"
)

func newMembersLeave(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var wait time.Duration
	cmd := apiCommand("leave", "Move this member's durable sessions to the others, so that it can be removed",
		`Move all durable sessions of this member to the others, with their subscriptions and
queued messages of QoS 1 and 2. Their clients are disconnected once. Until it restarts,
the member refuses clients that would get a new durable session: first have the load
balancer send it no new connections. Do not have it close the existing ones, which would
publish their Wills. All members must be linked, and have room for these messages.

The exit code is 0 when no durable session is left, and the others have all messages
for them. Leaving goes on if this command ends earlier: run it again to see how far it is.`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			if err := api.call(ctx, http.MethodPost, "/members/leave", nil, nil, nil); err != nil {
				return err
			}
			d := leaveProgress{std: std}
			raw, s, err := awaitMembers(ctx, f, api, wait, d.isDone)
			if err == nil {
				err = d.outcome(&s, wait)
			}
			if err != nil {
				return err
			}
			warnAboutUnmoved(ctx, std, f.refresh(api))
			if f.json {
				return printJSON(std.Out, raw)
			}
			return std.Print(fmt.Sprintf("member %[1]s has no durable sessions left, and the others have all its messages for them\n"+
				"next: stop it, take %[1]s out of members.others at all other members, and run \"linnet reload\" there\n", printable(s.Member)))
		})
	cmd.Flags().DurationVar(&wait, "wait", 10*time.Minute, "wait at most so long until everything has moved")
	return cmd
}

// leaveProgress tracks a member that is leaving.
type leaveProgress struct {
	std         cli.Streams
	begun       bool // the status has shown it as leaving
	lastShown   string
	lastShownAt time.Time
}

// isDone reports whether there is nothing more to wait for, and otherwise shows the progress.
func (d *leaveProgress) isDone(s *rest.MembersState) bool {
	if !localMember(s).Leaving {
		return d.begun
	}
	d.begun = true
	left := strings.Join(remaining(s), ", ")
	if left != "" && left != d.lastShown && time.Since(d.lastShownAt) >= time.Second {
		d.lastShown, d.lastShownAt = left, time.Now()
		cli.Eprintf(d.std.Err, "moving to the other members: %s\n", left)
	}
	return left == ""
}

// outcome returns an error unless the member may be stopped.
func (d *leaveProgress) outcome(s *rest.MembersState, wait time.Duration) error {
	switch left := remaining(s); {
	case !localMember(s).Leaving && d.begun:
		return errors.New("the member has restarted, and no longer leaves: run this command again")
	case !localMember(s).Leaving:
		return errors.New("the member has not said yet that it leaves: run this command again")
	case len(left) > 0:
		return fmt.Errorf("still here after %v: %s; %s. Leaving goes on: do not stop the member, and run this command again",
			wait, strings.Join(left, ", "), strings.Join(obstacles(s), "; "))
	}
	return nil
}

// localMember returns the member that answers.
func localMember(s *rest.MembersState) *rest.Member {
	if i := slices.IndexFunc(s.Members, func(m rest.Member) bool { return m.Name == s.Member }); i >= 0 {
		return &s.Members[i]
	}
	return &rest.Member{}
}

// remaining lists what would be lost if the answering member stopped now.
func remaining(s *rest.MembersState) (all []string) {
	if n := localMember(s).SessionsLeft; n > 0 {
		all = append(all, plural(n, "durable session"))
	}
	for i := range s.Members {
		if l := s.Members[i].Link; l != nil && l.Waiting+l.Unanswered > 0 {
			all = append(all, plural(l.Waiting+l.Unanswered, "message")+" for member "+printable(s.Members[i].Name))
		}
		if m := &s.Members[i]; m.State == rest.MemberJoining && m.Name != s.Member {
			all = append(all, "what member "+printable(m.Name)+" is copying")
		}
	}
	return all
}

// obstacles lists what may keep the others from taking sessions and messages.
func obstacles(s *rest.MembersState) (all []string) {
	for i := range s.Members {
		m := &s.Members[i]
		if m.Leaving && m.Name != s.Member {
			all = append(all, "member "+printable(m.Name)+" is leaving, too")
		}
		for _, p := range m.Problems {
			all = append(all, "member "+printable(m.Name)+": "+printable(p))
		}
	}
	if len(all) == 0 {
		return []string{"no link has a problem, but a member that is short of memory or disk takes no sessions, and clients that still publish here add messages"}
	}
	return all
}

// warnAboutUnmoved names what does not move to other members.
func warnAboutUnmoved(ctx context.Context, std cli.Streams, api *apiClient) {
	var found struct {
		Total   int // of delayed messages
		Bridges []rest.Bridge
		Rules   []rest.Rule
	}
	for _, path := range []string{"/delayed", "/bridges", "/rules"} {
		if err := api.call(ctx, http.MethodGet, path, nil, nil, &found); err != nil {
			cli.Eprintf(std.Err, "linnet: messages may still wait in %s: %v\n", path, err)
		}
	}
	warn := func(n int, noun, which string) {
		if n > 0 {
			cli.Eprintf(std.Err, "linnet: this does not move, and is lost if the member is removed now: %s %s\n", plural(n, noun), which)
		}
	}
	warn(found.Total, "delayed message", "not yet due")
	for i := range found.Bridges {
		b := &found.Bridges[i]
		warn(b.Waiting, "message", "queued for bridge "+printable(b.Name))
		warn(b.Refused, "message", "put aside by bridge "+printable(b.Name))
	}
	for i := range found.Rules {
		warn(found.Rules[i].Waiting, "message", "queued for rule "+printable(found.Rules[i].Name))
	}
}

// plural formats a count with its noun.
func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return digits(n) + " " + noun
}
