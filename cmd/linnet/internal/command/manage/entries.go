package manage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// entryCommands creates the commands that show, add, change and delete the entries of a list in the configuration.
type entryCommands struct {
	std  cli.Streams
	list config.List
}

var entryExamples = map[string][]string{
	"rules add": {
		"hot 'filters=sensors/+/temp' 'when=payload.temp > 30' 'to.publish=alarms/${topic[1]}'",
		"warm filters=freezer/temp 'when=payload > -10' 'to.alarm=the freezer is warm'",
		"silent 'filters=sensors/#' silence=10m 'to.alarm=${topic} is silent'",
	},
	"rules set": {"hot 'when=payload.temp > 35'"},
	"bridges add": {
		"web 'filters=sensors/#' http.url=https://example.com/readings",
		"central mqtt.addresses=mqtts://example.com:8883 'mqtt.topics.filter=sensors/#'",
		"db 'filters=sensors/#' sql.url=postgres://linnet:PASSWORD@db/home 'sql.statement=INSERT INTO readings VALUES (${at}, ${topic}, ${payload})'",
	},
	"bridges set": {"central mqtt.username=site1 mqtt.password=-"},
	"history add": {"sensors 'filters=sensors/#' keep.age=7d"},
	"history set": {"sensors keep.age=30d"},

	"consumers add": {"ingest 'filter=meter/#' order=topic"},
	"consumers set": {"ingest queue.maximum_bytes=20GiB"},
}

func (c entryCommands) route() string { return listRoutes[string(c.list)] }

func (c entryCommands) path(name string) string {
	return c.route() + "/" + strings.ReplaceAll(url.PathEscape(name), ".", "%2E") // plain dots could be resolved as path segments
}

// text returns the YAML of an entry, which must exist.
func (c entryCommands) text(ctx context.Context, api *apiClient, name string) (string, error) {
	text, err := api.entryText(ctx, c.route(), name)
	if err == nil && text == "" {
		err = fmt.Errorf("no %s is named %q; see \"linnet %s list\"", c.list.Noun(), name, string(c.list))
	}
	return text, err
}

func (c entryCommands) show() *cobra.Command {
	f := &apiFlags{}
	return apiCommand("show NAME", "Print the settings of a "+c.list.Noun()+" as YAML", "", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			text, err := c.text(ctx, api, args[0])
			if err != nil {
				return err
			}
			if f.json {
				return printJSON(c.std.Out, map[string]string{"name": args[0], "text": text})
			}
			return c.std.Print(text)
		})
}

func (c entryCommands) add() *cobra.Command { return c.edit("add", "Add a "+c.list.Noun()) }

func (c entryCommands) set() *cobra.Command { return c.edit("set", "Change a "+c.list.Noun()) }

func (c entryCommands) edit(verb, short string) *cobra.Command {
	f, list := &apiFlags{}, string(c.list)
	addsBridge, discardQueue := verb == "add" && list == "bridges", false
	cmd := apiCommand(verb+" NAME KEY=VALUE...", short, short+". This takes effect immediately, and is saved.\n\n"+
		"\"linnet config doc "+list+"\" lists the keys. Separate the items of a list with\n"+
		"commas. In a list of sections, KEY.1.NAME refers to the second one. An empty value\n"+
		"removes a setting, and the value - prompts for a secret. To pass YAML instead, use\n"+
		"\"linnet config apply "+list+" FILE\".", f, 2, math.MaxInt,
		func(ctx context.Context, api *apiClient, args []string) error {
			replaces := ""
			if verb == "set" {
				replaces = args[0]
			}
			text, err := c.editedText(ctx, api, verb == "add", args[0], args[1:])
			if err != nil {
				return err
			}
			if addsBridge {
				if err := c.offerToDiscardQueue(ctx, api, args[0], text, discardQueue); err != nil {
					return err
				}
			}
			saved, err := c.save(ctx, api, replaces, text)
			if err != nil {
				return err
			}
			return showSaved(c.std, api, f.json, list, &saved)
		})
	asking(cmd)
	if addsBridge {
		cmd.Flags().BoolVar(&discardQueue, "discard-queue", false, "discard the messages that a deleted bridge with this name has left")
	}
	prefix := "  linnet " + list + " " + verb + " "
	cmd.Example = prefix + strings.Join(entryExamples[list+" "+verb], "\n"+prefix)
	const usage = "pass a name, then settings as KEY=VALUE, for example:\n"
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return cli.Usagef("%w; %s%s", err, usage, cmd.Example) })
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		seen := map[string]bool{}
		for i, arg := range args {
			key, _, isSetting := strings.Cut(arg, "=")
			if isSetting != (i > 0) {
				return cli.Usagef("%s%s", usage, cmd.Example)
			}
			if seen[key] {
				return cli.Usagef("%s is set twice; separate list items with commas, or number the sections, as in to.1.publish", key)
			}
			seen[key] = isSetting
		}
		if len(args) < 2 {
			return cli.Usagef("%s%s", usage, cmd.Example)
		}
		return nil
	}
	return cmd
}

// editedText returns the YAML of an entry after applying settings of the form KEY=VALUE.
func (c entryCommands) editedText(ctx context.Context, api *apiClient, isNew bool, name string, settings []string) (text string, err error) {
	if isNew {
		text = "name: " + config.Quote(name) + "\n"
	} else if text, err = c.text(ctx, api, name); err != nil {
		return "", err
	}
	values, err := settingValues(c.std, settings)
	if err != nil {
		return "", err
	}
	if text, err = config.SetEntryValues(c.list, text, values); err != nil {
		if c.list == config.RuleList && cmp.Or(values["to.url"], values["to.http"], values["to.http.url"], values["to.webhook"]) != "" {
			err = fmt.Errorf(`%w; to call a URL, run "linnet bridges add NAME http.url=URL", and set to.bridge=NAME`, err)
		}
		return "", cli.WrongUsage(err)
	}
	return text, nil
}

// save replaces an entry, or adds one if replaces is empty.
func (c entryCommands) save(ctx context.Context, api *apiClient, replaces, text string) (saved apitypes.ConfigEntry, err error) {
	body := map[string]string{"text": text}
	api.asker.alwaysShows = !api.asker.yes
	if replaces == "" {
		err = api.call(ctx, http.MethodPost, c.route(), nil, body, &saved)
		return saved, err
	}
	if c.list == config.HistoryList || c.list == config.ConsumerList {
		api.insistOn(apitypes.HistoryTrimmed, apitypes.QueueTrimmed)
	}
	if err := api.call(ctx, http.MethodPatch, c.path(replaces), nil, body, &saved); err != nil {
		return saved, err
	}
	if c.list == config.RuleList && saved.Name != replaces { // for the other lists, the broker sends a warning
		api.warnAboutQueues(ctx, "rule:"+replaces)
		api.warnings = append(api.warnings, "a renamed rule starts with an empty queue and no state")
	}
	return saved, nil
}

// remove deletes a rule or a bridge. queuePrefix precedes its name in the name of its dead-letter queue.
func (c entryCommands) remove(queuePrefix string) *cobra.Command {
	cmd := apiCommand("delete NAME", "Delete a "+c.list.Noun(),
		"Delete a "+c.list.Noun()+". If it has dead-lettered messages, the command asks for\nconfirmation even in a script.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			api.insistOn(apitypes.DeadLettersStranded)
			if err := c.deleteNamed(ctx, api, args[0]); err != nil {
				return err
			}
			api.warnAboutQueues(ctx, queuePrefix+args[0])
			return nil
		})
	return asking(cmd)
}

func (c entryCommands) deleteNamed(ctx context.Context, api *apiClient, name string) error {
	if err := api.call(ctx, http.MethodDelete, c.path(name), nil, nil, nil); err != nil {
		return err
	}
	cli.Eprintf(c.std.Err, "deleted %s/%s\n", string(c.list), printable(name))
	return nil
}
