package pubsub

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
)

// The exponential backoff before sub reconnects.
const (
	firstPause   = 250 * time.Millisecond
	longestPause = 30 * time.Second
)

// transientCodes are the transient Reason Codes, after which another connection may succeed.
var transientCodes = []packets.Code{
	packets.ErrServerShuttingDown, packets.ErrServerUnavailable, packets.ErrServerBusy, packets.ErrKeepAliveTimeout,
	packets.ErrConnectionRateExceeded,
}

// isTransient reports whether reconnecting may succeed after a connection was lost or failed. After any other
// response, reconnecting would only get the same response, or take the session over from its current client.
func isTransient(err error) bool {
	code, answered := errors.AsType[packets.Code](err)
	return !answered || slices.Contains(transientCodes, code)
}

// subscriber receives messages over one connection after another.
type subscriber struct {
	*subFlags
	options client.Options
	props   packets.Properties // of SUBSCRIBE
	printer *printer
	errOut  io.Writer
}

// run prints messages until there are enough, ctx ends or the server rejects the client. It reconnects after
// a lost connection. ctx also ends with -W; interrupted ends only when the user stops the command.
func (f *subscriber) run(ctx, interrupted context.Context) error {
	c, err := dial(interrupted, f.options)
	if err != nil {
		return err
	}
	if err := f.subscribe(interrupted, c, f.props, f.errOut); err != nil {
		return errors.Join(err, disconnect(c))
	}
	for {
		select {
		case <-f.printer.enough:
			return errors.Join(f.printer.err(), disconnect(c))
		case <-ctx.Done():
			return errors.Join(f.timeoutError(interrupted), disconnect(c))
		case <-c.Done():
		}
		err := c.Err()
		if err := c.Close(); err != nil { // nothing is printed after it
			return err
		}
		if c, err = f.reconnect(ctx, err); err != nil {
			return err
		}
		if c == nil {
			return f.timeoutError(interrupted)
		}
	}
}

// reconnect connects and subscribes once more after a connection was lost. It returns
// neither a client nor an error when ctx ends, or when enough was printed already.
func (f *subscriber) reconnect(ctx context.Context, lost error) (*client.Client, error) {
	unfinished := false // a SUBSCRIBE may have been lost in a session that is there now
	pauses := retry.Backoff{First: firstPause, Longest: longestPause}
	for {
		select {
		case <-f.printer.enough:
			return nil, f.printer.err()
		default:
		}
		if !isTransient(lost) {
			return nil, lost
		}
		wait := pauses.Next()
		if !f.quiet {
			cli.Eprintf(f.errOut, "linnet: %v; connecting again in %s\n", lost, wait)
		}
		if !retry.Wait(ctx.Done(), wait) {
			return nil, nil
		}
		f.printer.stale = time.Time{} // retained messages are sent again
		c, err := dial(ctx, f.options)
		if err == nil && (unfinished || !c.Connack().SessionPresent) { // otherwise the server has the subscriptions
			if err = f.subscribe(ctx, c, f.props, f.errOut); err != nil {
				unfinished = true
				err = errors.Join(err, disconnect(c))
			}
		}
		switch {
		case ctx.Err() != nil && err != nil:
			return nil, nil
		case err != nil:
			lost = err
			continue
		case !f.quiet:
			cli.Eprintf(f.errOut, "linnet: connected again\n")
		}
		return c, nil
	}
}

// timeoutError is the error of -W before -C messages have come; nil if the user has
// ended the command, or enough have come.
func (f *subscriber) timeoutError(interrupted context.Context) error {
	if n := f.printer.printed.Load(); interrupted.Err() == nil && n < int64(f.count) {
		return fmt.Errorf("%d seconds are over, and %d of %d messages have come", f.seconds, n, f.count)
	}
	return nil
}

// disconnect ends a connection with DISCONNECT. It is no error if the server was first.
func disconnect(c *client.Client) error {
	timeoutCtx, cancel := context.WithTimeout(context.Background(), disconnectTimeout)
	defer cancel()
	err := c.Disconnect(timeoutCtx, packets.CodeNormalDisconnection)
	if _, ended := errors.AsType[*client.DisconnectedError](err); ended {
		return nil
	}
	return err
}
