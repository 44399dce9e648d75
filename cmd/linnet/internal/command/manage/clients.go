package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// clientEntry is a client as the API describes it.
type clientEntry apitypes.Client

// clientColumns are the headings for clientEntry.cells.
var clientColumns = []string{"CLIENT", "USER", "STATE", "SINCE", "MQTT", "REMOTE", "SUBS", "QUEUED", "INFLIGHT", "IN", "OUT", "DROPPED", "LATENCY", "DROP REASON"}

// clientFlags select and order clients.
type clientFlags struct {
	apiFlags
	search, username, listener, tenant, sort string
	slow                                     bool
	limit                                    int
	recent                                   recentFlags
}

func (f *clientFlags) selection(cmd *cobra.Command) {
	f.selectors(cmd)
	cmd.Flags().StringVar(&f.sort, "sort", "", "sort `order`: client_id, connected_at, queued, dropped, lost or delivery_time (largest first)")
	cmd.Flags().BoolVar(&f.slow, "slow", false, "sort by the time taken to acknowledge messages, slowest first")
	limitFlag(cmd, &f.limit)
}

// selectors are the flags that select clients.
func (f *clientFlags) selectors(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.search, "search", "s", "", "only clients whose client ID or username contains this `text`")
	cmd.Flags().StringVarP(&f.username, "username", "u", "", "only clients of this `user`")
	cmd.Flags().StringVar(&f.listener, "listener", "", "only clients that connected through this `listener`")
	cmd.Flags().StringVar(&f.tenant, "tenant", "", "only clients of this `tenant`")
}

func (f *clientFlags) query(connected string) url.Values {
	q := url.Values{}
	set(q, "search", f.search)
	set(q, "username", f.username)
	set(q, "listener", f.listener)
	set(q, "tenant", f.tenant)
	set(q, "sort", f.sort)
	if f.slow {
		q.Set("sort", "delivery_time")
	}
	set(q, "connected", connected)
	return q
}

func newClients(std cli.Streams) *cobra.Command {
	f := &clientFlags{}
	cmd := apiCommand("clients", "List, inspect and disconnect clients",
		"List the clients that are connected to a running broker. With --all, --offline or\n"+
			"--problems, the list also has the clients that were recently connected or refused.", &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error { return f.list(ctx, api, std, "true") })
	f.selection(cmd)
	f.recent.register(cmd)
	cmd.AddCommand(newShowClient(std), newDisconnect(), newLimitClient(std), newForgetClient(), newRetireClient(std))
	return cmd
}

func newSessions(std cli.Streams) *cobra.Command {
	f := &clientFlags{}
	cmd := apiCommand("sessions", "List, inspect and delete sessions, including offline ones",
		"List the sessions of a running broker, both connected and offline.", &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error { return f.list(ctx, api, std, "") })
	f.selection(cmd)
	cmd.AddCommand(newShowClient(std), newSessionQueue(std), newPurgeSession(std), newDeleteSession(std))
	return cmd
}

func (f *clientFlags) list(ctx context.Context, api *apiClient, std cli.Streams, connected string) error {
	if f.slow && f.sort != "" {
		return cli.Usagef("--slow and --sort cannot be used together")
	}
	if orders := []string{"client_id", "connected_at", "queued", "dropped", "lost", "delivery_time"}; f.sort != "" && !slices.Contains(orders, f.sort) {
		return cli.Usagef("invalid --sort %q; use one of %s. To sort by message rate, run linnet top and press m", f.sort, strings.Join(orders, ", "))
	}
	query, columns, cells := f.query(connected), clientColumns, (*clientEntry).cells
	if f.recent.apply(query) {
		columns, cells = recentColumns, (*clientEntry).recentCells
	}
	return printPages(ctx, api, std, pages{"/clients", "clients", query, f.limit}, newTable(std.Out, f.json, columns...).ifEmpty(std.Err, "no matching clients or sessions"), cells)
}

// isInternal reports whether the session belongs to the broker itself. No client can connect with such an ID.
func (c *clientEntry) isInternal() bool { return strings.HasPrefix(c.ClientID, mqtt.CollectorPrefix) }

func (c *clientEntry) cells() []string {
	state, since := "offline", c.DisconnectedAt
	if c.Connected {
		state, since = "connected", c.ConnectedAt
	}
	if c.isInternal() {
		state += " (internal)"
	}
	return []string{
		c.ClientID, c.Username, state, ago(since), c.Protocol, c.Remote, digits(c.Subscriptions), digits(c.Queued),
		digits(c.Inflight), digits(c.MessagesReceived), digits(c.MessagesSent), digits(c.Dropped), c.delivery(), c.dropReasons().String(),
	}
}

// dropReasons lists withheld deliveries apart from refused publishes.
func (c *clientEntry) dropReasons() counts {
	all := counts{"withheld": c.Withheld}
	maps.Copy(all, c.Lost)
	all["not_authorized"] -= c.Withheld
	maps.DeleteFunc(all, func(_ string, n int64) bool { return n == 0 })
	return all
}

// counts maps names to counters.
type counts map[string]int64

// String lists the largest first.
func (c counts) String() string {
	names := slices.SortedFunc(maps.Keys(c), func(a, b string) int { return cmp.Or(cmp.Compare(c[b], c[a]), strings.Compare(a, b)) })
	for i, name := range names {
		names[i] = digits(c[name]) + " " + name
	}
	return strings.Join(names, ", ")
}

// delivery is how long the client takes to acknowledge, "" if that is not known.
func (c *clientEntry) delivery() string {
	if c.DeliverySeconds == 0 {
		return ""
	}
	return time.Duration(c.DeliverySeconds * float64(time.Second)).Round(100 * time.Microsecond).String()
}

// clientPath is the path of one client.
func clientPath(id string) string {
	if id == "." || id == ".." {
		return "/clients/" + strings.ReplaceAll(id, ".", "%2E") // plain dots would be resolved as path segments
	}
	return "/clients/" + url.PathEscape(id)
}

func newShowClient(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("show CLIENT", "Show the details of a client", "", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var v json.RawMessage
			if err := api.call(ctx, http.MethodGet, clientPath(args[0]), nil, nil, &v); isNotFound(err) {
				return fmt.Errorf("%w; to see why a client disconnected or was refused, use linnet connections --search CLIENT", err)
			} else if err != nil {
				return err
			}
			return showObject(std.Out, f.json, v)
		})
}

func newDisconnect() *cobra.Command {
	f, reason := &apiFlags{}, ""
	cmd := apiCommand("disconnect CLIENT", "Disconnect a client without deleting its session", "", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			return api.call(ctx, http.MethodPost, clientPath(args[0])+"/disconnect", nil, map[string]string{"reason": reason}, nil)
		})
	cmd.Flags().StringVar(&reason, "reason", "", "reason `text` to send to the client")
	return cmd
}

func newDeleteSession(std cli.Streams) *cobra.Command {
	f, offline := &clientFlags{}, false
	cmd := apiCommand("delete [CLIENT...]", "Delete sessions, with their subscriptions and queued messages",
		"Permanently delete the named sessions, or all sessions that match the flags.\n"+
			"Their clients are disconnected, and their subscriptions and queued messages are\n"+
			"deleted. With flags, the command asks for confirmation even in a script.", &f.apiFlags, 0, math.MaxInt,
		func(ctx context.Context, api *apiClient, args []string) error {
			connected := ""
			if offline {
				connected = "false"
			}
			query := f.query(connected)
			if (len(query) == 0) == (len(args) == 0) {
				return cli.Usagef("pass either client IDs, or select sessions with --search, --username, --listener or --offline")
			}
			if len(args) > 0 {
				return deleteSessions(ctx, api, args)
			}
			api.insistOn(apitypes.SessionsDeleted)
			return api.deleteAndReport(ctx, std, "/clients", query, "session")
		})
	f.selectors(cmd)
	cmd.Flags().BoolVar(&offline, "offline", false, "only offline sessions")
	return asking(cmd)
}

func deleteSessions(ctx context.Context, api *apiClient, ids []string) error {
	if len(ids) == 1 {
		return api.call(ctx, http.MethodDelete, clientPath(ids[0]), nil, nil, nil)
	}
	var failed error
	for _, id := range ids {
		if err := api.call(ctx, http.MethodDelete, clientPath(id), nil, nil, nil); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", printable(id), err))
		}
	}
	return failed
}
