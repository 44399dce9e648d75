package arch

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/program"
)

// TestRedisTypesAreHidden checks that the users of package redisclient compile none of go-redis's method wrappers.
func TestRedisTypesAreHidden(t *testing.T) {
	t.Parallel()
	for _, user := range []string{"hooks/auth/redis", "hooks/storage/redis", "cmd/linnet/internal/identity/access", "cmd/linnet/internal/operations/stores"} {
		archive, err := program.Go("list", "-export", "-f", "{{.Export}}", program.Module+"/"+user)
		if err != nil {
			t.Fatal(err)
		}
		symbols, err := program.Go("tool", "nm", archive)
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(symbols, "go-redis"); n > 0 {
			t.Errorf("%s has %d symbols of go-redis; see the comment of package redisclient", user, n)
		}
	}
}
