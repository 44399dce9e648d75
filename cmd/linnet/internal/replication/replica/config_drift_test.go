package replica

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/faketime"
)

const ruleWithDefault = "cluster: {address: 'a:1'}\nrules: [{name: r, filters: [a], to: [{publish: b}]%s}]"

func (s *site) disableRule() {
	cfg, err := s.Effective(s.load())
	s.must(err)
	cfg, err = cfg.Edit(time.Time{}, config.StoredChange{Key: "rules", Name: "r", Text: "{name: r, filters: [a], to: [{publish: b}], enabled: false}"})
	s.must(err)
	s.must(s.Save(cfg.Stored()))
}

func TestExplicitDefaultIsCommittedOnce(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		implicit, explicit := fmt.Sprintf(ruleWithDefault, ""), fmt.Sprintf(ruleWithDefault, ", enabled: true")
		node, term := alone(t)
		unedited, first, late := newSite(t, node, "yaml", explicit), newSite(t, node, "yaml", implicit), newSite(t, node, "yaml", implicit)
		for i, s := range []*site{unedited, first, late} {
			s.opts.Validate = func(*config.Config) error { return nil } // the cluster section is incomplete
			s.lead(term)
			s.disableRule()
			s.write("yaml", explicit)
			predicted, err := Preview(s.load(), s.opts.Validate)
			s.must(err)
			_, err = s.reload()
			s.must(err)
			cfg, err := s.Effective(s.load())
			s.must(err)
			if got := cfg.DriftFrom(s.load()).Text(9); cfg.Rules[0].Enabled != (s == first) || got != predicted.Text(9) {
				t.Errorf("node %d: got %q; the check has predicted %q", i, got, predicted.Text(9))
			}
		}
	})
}

func TestResetLeavesNoEarlierContent(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const yaml = "access: {password_file: DIR/users}\nadmin: {users: [{name: a, password: %s-password}]}"
		node, term := alone(t)
		s := newSite(t, node, "yaml", fmt.Sprintf(yaml, "earlier"), "users", "a:1\n")
		s.lead(term)
		s.disableRule()
		s.poll()
		s.write("yaml", fmt.Sprintf(yaml, "current"))
		p, err := s.ResetProposal(s.load())
		s.must(err)
		cfg, _, err := s.Commit(s.load(), p)
		s.must(err)
		s.poll()
		if d := cfg.DriftFrom(s.load()).Plus(s.Compare(cfg)); !d.IsEmpty() {
			t.Error(d.Text(9))
		}
		s.expect("after the reset", s.path("users"), "a:1\n")
		saved, err := loadSources(s.dir)
		s.must(err)
		for _, f := range saved {
			for _, r := range []*revisions.Revision{&f.Revision, f.Base} {
				if r != nil && bytes.Contains(r.Content, []byte("earlier")) {
					t.Errorf("the history has %q", r.Content)
				}
			}
		}
	})
}

func TestResetRefusesAnEmptiedFile(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", "access: {password_file: DIR/users}", "users", "a:1\nb:1\n")
		s.lead(term)
		for content, want := range map[string]error{"": revisions.ErrEmptied, "# nobody\n": nil} {
			s.write("users", content)
			if _, err := s.ResetProposal(s.load()); !errors.Is(err, want) {
				t.Errorf("%q: got %v, want %v", content, err, want)
			}
		}
	})
}
