package pubsub

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/duration"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// pubFlags are the flags of pub as they were given.
type pubFlags struct {
	connectFlags
	topic, message, file string
	lines, stdin, null   bool
	retain               bool
	repeat               int
	delay                seconds
}

// seconds is a flag value: a duration, or a number of seconds as in mosquitto_pub.
type seconds time.Duration

// Set reads the value.
func (s *seconds) Set(text string) error {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		text += "s"
	}
	return (*duration.Flag)(s).Set(text)
}

// String formats the value as a duration.
func (s *seconds) String() string { return time.Duration(*s).String() }

// Type returns the type name shown in the help.
func (s *seconds) Type() string { return "duration" }

func NewPub(std cli.Streams) *cobra.Command {
	var f pubFlags
	cmd := &cobra.Command{
		Use:   "pub -t topic [-m message | -f file | -l | -s | -n]",
		Short: "Publish messages, like mosquitto_pub",
		Long: "Publish to a topic. The payload comes from the command line (-m), a file (-f),\n" +
			"each line of standard input (-l) or all of standard input (-s). Use -n for an\n" +
			"empty payload, which together with -r clears a retained message.\n\n" +
			"The exit status is 0 once the broker has acknowledged every QoS 1 and 2 message.",
		Args: cmdline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), cmd.Flags(), std) },
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.topic, "topic", "t", "", "`topic` to publish to")
	flags.StringVarP(&f.message, "message", "m", "", "`message` to publish")
	flags.StringVarP(&f.file, "file", "f", "", "publish the contents of this `file`")
	flags.BoolVarP(&f.lines, "stdin-line", "l", false, "publish each line of standard input as a message")
	flags.BoolVarP(&f.stdin, "stdin-file", "s", false, "publish all of standard input as one message")
	flags.BoolVarP(&f.null, "null-message", "n", false, "publish an empty message")
	flags.BoolVarP(&f.retain, "retain", "r", false, "retain the message for future subscribers")
	flags.IntVar(&f.repeat, "repeat", 1, "publish the message this `number` of times")
	flags.Var(&f.delay, "repeat-delay", "delay between repeated messages, in seconds or as a duration such as 500ms")
	f.register(flags)
	return cmd
}

func (f *pubFlags) run(ctx context.Context, flags *pflag.FlagSet, std cli.Streams) error {
	o, topic, err := f.options(flags)
	if err != nil {
		return err
	}
	pk, err := f.publish(topic, o.Version)
	if err != nil {
		return err
	}
	if err := f.checkSource(flags); err != nil {
		return err
	}
	c, err := dial(ctx, o)
	if err != nil {
		return err
	}
	f.debugf(std.Err, "connected")
	err = f.send(ctx, c, pk, std)
	if err != nil {
		return errors.Join(withVersionHint(withACLHint(err), o.Version), c.Close())
	}
	if f.qos > 0 {
		f.debugf(std.Err, "the broker has acknowledged every message")
	}
	timeoutCtx, cancel := context.WithTimeout(ctx, disconnectTimeout)
	defer cancel()
	return withVersionHint(c.Disconnect(timeoutCtx, packets.CodeNormalDisconnection), o.Version)
}

// withVersionHint explains a connection that was closed while publishing, which is how MQTT 3 refuses a message.
func withVersionHint(err error, v packets.Version) error {
	if _, broken := errors.AsType[*net.OpError](err); v != packets.V5 && (broken || errors.Is(err, client.ErrClosedByServer)) {
		return fmt.Errorf("%w; the message may be too large or not allowed; with -V 5, the broker can give the reason", err)
	}
	return err
}

// disconnectTimeout is how long the broker may take to close the connection.
const disconnectTimeout = 2 * time.Second

// publish builds the packet without its payload.
func (f *pubFlags) publish(urlTopic string, v packets.Version) (*packets.Publish, error) {
	pk := &packets.Publish{Topic: f.topic, QoS: byte(f.qos), Retain: f.retain}
	if pk.Topic == "" {
		pk.Topic = urlTopic
	}
	if err := applyProperties(f.properties, "publish", &pk.Properties, v); err != nil {
		return nil, err
	}
	if err := rejectUnusedPackets(f.properties, "connect", "publish", "will"); err != nil {
		return nil, err
	}
	if pk.Topic == "" {
		return nil, cli.Usagef("pub requires a topic: -t topic")
	}
	if err := topics.ValidName(pk.Topic); err != nil {
		return nil, cli.Usagef("flag -t: %q: %w", pk.Topic, err)
	}
	return pk, nil
}

// checkSource checks that exactly one message source is given.
func (f *pubFlags) checkSource(flags *pflag.FlagSet) error {
	sources := 0
	for _, name := range []string{"message", "file", "stdin-line", "stdin-file", "null-message"} {
		if flags.Changed(name) {
			sources++
		}
	}
	switch {
	case sources != 1:
		return cli.Usagef("pub requires exactly one of -m text, -f file, -l, -s and -n")
	case f.repeat < 1:
		return cli.Usagef("flag --repeat: invalid count %d; use a positive number", f.repeat)
	}
	return nil
}

// send publishes the messages and waits for every acknowledgment.
func (f *pubFlags) send(ctx context.Context, c *client.Client, pk *packets.Publish, std cli.Streams) error {
	if f.lines {
		return f.sendLines(ctx, c, pk, std)
	}
	payload, err := f.payload(std.In)
	if err != nil {
		return err
	}
	pk.Payload = payload
	for i := range f.repeat {
		if i > 0 && !retry.Wait(ctx.Done(), time.Duration(f.delay)) {
			return context.Cause(ctx)
		}
		if err := c.Publish(ctx, pk); err != nil {
			return err
		}
		f.reportSent(std.Err, pk)
	}
	return nil
}

func (f *pubFlags) reportSent(errOut io.Writer, pk *packets.Publish) {
	f.debugf(errOut, "sent %d bytes to %q with QoS %d", len(pk.Payload), pk.Topic, pk.QoS)
}

// maxPayload is the largest Remaining Length.
const maxPayload = 1<<28 - 1

var errPayloadSize = errors.New("an MQTT message must be smaller than 256 MiB; send it in parts")

func (f *pubFlags) payload(in io.Reader) ([]byte, error) {
	switch {
	case f.null:
		return nil, nil
	case f.stdin:
		b, err := io.ReadAll(io.LimitReader(in, maxPayload+1))
		if len(b) > maxPayload {
			err = errPayloadSize
		}
		if err != nil {
			return nil, fmt.Errorf("read standard input: %w", err)
		}
		return b, nil
	case f.file != "":
		if info, err := os.Stat(f.file); err == nil && info.Size() > maxPayload {
			return nil, fmt.Errorf("read message: %s: %w", f.file, errPayloadSize)
		}
		b, err := os.ReadFile(f.file)
		if err != nil {
			return nil, fmt.Errorf("read message: %w", err)
		}
		return b, nil
	}
	return []byte(f.message), nil
}

// maxUnacked is how many lines may be sent before waiting for the acknowledgments of earlier ones.
const maxUnacked = 1024

// sendLines publishes line by line. It does not wait for one acknowledgment
// before it sends the next line, but for all of them at the end.
func (f *pubFlags) sendLines(ctx context.Context, c *client.Client, pk *packets.Publish, std cli.Streams) error {
	r := bufio.NewReader(std.In)
	var waiting []*client.Flow
	for {
		line, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) && len(line) == 0 {
			break
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read standard input: %w", err)
		}
		pk.Payload = trimNewline(line)
		flow, err := c.Start(ctx, pk)
		if err != nil {
			return err
		}
		f.reportSent(std.Err, pk)
		if waiting = append(waiting, flow); len(waiting) == maxUnacked {
			if waiting, err = awaitFlows(ctx, waiting, maxUnacked/2); err != nil {
				return err
			}
		}
	}
	_, err := awaitFlows(ctx, waiting, len(waiting))
	return err
}

// awaitFlows waits for the first n flows and returns the others.
func awaitFlows(ctx context.Context, flows []*client.Flow, n int) ([]*client.Flow, error) {
	for _, flow := range flows[:n] {
		if err := flow.Wait(ctx); err != nil {
			return nil, err
		}
	}
	return append(flows[:0], flows[n:]...), nil
}

func trimNewline(line []byte) []byte {
	if n := len(line); n > 0 && line[n-1] == '\n' {
		line = line[:n-1]
	}
	if n := len(line); n > 0 && line[n-1] == '\r' {
		line = line[:n-1]
	}
	return line
}
