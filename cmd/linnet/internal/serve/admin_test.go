package serve

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/dashboard"
)

// A new secret is shown once, and to a terminal only.
func TestSecretIsShownOnce(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ made, terminal, want bool }{
		{true, true, true}, {true, false, false}, {false, true, false}, {false, false, false},
	} {
		a := &admin{url: "http://127.0.0.1:8081", secret: "sesame-sesame-sesame", secretIsNew: tt.made}
		line := a.line("d", tt.terminal, false)
		if got := strings.Contains(line, a.secret); got != tt.want || !strings.Contains(line, filepath.Join("d", datadir.SecretFile)) {
			t.Errorf("made %t, terminal %t: %s", tt.made, tt.terminal, line)
		}
	}
}

// A container's terminal is also its log.
func TestContainerIsShownOneTimePassword(t *testing.T) {
	t.Parallel()
	a := &admin{page: new(dashboard.Handler), secret: "sesame-sesame-sesame", secretIsNew: true}
	if line := a.line("d", true, true); strings.Contains(line, a.secret) || !strings.Contains(line, "one-time password") {
		t.Error(line)
	}
}
