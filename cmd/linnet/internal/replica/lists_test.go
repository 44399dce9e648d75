package replica

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/restext"
)

// sharedFile stands for the cluster.
type sharedFile struct {
	content []byte
	problem error
}

func (f *sharedFile) SetConfigProblem(err error) { f.problem = err }

func (f *sharedFile) File(string) ([]byte, error) {
	if f.content == nil {
		return nil, fs.ErrNotExist
	}
	return f.content, nil
}

func (*sharedFile) FileChanges() uint64 { return 0 }

func TestListsOnAnotherNode(t *testing.T) {
	t.Parallel()
	const own, replicated, manual = "# own\n", "history:\n  - {name: a, filters: [a]} # theirs\n", "history:\n  - {name: b, filters: [b]}\n"
	for name, tt := range map[string]struct {
		mode      fs.FileMode
		check     error
		file      string
		histories int
	}{
		"writable":      {0o600, nil, own + replicated, 1},
		"read-only":     {0o400, nil, own, 1},
		"invalid there": {0o600, errors.New("a file is missing"), own, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shared := new(sharedFile)
			node := func(dir, text string, mode fs.FileMode) (*Lists, *config.Config) {
				path := filepath.Join(dir, "linnet.yaml")
				cfg, err := config.Parse(path, []byte(text))
				if err = errors.Join(err, os.WriteFile(path, []byte(text), mode)); err != nil {
					t.Fatal(err)
				}
				return &Lists{
					node: shared, marker: filepath.Join(dir, installedFile), log: slog.New(slog.DiscardHandler),
					check: func(*config.Config) error { return tt.check },
					put:   func(_ string, content []byte) error { shared.content = content; return nil },
				}, cfg
			}
			leader, leaderConfig := node(t.TempDir(), replicated, 0o600)
			if err := leader.Publish(leaderConfig); err != nil || shared.content != nil {
				t.Fatalf("before the API has changed a list: %v, %s", err, shared.content)
			}
			text, _, err := config.HistoryList.Read(leaderConfig)
			if err = errors.Join(err, leader.Propose(config.HistoryList, text)); err != nil {
				t.Fatal(err)
			}
			dir, published := t.TempDir(), string(shared.content)
			other, cfg := node(dir, own, tt.mode)
			cfg = other.Sync(cfg)
			if file, _ := cfg.ReadFile(); string(file) != tt.file || len(cfg.History) != tt.histories || (shared.problem != nil) != (tt.file == own) {
				t.Fatalf("%d histories, the problem %v, and the file\n%s", len(cfg.History), other.Problem(), file)
			}
			if err := other.Publish(cfg); err != nil || string(shared.content) != published {
				t.Fatalf("as the leader it publishes %s: %v", shared.content, err)
			}
			if other.Problem() != nil {
				return
			}
			other, cfg = node(dir, manual, tt.mode) // edited and restarted
			if err := other.Publish(other.Sync(cfg)); err != nil || leader.Sync(leaderConfig).History[0].Name != "b" {
				t.Errorf("after a manual edit the cluster has %s: %v", shared.content, err)
			}
		})
	}
}

func TestProposeWithoutQuorum(t *testing.T) {
	t.Parallel()
	text, err := config.ReadList(config.HistoryList, "f", nil)
	if err != nil {
		t.Fatal(err)
	}
	l := &Lists{node: new(sharedFile), put: func(string, []byte) error { return kv.ErrFenced }}
	if err := l.Propose(config.HistoryList, text); !errors.Is(err, restext.ErrNotReplicated) || !strings.Contains(err.Error(), "lost its quorum") {
		t.Errorf("the error is %v", err)
	}
}
