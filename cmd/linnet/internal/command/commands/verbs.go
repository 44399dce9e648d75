package commands

import (
	"strings"

	"github.com/spf13/cobra"
)

// listings are the commands that print a list themselves, and what they list. Each also gets the subcommand "list".
var listings = map[string]string{
	"accounts": "dashboard accounts", "alarms": "alarms", "backups": "backups", "bridges refused": "dead-lettered messages",
	"changes": "the entries of the audit log", "clients": "connected clients", "connections": "the entries of the connection log",
	"delayed": "delayed messages", "drops": "dropped messages", "history": "message histories", "keys": "API keys", "listeners": "listeners",
	"retained": "retained messages", "sessions": "sessions", "sites": "sites", "sources": "message sources", "subscriptions": "subscriptions",
	"topics": "one level of the topic tree", "consumers": "consumer groups", "consumers dead-letters": "dead letters",
}

// aliases are other names of commands, mostly so that list, show, add, set and delete work everywhere.
var aliases = map[string]string{
	"bans remove": "delete", "bridges refused get": "show", "bridges try": "test", "cluster remove": "delete",
	"cluster status": "list show", "config show": "list", "history": "histories", "keys create": "add", "keys revoke": "delete",
	"passwd add": "set", "retained get": "show", "rules try": "test",
	"sites retire": "delete", "subscriptions remove": "delete", "tenants create": "add", "consumers dead-letters get": "show",
	"bridges": "bridge", "clients": "client", "listeners": "listener", "rules": "rule", "users": "user", "consumers": "consumer",
}

// addVerbs applies listings and aliases.
func addVerbs(root *cobra.Command) {
	for path, what := range listings {
		noun := find(root, path)
		list := &cobra.Command{
			Use: "list" + strings.TrimPrefix(noun.Use, noun.Name()), Short: "List " + what,
			Args: noun.Args, RunE: noun.RunE, ValidArgsFunction: noun.ValidArgsFunction,
		}
		list.Flags().AddFlagSet(noun.Flags())
		noun.AddCommand(list)
	}
	for path, names := range aliases {
		find(root, path).Aliases = strings.Fields(names)
	}
}
