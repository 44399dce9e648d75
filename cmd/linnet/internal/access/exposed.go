package access

import (
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// Exposed returns the user files that are world-readable. Anyone who has a password hash can guess
// the password offline.
func Exposed(cfg *config.Config) (files []string) {
	for _, file := range append(cfg.UserFiles(), cfg.Access.InitialUsersFile) {
		info, err := os.Stat(file)
		if err == nil && info.Mode().Perm()&0o004 != 0 && filepath.Separator == '/' { // Windows has no modes
			files = append(files, file)
		}
	}
	return files
}
