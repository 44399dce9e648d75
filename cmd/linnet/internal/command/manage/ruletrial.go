package manage

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ruleTrial holds the arguments of "rules try".
type ruleTrial struct {
	apiFlags
	std             cli.Streams
	local           TryRules
	file, name, hex string
	message         apitypes.RuleMessage
	listen          time.Duration
	steps           bool
}

// setProperty returns the function for a flag that sets a User Property of the message.
func (t *ruleTrial) setProperty(key string) func(string) error {
	return func(value string) error {
		if t.message.User == nil {
			t.message.User = new([]apitypes.RuleProperty)
		}
		*t.message.User = append(*t.message.User, apitypes.RuleProperty{Key: key, Value: value})
		return nil
	}
}

// maxListen is how long a broker waits for messages at most.
const maxListen = 8 * time.Second

func newTryRules(std cli.Streams, local TryRules) *cobra.Command {
	t := &ruleTrial{std: std, local: local}
	cmd := apiCommand("try", "Test rules against messages, step by step",
		"Evaluate rules against messages and show the value of each step. Nothing is\n"+
			"published.\n\n"+
			"With --config, test the rules in a file, including disabled ones. With --topic,\n"+
			"test a single message. With both flags, no broker is needed. Without --topic, the\n"+
			"messages come from the running broker: retained messages on the rules' topics,\n"+
			"the last messages that its rules processed, and any that arrive during --listen.\n\n"+
			"Without these flags, show how the running rules evaluated their last messages.", &t.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error { return t.run(ctx, api) })
	flags, m := cmd.Flags(), &t.message
	flags.StringVarP(&t.file, "config", "c", "", "configuration `file` with the rules to test")
	flags.StringVar(&t.name, "rule", "", "test only the rule with this `name`")
	flags.StringVarP(&m.Topic, "topic", "t", "", "`topic` of the message")
	flags.StringVarP(&m.Payload, "message", "m", "", "`payload` of the message")
	flags.StringVar(&t.hex, "hex", "", "payload as hexadecimal `digits`")
	flags.StringVar(&m.ClientID, "client", "", "`ID` of the publishing client")
	flags.StringVarP(&m.Username, "username", "u", "", "user `name` of the publishing client")
	flags.Uint8VarP(&m.QoS, "qos", "q", 0, "`QoS` of the message")
	flags.BoolVarP(&m.Retain, "retain", "r", false, "set the retain flag")
	flags.Func("event", "`outcome` for a rule with events: acknowledged or dropped", t.setProperty(mqtt.OutcomeEventProperty))
	flags.Func("receiver", "`ID` of the client that the outcome is about", t.setProperty(mqtt.OutcomeReceiverProperty))
	flags.Func("reason", "`reason` why the message was dropped, such as expired", t.setProperty(mqtt.OutcomeReasonProperty))
	cmdline.DurationVar(flags, &t.listen, "listen", 0, "`duration` to wait for new messages, at most 8s")
	flags.BoolVar(&t.steps, "steps", true, "show the value of each step")
	ask := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		raw, err := hex.DecodeString(strings.TrimPrefix(t.hex, "0x")) // the results show payloads with this prefix
		switch m.Base64 = base64.StdEncoding.EncodeToString(raw); {
		case err != nil || t.hex != "" && m.Payload != "":
			return cli.Usagef("rules try: --hex requires two hexadecimal digits per byte, without spaces, and cannot be used with --message")
		case m.Topic == "" && t.hex+m.Payload != "":
			return cli.Usagef("rules try: a message requires --topic")
		case t.listen > maxListen:
			return cli.Usagef("rules try: --listen must be at most %s", maxListen)
		case t.file != "" && m.Topic != "":
			return t.run(cmd.Context(), nil)
		}
		return ask(cmd, args)
	}
	return cmd
}

// run performs the dry run. api may be nil if both a file and a message are given.
func (t *ruleTrial) run(ctx context.Context, api *apiClient) (err error) {
	request := apitypes.RuleTrial{Name: t.name, Listen: int((t.listen + time.Second - 1) / time.Second)}
	if t.message.Topic != "" {
		request.Messages = []apitypes.RuleMessage{t.message}
	}
	var outcomes []apitypes.RuleOutcome
	switch {
	case t.file != "":
		outcomes, err = t.local(t.file, t.name, func(filters []string) ([]apitypes.RuleMessage, error) {
			if request.Messages != nil {
				return request.Messages, nil
			}
			return api.lastMessages(ctx, filters, request.Listen)
		})
	case request.Messages == nil && request.Listen == 0 && t.name == "":
		outcomes, err = api.recentOutcomes(ctx)
	default:
		outcomes, err = api.trial(ctx, &request)
	}
	if err != nil {
		return err
	}
	if len(outcomes) == 0 {
		_, err := fmt.Fprintln(t.std.Err, "Nothing to test: there are no rules, or no recent messages on their topics. Wait for messages with --listen 5s, "+
			"or pass one with --topic and --message.")
		return err
	}
	return t.show(outcomes)
}

func (c *apiClient) recentOutcomes(ctx context.Context) (recent []apitypes.RuleOutcome, err error) {
	list, err := c.rules(ctx)
	for i := range list {
		recent = append(recent, list[i].Recent...)
	}
	return recent, err
}

func (c *apiClient) trial(ctx context.Context, t *apitypes.RuleTrial) ([]apitypes.RuleOutcome, error) {
	var result apitypes.RuleTrialResult
	if err := c.call(ctx, http.MethodPost, "/rules/trial", nil, t, &result); err != nil {
		return nil, err
	}
	var errs []error
	for _, m := range result.Mistakes {
		errs = append(errs, errors.New(strings.TrimPrefix(m.Key+": ", ": ")+m.Message))
	}
	return result.Outcomes, errors.Join(errs...)
}

// lastMessages asks the broker for the last messages of some filters, by trying a pass-all rule for
// each.
func (c *apiClient) lastMessages(ctx context.Context, filters []string, listen int) ([]apitypes.RuleMessage, error) {
	rules := make([]map[string][]string, len(filters))
	for i := range filters {
		rules[i] = map[string][]string{"filters": filters[i : i+1]}
	}
	text, err := json.Marshal(rules)
	if err != nil || len(rules) == 0 {
		return nil, err
	}
	outcomes, err := c.trial(ctx, &apitypes.RuleTrial{YAML: string(text), Listen: listen})
	var all []apitypes.RuleMessage
	seen := make(map[string]bool)
	for i := range outcomes {
		m := outcomes[i].Message
		if key := m.At.String() + m.Topic; !seen[key] {
			all, seen[key] = append(all, m), true
		}
	}
	slices.SortStableFunc(all, func(a, b apitypes.RuleMessage) int { return a.At.Compare(b.At) })
	return all, err
}

func (t *ruleTrial) show(outcomes []apitypes.RuleOutcome) error {
	table := newTable(t.std.Out, t.json, "RULE", "MESSAGE", "RESULT", "OUTPUT", "WHY")
	for i := range outcomes {
		o := &outcomes[i]
		makes := make([]string, len(o.Makes))
		for i := range o.Makes {
			created := &o.Makes[i]
			makes[i] = strings.TrimPrefix(created.Bridge+": ", ": ") + created.Topic + " " + created.Payload
			if created.Alarm {
				makes[i] = "alarm: " + created.Payload
			}
		}
		if err := table.row(o, o.Rule, messageLine(&o.Message), strings.ReplaceAll(o.Result, "_", " "), strings.Join(makes, "; "), o.Why); err != nil {
			return err
		}
	}
	if err := table.flush(); err != nil || t.json || !t.steps {
		return err
	}
	return showSteps(t.std.Out, outcomes)
}

func showSteps(out io.Writer, outcomes []apitypes.RuleOutcome) error {
	var text strings.Builder
	for i := range outcomes {
		o := &outcomes[i]
		if len(o.Steps) > 0 {
			fmt.Fprintf(&text, "\n%s, %s at %s\n", o.Rule, printable(messageLine(&o.Message)), o.Message.At.Local().Format(time.TimeOnly))
		}
		for _, s := range o.Steps {
			result := "is " + s.Value
			if s.Error != "" {
				result = "fails: " + s.Error
			}
			fmt.Fprintf(&text, "  %-6s %s%s  %s\n", s.Key, strings.Repeat("  ", min(s.Depth, 10)), printable(s.Expression), printable(result))
		}
	}
	_, err := io.WriteString(out, text.String())
	return err
}
