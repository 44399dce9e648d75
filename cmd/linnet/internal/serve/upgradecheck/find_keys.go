package upgradecheck

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// apiKeyFile finds the sign that programs read the management API.
func apiKeyFile(c *config.Config) []string {
	_, err := os.Stat(filepath.Join(c.DataDir, datadir.KeysFile))
	return when(err == nil, "programs with API keys")
}

func rememberKeyInData(_ context.Context, in *Installation) (affected []string, err error) {
	err = in.Config.Paths(func(key, path string) (string, error) {
		if key != "access.remember_key_file" {
			return path, nil
		}
		dir, dirErr := filepath.Abs(in.Config.DataDir)
		file, fileErr := filepath.Abs(path)
		relative, _ := filepath.Rel(dir, file) // empty for another volume
		affected = when(filepath.IsLocal(relative), path)
		return path, errors.Join(dirErr, fileErr)
	})
	return affected, err
}
