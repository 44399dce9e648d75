package pubsub

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// subFlags are the flags of sub as they were given.
type subFlags struct {
	connectFlags
	decoding           decodeFlags
	filters            []string
	exclude            []string
	unsubscribe        []string
	unsubscribeProps   packets.Properties // properties of the UNSUBSCRIBE
	count              int
	seconds            int
	format             string
	since              string
	prefix             string // filter prefix that requests history
	verbose, noNewline bool
	noRetained         bool
	retainedOnly       bool
	retainAsPublished  bool
}

func NewSub(std cli.Streams) *cobra.Command {
	var f subFlags
	cmd := &cobra.Command{
		Use:   "sub -t filter [-t filter]...",
		Short: "Subscribe and print messages, like mosquitto_sub",
		Long: "Subscribe to topic filters and print each message on its own line.\n\n" +
			"The command exits with status 0 after -C messages, after -W seconds if -C is not\n" +
			"set, or on Ctrl-C. With --retained-only, it also exits when live messages are\n" +
			"arriving and no retained message has arrived for a second. It exits with status 1\n" +
			"if -W expires before -C messages arrive, or if the broker refuses the client.\n\n" +
			"If the connection is lost, the command reconnects. Retained messages and messages\n" +
			"replayed by --since are then received again.\n\nPlaceholders for -F: " + formatHelp,
		Args: cmdline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), cmd.Flags(), std) },
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.filters, "topic", "t", nil, "topic `filter` to subscribe to; can be repeated")
	flags.StringArrayVarP(&f.exclude, "filter-out", "T", nil, "do not print messages whose topic matches this `filter`")
	flags.StringArrayVarP(&f.unsubscribe, "unsubscribe", "U", nil, "topic `filter` to unsubscribe from first, when resuming a session")
	flags.StringVar(&f.since, "since", "", "first replay message history from a `time` such as 1h, 7d or \"2027-01-04 22:00\"; a plain number replays that many messages per topic")
	flags.IntVarP(&f.count, "count", "C", 0, "exit after this `number` of messages")
	cmdline.SecondsVarP(flags, &f.seconds, "timeout", "W", 0, "exit after this many `seconds`, or after a duration such as 5m")
	flags.StringVarP(&f.format, "format", "F", "", "output `format`; see the placeholders above")
	flags.BoolVarP(&f.verbose, "verbose", "v", false, "print the topic before the message")
	flags.BoolVarP(&f.noNewline, "no-eol", "N", false, "do not print a newline after each message")
	flags.BoolVarP(&f.noRetained, "no-retained", "R", false, "do not print previously retained messages")
	flags.BoolVar(&f.retainedOnly, "retained-only", false, "print only retained messages, then exit")
	flags.BoolVar(&f.retainAsPublished, "retain-as-published", false, "keep the retain flag as it was published (MQTT 5)")
	f.decoding.register(flags)
	f.register(flags)
	return cmd
}

func (f *subFlags) run(ctx context.Context, flags *pflag.FlagSet, std cli.Streams) error {
	o, topic, err := f.options(flags)
	if err != nil {
		return err
	}
	if topic != "" {
		f.filters = append(f.filters, topic)
	}
	props, err := f.check(o.Version)
	if err != nil {
		return err
	}
	form, err := f.formatter()
	if err != nil {
		return err
	}
	decode, err := f.decoding.decoder(f.filters, std.Err)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	untilTimeout := ctx
	if f.seconds > 0 {
		var cancel context.CancelFunc
		untilTimeout, cancel = context.WithTimeout(ctx, time.Duration(f.seconds)*time.Second)
		defer cancel()
	}
	p := newPrinter(f, form, std.Out)
	o.Accept = func(pk *packets.Publish) bool { return p.print(decode(pk)) }
	sub := &subscriber{subFlags: f, options: o, props: props, printer: p, errOut: std.Err}
	return sub.run(untilTimeout, ctx)
}

// check validates the flags and returns the properties of the SUBSCRIBE.
func (f *subFlags) check(v packets.Version) (props packets.Properties, err error) {
	switch {
	case len(f.filters) == 0 && len(f.unsubscribe) == 0:
		return props, cli.Usagef("sub requires a topic filter: -t 'sensors/#'")
	case f.count < 0 || f.seconds < 0:
		return props, cli.Usagef("flags -C and -W must not be negative")
	case f.noRetained && f.retainedOnly:
		return props, cli.Usagef("flags -R and --retained-only cannot be used together")
	case f.retainAsPublished && v != packets.V5:
		return props, cli.Usagef("flag --retain-as-published requires MQTT 5 (-V 5)")
	}
	for _, list := range [][]string{f.filters, f.exclude, f.unsubscribe} {
		for _, filter := range list {
			if err := topics.ValidFilter(filter); err != nil {
				return props, cli.Usagef("topic filter %q: %w", filter, err)
			}
		}
	}
	if err := rejectUnusedPackets(f.properties, "connect", "subscribe", "unsubscribe", "will"); err != nil {
		return props, err
	}
	if err := applyProperties(f.properties, "unsubscribe", &f.unsubscribeProps, v); err != nil {
		return props, err
	}
	if err := applyProperties(f.properties, "subscribe", &props, v); err != nil {
		return props, err
	}
	err = f.requestHistory(&props, v)
	return props, err
}

// subscribe sends the subscriptions and reports those that were refused.
func (f *subFlags) subscribe(ctx context.Context, c *client.Client, props packets.Properties, errOut io.Writer) error {
	if len(f.unsubscribe) > 0 {
		if _, err := c.Unsubscribe(ctx, f.unsubscribeProps, f.unsubscribe...); err != nil {
			return fmt.Errorf("unsubscribe: %w", err)
		}
	}
	if len(f.filters) == 0 {
		return nil
	}
	subs := make([]packets.Subscription, len(f.filters))
	for i, filter := range f.filters {
		subs[i] = packets.Subscription{Filter: f.prefix + filter, QoS: byte(f.qos), RetainAsPublished: f.retainAsPublished}
	}
	codes, reason, err := c.SubscribeWithReason(ctx, props, subs...)
	if err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	refusals := 0
	for i, code := range codes {
		if code.Failed() {
			refusals++
		}
		if code.Failed() && !f.quiet {
			cli.Eprintf(errOut, "linnet: the broker refused the subscription to %q: %s\n", f.filters[i], code)
		}
		if !code.Failed() {
			f.debugf(errOut, "subscribed to %q with QoS %d", f.filters[i], code)
		}
	}
	if refusals > 0 && reason != "" && !f.quiet {
		cli.Eprintf(errOut, "linnet: reason from the broker: %q\n", reason)
	}
	if refusals == len(codes) {
		return withACLHint(fmt.Errorf("the broker refused every subscription: %w", codes[0]))
	}
	return nil
}

// newPrinter creates the message printer for sub.
func newPrinter(f *subFlags, form format, out io.Writer) *printer {
	return &printer{flags: f, form: form, out: output{bufio.NewWriter(out), cli.IsTerminal(out)}, done: make(chan struct{})}
}
