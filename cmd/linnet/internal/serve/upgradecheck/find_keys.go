package upgradecheck

import (
	"context"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/backups"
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
		_, isInData := backups.Under(in.Config.DataDir, path)
		affected = when(isInData, path)
		return path, nil
	})
	return affected, err
}
