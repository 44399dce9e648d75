package arch

import (
	"bytes"
	"os"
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
		compiled, err := os.ReadFile(archive)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(compiled, []byte("go-redis/v9.cmdable")) { // the type that the clients embed for their commands
			t.Errorf("%s compiles the clients of go-redis again; see the comment of package redisclient", user)
		}
	}
}
