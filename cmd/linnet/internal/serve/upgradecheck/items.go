package upgradecheck

import (
	"context"
	"errors"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// items has a row for each entry under "Action required" in the changelog, unless "config check" always warns about it.
// One row of commonItems stands for those that concern only a rollback, a deployment tool or another program.
var items = slices.Concat(
	commonItems,
	generalItems,
	userItems,
	bridgeItems,
	declaredItems,
	mysqlItems,
	sessionItems,
	outsideItems,
	memoryItems,
	ruleAlarmItems,
)

var generalItems = []item{
	{
		release: "0.9", name: "run-time changes in the configuration file", find: changesInConfigFile,
		text: "the first start moves them to the data directory, and gives the file its deployed content; no value changes, " +
			`and "linnet config export" prints them; a file that was edited since keeps them until a deployment replaces it`,
	},
	{
		release: "0.9", name: "logins that a file defines", find: loginsInFiles,
		text: `the API answers 409 instead of changing them; edit the file, ban the user, or run "linnet users convert"`,
	},
	{
		release: "0.9", name: "users that the API saved in the password file", find: movedUsers(usersOfAPI),
		text: "they move to api-users in the data directory, with the same passwords; for a rollback, keep a backup and a copy of the password file",
	},
	{
		release: "0.9", name: "passwords that were changed at run time", find: movedUsers(changedUsers),
		text: "after the first start, remove these users from the deployed password file, whose lines for them then have no effect and are " +
			"reported as errors; doing that earlier deletes the users",
	},
	{
		release: "0.9", name: "users that were deleted at run time", find: movedUsers(deletedUsers),
		text: "they get a permanent ban; after the first start, remove them from the deployed password file, and then remove their bans",
	},
	{
		release: "0.9", name: "users of unknown origin", find: movedUsers(unknownUsers),
		text: "they stay in the password file; add them to the deployed one, or the next deployment removes them",
	},
	{
		release: "0.9", name: "sessions of removed users", find: filesWithUsers,
		text: "a user that is missing from these files for 10 minutes now loses its durable sessions; to lock one out and keep its queue, use a ban",
	},
	{
		release: "0.9", name: "tokens for other services", find: tokensWithoutAudience,
		text: "a token that has an aud claim is now refused; if your tokens have one, set access.jwt.audience to its value",
	},
	{
		release: "0.9", name: "PROXY headers", find: listenersWithoutTrustedProxies,
		text: "these listeners now accept connections only from loopback and private addresses; list any other proxy in proxy_trusted",
	},
	{
		release: "0.9", name: "accept_protocol_versions", find: importedProtocolVersions,
		text: "these listeners now refuse the MQTT versions that they do not list, as in Mosquitto; add the versions that their clients use",
	},
	{
		release: "0.9", name: "bans of client IDs", find: bansOfLocalClientIDs,
		text: "these bans now apply in all tenants, not only to operators; remove those that should not, or ban the username instead",
	},
	{
		release: "0.9", name: "shared limits of tenants", find: tenantsFromOldStore,
		text: "if the tenants were upgraded directly from release 0.4, idle ones now reserve a part of the broker's limits, as on every other broker; " +
			"raise the limits that one tenant uses almost completely",
	},
	{
		release: "0.9", name: "webhooks without a store", find: webhooksWithoutStore,
		text: "a shutdown no longer sends the backlog, or disconnected events for the clients that it closes, so select the event started, or use a store; " +
			`"linnet bridges" now counts rejected events as refused instead of failed`,
	},
}

func filesWithUsers(_ context.Context, in *Installation) ([]string, error) {
	return in.Config.UserFiles(), nil
}

func tenantsFromOldStore(ctx context.Context, in *Installation) ([]string, error) {
	if !in.Config.Tenants.Enabled {
		return nil, nil
	}
	var node apitypes.Node
	if err := in.Get(ctx, "/node", nil, &node); err != nil {
		return nil, err
	}
	if node.Store.CreatedAt.IsZero() { // recorded since release 0.7
		return nil, errors.New("the age of the store is unknown")
	}
	return nil, nil
}

func webhooksWithoutStore(_ context.Context, in *Installation) ([]string, error) {
	if len(in.Config.Webhooks) == 0 || in.Config.Store.Engine != config.None {
		return nil, nil
	}
	return []string{"webhooks"}, nil
}
