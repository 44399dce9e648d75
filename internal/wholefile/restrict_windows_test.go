package wholefile

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestSecretsInAPublicFolder(t *testing.T) {
	dir := t.TempDir()
	if err := setAccessList(dir, "D:P(A;OICI;FA;;;WD)"); err != nil {
		t.Fatal(err)
	}
	for _, permissions := range []Permissions{Own, Kept, Public} {
		path := filepath.Join(dir, fmt.Sprint(permissions))
		if err := Replace(path, []byte("secret"), permissions); err != nil {
			t.Fatal(err)
		}
		if _, err := os.ReadFile(path); err != nil || publicEntry.MatchString(accessList(path)) != (permissions == Public) {
			t.Errorf("permissions %d: %s, %v", permissions, accessList(path), err)
		}
	}
}
