package userfiles

import (
	"maps"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

func TestKeepHashes(t *testing.T) {
	password, stored, err := passwd.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	im := &Import{
		hashes:    map[string]string{"same": "new", "changed": "new", "hashed": "new"},
		passwords: map[string]string{"same": password, "changed": "other"},
	}
	export := `{"role":{"name":"r"}}` + "\n"
	for _, name := range []string{"same", "changed", "hashed", "omitted"} {
		export += `{"user":{"username":"` + name + `","password_hash":"` + stored + `"}}` + "\n"
	}
	err = im.KeepHashes(strings.NewReader(export))
	if want := map[string]string{"same": stored, "changed": "new", "hashed": "new"}; err != nil || !maps.Equal(im.hashes, want) {
		t.Errorf("got %v, %v; want %v", im.hashes, err, want)
	}
}
