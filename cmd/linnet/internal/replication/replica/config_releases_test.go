package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/test/faketime"
)

func TestChangeNeedsTheReleaseOfItsSettings(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		first, release string
		refused        bool
	}{
		{"0.10.0", "0.9.0-dev-d4ce673b", true},
		{"0.9.0", "0.9.0-dev", false},
		{"0.9.0", "0.10.1", false},
		{"0.9.0", "", false}, // every node has the previous release
		{"", "0.9.0", true},
		{"", cli.Release(), false},
	} {
		err := checkReleases([]config.Feature{{Name: "a.b", Release: tt.first}}, []cluster.Machine{{Address: "n:1", Release: tt.release, Vote: true}}, nil)
		if names := strings.Contains(fmt.Sprint(err), "node n:1 runs release "+tt.release); names != tt.refused || (err != nil) != tt.refused {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestUnknownReleaseNeedsProof(t *testing.T) {
	t.Parallel()
	check := func(isVoter bool, committed ...config.Feature) error {
		return checkReleases([]config.Feature{{Name: "a.b"}}, []cluster.Machine{{Address: "n:1", Vote: isVoter}}, func() []config.Feature { return committed })
	}
	if err := check(true, config.Feature{Name: "old", Release: cluster.PreviousRelease}); !strings.Contains(fmt.Sprint(err), "linnet cluster remove n:1") {
		t.Errorf("with only a released setting: %v", err)
	}
	if err := errors.Join(check(false), check(true, config.Feature{Name: "new"})); err != nil {
		t.Error(err)
	}
}

func TestOnlyCommittedFeaturesAreProof(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", "consumers: [{name: g, filter: g}]")
		s.Use(s.lead(term))
		isProven := func() bool {
			return slices.ContainsFunc(s.committedFeatures(), func(f config.Feature) bool { return f.Name == "consumers.order" })
		}
		s.write("yaml", "consumers: [{name: g, filter: g, order: topic}]")
		if isProven() {
			t.Error("a setting that is only in this node's file counts")
		}
		_, err := s.reload()
		s.must(err)
		if !isProven() {
			t.Error("a committed setting does not count")
		}
	})
}

func TestFilesPassTheGate(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const group = "consumers: [{name: g, filter: g, order: topic}]\n"
		node, term := aloneWithRelease(t, "0.7.0") // it stands for a release that has none of the settings
		s := newSite(t, node, "yaml", group)
		s.lead(term)
		s.write("yaml", group+"sessions: {resend_expired: false}")
		if _, err := s.reload(); !strings.Contains(fmt.Sprint(err), `does not support "sessions"`) {
			t.Errorf("a reload: %v", err)
		}
		for fields, isCommitted := range map[string]bool{"filter: g, refused: {blocking: dead_letter}": false, "filter: h": true} {
			s.write("yaml", strings.Replace(group, "filter: g", fields, 1))
			s.start(node)
			version := s.entry.Version
			_, err := s.Begin(term, s.load())
			if s.must(err); s.entry.Version > version != isCommitted {
				t.Errorf("a deployment of %s: version %d follows %d", fields, s.entry.Version, version)
			}
		}
	})
}
