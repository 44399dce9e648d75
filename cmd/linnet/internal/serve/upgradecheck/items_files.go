package upgradecheck

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
)

func changesInConfigFile(_ context.Context, in *Installation) ([]string, error) {
	return revisions.ChangesToMove(in.Config)
}

// loginsInFiles returns the settings that define logins which the API could change.
func loginsInFiles(_ context.Context, in *Installation) (keys []string, _ error) {
	if in.Config.Access.PasswordFile != "" {
		keys = append(keys, config.GeneralPasswordFile)
	}
	if len(in.Config.WithoutStored().Admin.Users) > 0 {
		keys = append(keys, string(config.AccountList))
	}
	return keys, nil
}

// movedUsers returns a finder for some of the users that the API has changed in the password file.
func movedUsers(pick func(revisions.MovedUsers) []string) finder {
	return func(_ context.Context, in *Installation) ([]string, error) {
		m, err := usersToMove(in.Config)
		return pick(m), err
	}
}

func usersToMove(cfg *config.Config) (revisions.MovedUsers, error) {
	switch {
	case cfg.Access.PasswordFile == "":
		return revisions.MovedUsers{}, nil
	case cfg.Cluster.Address != "":
		return replica.UsersToMove(cfg.DataDir)
	}
	files, err := revisions.OpenAccessFiles(cfg.DataDir, slog.New(slog.DiscardHandler))
	if err != nil {
		return revisions.MovedUsers{}, err
	}
	return files.UsersToMove(cfg.DataDir, cfg.Access.PasswordFile)
}

func usersOfAPI(m revisions.MovedUsers) []string   { return slices.Sorted(maps.Keys(m.Hashes)) }
func changedUsers(m revisions.MovedUsers) []string { return m.Changed }
func deletedUsers(m revisions.MovedUsers) []string { return m.Deleted }
func unknownUsers(m revisions.MovedUsers) []string { return m.Unknown }
