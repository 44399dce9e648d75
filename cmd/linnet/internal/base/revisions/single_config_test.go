package revisions

import (
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// The history of a file can have versions from before its members section was deleted.
func TestHistoryWithMembersSection(t *testing.T) {
	t.Parallel()
	h := ConfigHistory{
		Earlier: [][]byte{[]byte("# no remember_key\nlog: {level: warn}\nmembers: {name: a}\n")},
		Written: []byte("log: {level: debug}\n"),
	}
	cfg, err := config.Parse("linnet.yaml", h.Written)
	if err != nil {
		t.Fatal(err)
	}
	deployed, err := h.Deployed(cfg)
	if err != nil || deployed.Log.Level != "warn" {
		t.Errorf("the deployed version was not read: %v", err)
	}
	if h.MayHaveRememberKey() {
		t.Error("a backup would omit the history")
	}
}
