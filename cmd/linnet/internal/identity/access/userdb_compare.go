package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// comparison checks that the user database decides as the files do. It derives sample requests from the rules of both.
type comparison struct {
	before, after *policy

	hashes      map[string]string   // of the password file, by username
	own         map[string][]sample // by username, with an entry for every user; "" is for anonymous clients
	common      []sample            // from the rules that name no user
	decisions   int
	differences []string
}

// sample is a rule's topic filter, and the client ID that the rule is limited to, if any.
type sample struct{ filter, clientID string }

const (
	// commonPerUser bounds the work for large files: each user is checked against this many of the common rules.
	commonPerUser    = 64
	shownDifferences = 5
	// otherName is the username, client ID or topic level of a sample that no rule names.
	otherName = "sample"
)

// collect finds the users and the samples.
func (c *comparison) collect(ctx context.Context, passwordFile string) (err error) {
	if c.hashes, err = passwd.Hashes(passwordFile); err != nil {
		return err
	}
	c.own, c.common = map[string][]sample{"": nil, otherName: nil}, []sample{{filter: "#"}, {filter: "$SYS/#"}}
	for name := range c.hashes {
		c.own[name] = nil
	}
	for u, err := range c.after.userDB.Users(ctx, userdb.Query{}) {
		if err != nil {
			return err
		}
		c.own[u.Name] = samplesOf(u.Rules)
	}
	for role, err := range c.after.userDB.Roles(ctx, userdb.Query{}) {
		if err != nil {
			return err
		}
		c.common = append(c.common, samplesOf(role.Rules)...)
	}
	if c.before.aclFiles == nil {
		return nil
	}
	entries, err := c.before.aclFiles.general.Entries()
	for _, e := range entries {
		if s := (sample{cmp.Or(e.Filter, "#"), e.ClientID}); e.Username == "" && !e.Anonymous {
			c.common = append(c.common, s)
		} else {
			c.own[e.Username] = append(c.own[e.Username], s)
		}
	}
	return err
}

func samplesOf(rules []userdb.Rule) (all []sample) {
	for _, r := range rules {
		all = append(all, sample{r.Topic, r.ClientID})
	}
	return all
}

// run returns an error that lists the first differences. ctx is the preview of tx.
func (c *comparison) run(ctx context.Context, tx *userdb.Tx) error {
	clientIDs := map[string][]string{} // real ones may have characters that the formats treat differently
	for cl := range c.before.server.Clients() {
		if !cl.Inline() && !isDashboardClient(cl) && strings.ContainsAny(cl.ID(), "/+#$") && c.before.config.Listener(cl.Listener()) != nil {
			clientIDs[cl.Username()] = append(clientIDs[cl.Username()], cl.ID())
		}
	}
	for i, name := range slices.Sorted(maps.Keys(c.own)) {
		if err := c.compareLogin(tx, name); err != nil {
			return err
		}
		samples := slices.Clone(c.own[name])
		for j := 0; j < len(c.common) && (j < commonPerUser || name == otherName); j++ {
			samples = append(samples, c.common[(i*commonPerUser+j)%len(c.common)])
		}
		for _, id := range append(clientIDs[name], otherName) {
			for _, s := range samples {
				if err := c.compareSample(ctx, name, cmp.Or(s.clientID, id), s.filter); err != nil {
					return err
				}
			}
		}
	}
	if len(c.differences) > 0 {
		return fmt.Errorf("the user database would decide differently: %s; change these users or rules, or use linnet users import to accept the differences", strings.Join(c.differences, "; "))
	}
	return nil
}

func (c *comparison) differs(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); len(c.differences) < shownDifferences && !slices.Contains(c.differences, text) {
		c.differences = append(c.differences, text)
	}
}

// compareLogin checks a user's password, and what a database that is turned off may have from earlier use.
func (c *comparison) compareLogin(tx *userdb.Tx, name string) error {
	hash, inFile := c.hashes[name]
	u, err := tx.User(name)
	switch c.decisions++; {
	case errors.Is(err, userdb.ErrNotFound) && !inFile:
	case err != nil:
		return err
	case inFile && u.PasswordHash != strings.TrimSuffix(hash, passwd.ReadOnly("")):
		c.differs("user %.60q would have another password", name)
	case c.before.userDB != nil:
	case !inFile && u.PasswordHash != "":
		c.differs("user %.60q is only in the database, and could log in", name)
	case u.Disabled || !u.Expires.IsZero() || u.ClientID != "" || u.Tenant != "" || u.LoginMethod.Limited():
		c.differs("the database restricts the logins of user %.60q", name)
	}
	return nil
}

// compareSample checks a filter, a topic that it matches, and the topics one level above and under that.
func (c *comparison) compareSample(ctx context.Context, username, clientID, filter string) error {
	filter = strings.NewReplacer("%u", username, "%c", clientID).Replace(filter)
	topic := strings.ReplaceAll(strings.ReplaceAll(filter, "+", otherName), "#", otherName)
	for _, text := range slices.Compact([]string{filter, topic, topic + "/" + otherName, path.Dir(topic)}) {
		for _, action := range []auth.Action{auth.Publish, auth.Subscribe, auth.Receive} {
			if topics.ValidFilter(text) != nil || action != auth.Subscribe && topics.ValidName(text) != nil {
				continue
			}
			r := &auth.Request{Username: username, ClientID: clientID, Action: action, Topic: text}
			before, after, err := c.decide(ctx, r)
			if err != nil {
				return err
			}
			if c.decisions++; before != after {
				c.differs("%s %.60q would be %s for user %.60q with client ID %.60q", action, text, map[bool]string{true: "allowed", false: "denied"}[after], username, clientID)
			}
		}
	}
	return nil
}

// decide returns both decisions on a request. Only a dry run can see the import. The files are asked without one,
// because explaining a decision would list all of their rules.
func (c *comparison) decide(ctx context.Context, r *auth.Request) (before, after bool, err error) {
	newClient := func() *mqtt.Client { return c.before.server.DryRun().NewClient(r.ClientID, r.Username, "") }
	cl := newClient()
	result := c.after.explainer.DryRun(ctx, cl, r)
	before, after = c.before.allows(newClient(), r), c.after.allows(cl, r)
	_, err = result()
	return before, after, cmp.Or(err, ctx.Err())
}

// allows asks the backends about a request, even if the policy is not in effect. A subscription to a single topic
// counts as denied if it would receive nothing.
func (a *policy) allows(cl *mqtt.Client, r *auth.Request) bool {
	if r.Action != auth.Receive {
		if d, _ := a.explainer.OnACLCheck(cl, r.Topic, r.Action == auth.Publish); d != mqtt.Allow { // the error is the reason
			return false
		}
	}
	if r.Action == auth.Publish || topics.ValidName(r.Topic) != nil {
		return true
	}
	check := a.explainer.OnDeliveryCheck(cl, r.Topic)
	return check == nil || check(r.Topic)
}
