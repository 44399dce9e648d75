package manage

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// newTrace creates the command that watches packets and decisions.
func newTrace(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var client, user, ip, topic string
	var duration time.Duration
	var payload bool
	cmd := apiCommand("trace", "Trace the packets and routing decisions for a client or topic",
		"Trace the packets of a client, user or IP address, or the messages on topics that\n"+
			"match a filter, for the time given by --for. All given criteria must match. With\n"+
			"--json, print one JSON document per line. Tracing by topic alone inspects every\n"+
			"message, which slows the broker while the trace runs.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			if client == "" && user == "" && ip == "" && topic == "" {
				return cli.Usagef("specify what to trace with --client, --username, --ip or --topic")
			}
			if duration > time.Hour {
				return cli.Usagef("flag --for: a trace can run for at most 1h")
			}
			q := url.Values{"seconds": {strconv.Itoa(int(duration / time.Second))}}
			set(q, "client_id", client)
			set(q, "username", user)
			set(q, "ip", ip)
			set(q, "topic", topic)
			if payload {
				q.Set("payload", "true")
			}
			body, err := api.open(ctx, http.MethodGet, "/trace", q, http.NoBody, "")
			if err != nil {
				return err
			}
			defer func() { _ = body.Close() }() // read-only, so the error does not matter
			return showTrace(body, std, f.json)
		})
	cmd.Flags().StringVar(&client, "client", "", "trace the client with this `ID`")
	cmd.Flags().StringVarP(&user, "username", "u", "", "trace the clients of this `user`")
	cmd.Flags().StringVar(&ip, "ip", "", "trace the clients from this IP `address`")
	cmd.Flags().StringVarP(&topic, "topic", "t", "", "trace the messages that match this topic `filter`")
	cmdline.DurationVar(cmd.Flags(), &duration, "for", time.Minute, "`duration` of the trace, at most 1h")
	cmd.Flags().BoolVar(&payload, "payload", false, "show payloads")
	completeClientIDs(cmd, f, 0, "client")
	return cmd
}

// showTrace prints steps until the stream ends, and says why it ended.
func showTrace(stream io.Reader, std cli.Streams, asJSON bool) error {
	lines := bufio.NewScanner(stream)
	lines.Buffer(nil, 64<<20)
	event := ""
	for lines.Scan() {
		key, value, _ := strings.Cut(lines.Text(), ": ")
		switch {
		case key == "event":
			event = value
		case key != "data" || event == "ready":
		case event == "cut":
			var end struct{ Reason, Code string }
			if err := json.Unmarshal([]byte(value), &end); err != nil {
				return err
			}
			if end.Code == "finished" {
				return nil
			}
			return fmt.Errorf("trace: %s", end.Reason)
		case asJSON:
			if _, err := fmt.Fprintln(std.Out, value); err != nil {
				return err
			}
		default:
			if err := showStep(std.Out, value); err != nil {
				return err
			}
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("trace: %w", err)
	}
	return fmt.Errorf("trace: the broker closed the connection")
}

func showStep(out io.Writer, text string) error {
	var s apitypes.TraceStep
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return err
	}
	var b strings.Builder
	b.WriteString(s.At.Local().Format("15:04:05.000000"))
	fmt.Fprintf(&b, "  %s  %-12s", printable(s.ClientID), s.Step)
	for _, word := range []string{s.Packet, s.Topic, strings.Join(s.Filters, " ")} {
		if word != "" {
			b.WriteString("  " + printable(word))
		}
	}
	if s.QoS != nil {
		fmt.Fprintf(&b, "  q%d, %d bytes", *s.QoS, s.Bytes)
	}
	if s.PacketID != 0 {
		fmt.Fprintf(&b, "  id %d", s.PacketID)
	}
	if s.Matched != nil {
		fmt.Fprintf(&b, "  %d subscriptions match", *s.Matched)
	}
	if s.Reason != "" {
		b.WriteString("  " + printableText(s.Reason))
	}
	if len(s.Payload) > 0 {
		b.WriteString("  " + printable(string(s.Payload)))
	}
	_, err := fmt.Fprintln(out, b.String())
	return err
}
