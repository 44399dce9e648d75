package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newWhy(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var client, topic, publisher string
	var qos, size int
	cmd := apiCommand("why --topic TOPIC [--client CLIENT]", "Diagnose whether a message would reach a client, and if not, why",
		"Check whether a message on a topic would reach a client right now, and show what\n"+
			"would prevent it. The exit status is 1 if the message would not be delivered.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			if topic == "" {
				return cli.Usagef("why requires --topic: %s", cmdline.WhyHint)
			}
			q := url.Values{"client_id": {client}, "topic": {topic}, "qos": {digits(qos)}, "size": {digits(size)}}
			set(q, "publisher", publisher)
			var raw json.RawMessage
			if err := api.call(ctx, http.MethodGet, "/why", q, nil, &raw); err != nil {
				return err
			}
			return showWhy(std.Out, f.json, raw)
		})
	cmd.Flags().StringVar(&client, "client", "", "`ID` of the receiving client (default: all subscribers)")
	cmd.Flags().StringVar(&topic, "topic", "", "`topic` of the message")
	cmd.Flags().StringVar(&publisher, "publisher", "", "`ID` of the publishing client, to check its permissions too")
	cmd.Flags().IntVarP(&qos, "qos", "q", 1, "`QoS` of the message")
	cmd.Flags().Var((*bytesize.Flag)(&size), "size", "payload `size`, such as 512 or 64KiB")
	completeClientIDs(cmd, f, 0, "client", "publisher")
	return cmd
}

func showWhy(out io.Writer, asJSON bool, raw json.RawMessage) error {
	var v apitypes.Why
	err := json.Unmarshal(raw, &v)
	if asJSON && err == nil {
		err = printJSON(out, raw)
	}
	width := len("subscription")
	for _, finding := range v.Findings {
		width = max(width, len(finding.Check))
	}
	for _, finding := range v.Findings {
		mark := "ok"
		if !finding.OK {
			mark = "NO"
		} else if finding.Warning {
			mark = "!!"
		}
		if err == nil && !asJSON {
			_, err = fmt.Fprintf(out, "%s  %-*s  %s\n", mark, width, finding.Check, printableText(timetext.Localize(finding.Text)))
		}
	}
	if err == nil && !asJSON {
		_, err = fmt.Fprintf(out, "=>  %s\n", strings.ReplaceAll(v.Verdict, "_", " "))
	}
	if err == nil && v.Verdict == "not_delivered" {
		return cli.ExitCode(cli.ExitFailed)
	}
	return err
}
