package revisions

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

const (
	deployedUsers = "# ours\nsame:1\nchanged:1\ndeleted:1\n"
	writtenUsers  = "# ours\nsame:1\nchanged:2\nadded:1\nhand:1\n" + StampPrefix + "4\n"
)

// managedPart is a password file after four changes under release 0.8.
func managedPart() Part {
	return Part{
		Digest: Digest([]byte(writtenUsers)), Content: []byte(writtenUsers),
		Managed: true, Deployed: Digest([]byte(deployedUsers)), ByHand: map[string]bool{"hand": true},
		Shadowed: map[string]string{"changed": lineSum("changed:1\n"), "deleted": lineSum("deleted:1\n"), "added": lineSum(""), "hand": lineSum("")},
	}
}

func TestMoveUsers(t *testing.T) {
	t.Parallel()
	all := MovedUsers{Hashes: map[string]string{"changed": "2", "added": "1"}, Changed: []string{"changed"}, Deleted: []string{"deleted"}}
	for name, tt := range map[string]struct {
		file, wantFile string
		want           MovedUsers
	}{
		"as written":            {writtenUsers, "# ours\nsame:1\nhand:1\n", all},
		"redeployed":            {deployedUsers, deployedUsers, all},
		"deployed without them": {"same:1\n", "same:1\n", MovedUsers{Hashes: map[string]string{"added": "1"}, Changed: []string{}, Deleted: []string{}}},
		"edited in place": {
			"changed:3\n" + StampPrefix + "4\n", "changed:3\n", MovedUsers{Hashes: map[string]string{}, Changed: []string{}, Deleted: []string{"deleted"}},
		},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "users")
		a, err := OpenAccessFiles(dir, slog.New(slog.DiscardHandler))
		check(t, err, os.WriteFile(path, []byte(tt.file), 0o600), os.WriteFile(filepath.Join(dir, "release"), []byte(datadir.CurrentRelease()+"\n"), 0o600))
		a.histories[path] = history{Name: config.GeneralPasswordFile, Part: managedPart()}
		var moves []MovedUsers
		for range 2 {
			check(t, a.MoveUsers(dir, path, func(m MovedUsers) error { moves = append(moves, m); return nil }))
		}
		if text, _ := os.ReadFile(path); string(text) != tt.wantFile || !reflect.DeepEqual(moves, []MovedUsers{tt.want}) {
			t.Errorf("%s: the file has %q, want %q; moved %+v, want %+v", name, text, tt.wantFile, moves, tt.want)
		}
	}
}

// A backup from before the upgrade brings all changes back, whichever file the broker has by then.
func TestMoveUsersAfterRestore(t *testing.T) {
	t.Parallel()
	want := MovedUsers{Hashes: map[string]string{"changed": "2", "added": "1"}, Changed: []string{"changed"}, Deleted: []string{"deleted"}}
	for _, file := range []string{writtenUsers, deployedUsers, "# ours\nsame:1\nhand:1\n", "same:3\n"} {
		dir := t.TempDir()
		path := filepath.Join(dir, "users")
		a, err := OpenAccessFiles(dir, slog.New(slog.DiscardHandler))
		check(t, err, os.WriteFile(path, []byte(file), 0o600), datadir.RecordRestore(dir))
		a.histories[path] = history{Name: config.GeneralPasswordFile, Part: managedPart()}
		var got MovedUsers
		if err := a.MoveUsers(dir, path, func(m MovedUsers) error { got = m; return nil }); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v", file, got, err)
		}
	}
}

// Until the API's users are moved, no file reverts its changes. Afterward the next one applies, but an outdated one does not.
func TestFilesWaitForTheMove(t *testing.T) {
	t.Parallel()
	p, written := managedPart(), Of([]byte(writtenUsers))
	decide := func(content string, version uint64) (v Verdict) {
		p, v, _ = p.Decide(config.GeneralPasswordFile, Proposed{Revision: Of([]byte(content)), Since: version - 1, Base: &written}, version)
		return v
	}
	got := []Verdict{decide(deployedUsers, 5), decide("new:1\n", 5)}
	p = p.Moved(5)
	if own := (OwnFile{Revision: written, Since: 4}); !own.IsFromEarlierRelease(p) {
		t.Error("the node's own file keeps the moved users")
	}
	got = append(got, decide("new:1\n", 6), decide("same:1\nother:1\n", 7))
	if want := []Verdict{Behind, Invalid, New, Invalid}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
