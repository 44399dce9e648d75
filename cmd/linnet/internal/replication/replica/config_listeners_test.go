package replica

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/faketime"
)

func twoACLs(a, b string) string {
	return fmt.Sprintf("listeners: [{id: a, address: ':1883', acl_file: DIR/%s}, {id: b, address: ':1884', acl_file: DIR/%s}]", a, b)
}

func TestListenersStartAndStopSharingFile(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", twoACLs("x", "x"), "x", "topic x", "y", "topic y")
		s.lead(term)
		for _, names := range [][2]string{{"x", "y"}, {"x", "x"}, {"y", "x"}, {"x", "y"}, {"y", "y"}} {
			s.write("yaml", twoACLs(names[0], names[1]))
			p, err := s.Reread(s.load(), false)
			s.must(err)
			cfg, _, err := s.Commit(s.load(), p)
			s.must(err)
			s.Use(cfg)
			for i, name := range names {
				s.expect(fmt.Sprint(names), cfg.Listeners[i].ACLFile, "topic "+name)
				if s.entry.Parts["listeners["+cfg.Listeners[i].ID+"].acl_file"].Digest != revisions.Digest([]byte("topic "+name)) {
					t.Errorf("%v: the entry has other content for listener %d", names, i)
				}
			}
		}
	})
}

func TestUnappliedEditChangesNoCopy(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", twoACLs("x", "y"), "x", "topic x", "y", "topic y")
		inEffect := s.lead(term).Listeners[1].ACLFile
		s.write("yaml", twoACLs("y", "y")+"\nrules: [{name: r, filters: [a], to: [{bridge: missing}]}]")
		_, err := s.Preview(s.load())
		s.must(err)
		s.expect("after the edit", inEffect, "topic y")
		if _, err := s.reload(); err == nil {
			t.Error("an invalid rule was committed")
		}
		s.expect("after a failed reload", inEffect, "topic y")
	})
}

func TestDefaultListenerIDsDoNotMove(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const open, plain, third = "{address: ':1', anonymous: everybody},", "{address: ':2'},", "{address: ':3'},"
		node, term := alone(t)
		s := newSite(t, node, "yaml", "listeners: ["+open+plain+third+"]")
		id := s.lead(term).Listeners[1].ID
		for list, allowed := range map[string]bool{
			plain:        false,
			plain + open: false,
			open + third: true,
			open + "{address: ':4', anonymous: everybody}," + plain: false,
			"{address: ':4', anonymous: everybody}," + plain:        true,
			"{address: ':2', id: mqtt}":                             false,
			"{address: ':2', id: " + id + "}":                       true,
			"{address: ':1', id: " + id + "}":                       true,
		} {
			s.write("yaml", "listeners: ["+list+"]")
			if _, err := s.Reread(s.load(), false); (err == nil) != allowed {
				t.Errorf("%s: %v", list, err)
			}
		}
	})
}

func TestExplicitListenerIDsCanSwapAddresses(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const list = "listeners: [{id: a, address: ':%d', anonymous: everybody}, {id: b, address: ':%d'}]"
		node, term := alone(t)
		s := newSite(t, node, "yaml", fmt.Sprintf(list, 1, 2))
		s.lead(term)
		s.write("yaml", fmt.Sprintf(list, 2, 1))
		_, err := s.Reread(s.load(), false)
		s.must(err)
	})
}

// A restore of only the store creates a new cluster, but leaves the ages of the node's files in place.
func TestFileAgesStartAgainInNewCluster(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", "access: {acl_file: DIR/acl}", "acl", "topic old")
		s.sources[s.path("acl")].Since = 40
		s.saveSourcesLocked()
		s.start(node)
		leader := newSite(t, node, "yaml", "access: {acl_file: DIR/acl}", "acl", "topic old")
		leader.lead(term)
		leader.write("acl", "topic new")
		_, err := leader.reload()
		leader.must(err)
		if p, err := s.Reread(s.load(), false); err != nil || len(p.Parts) > 0 {
			t.Errorf("a reload would revert %v; %v", p.Files(), err)
		}
	})
}

func TestDeploymentSharesAnOldFile(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", twoACLs("x", "y"), "x", "topic x", "y", "topic y", "store", "") // a converted broker
		s.lead(term)
		s.write("yaml", twoACLs("y", "y"))
		s.start(node)
		cfg, err := s.Begin(term, s.load())
		s.must(err)
		s.expect("the changed listener", cfg.Listeners[0].ACLFile, "topic y")
		s.expect("the other listener", cfg.Listeners[1].ACLFile, "topic y")
	})
}

func TestMovedListenerIDOnNodeWithoutRecord(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const open, plain = "{address: '10.0.0.1:1', anonymous: everybody},", "{address: '10.0.0.1:2'},"
		node, term := alone(t)
		leader := newSite(t, node, "yaml", "listeners: ["+open+plain+"]").lead(term)
		s := newSite(t, node, "yaml", "listeners: ["+plain+open+"]")
		for _, moved := range []bool{true, false} {
			node.SetStartedWith(nil)
			cfg, err := s.Effective(s.load())
			s.must(err)
			s.Use(cfg)
			links := &uplinks{dialer: &relay{log: func() *slog.Logger { return slog.New(slog.DiscardHandler) }}}
			links.checkListener(cfg, "mqtt", false)
			links.linkOptions(t.Context(), 1).OnSettings(accessSettings(func() *config.Config { return leader }, new(fileDigests), s.managesUsers)())
			stop, relaying := links.check.guardRelay(t.Context(), "mqtt", nil)
			if relaying == nil {
				stop()
			}
			eligible := s.CheckEligible(cfg)
			_, leading := s.Begin(term, cfg)
			for what, err := range map[string]error{
				"a client": links.check.refusal("mqtt"), "a relayed client": relaying, "health": links.check.unready(), "an election": eligible, "leading": leading,
			} {
				if (err != nil) != moved {
					t.Errorf("moved: %t, %s: %v", moved, what, err)
				}
			}
			s.write("yaml", "listeners: ["+open+plain+"]")
			s.start(node)
		}
	})
}
