package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/listeners/quic"
	"github.com/linnetmq/linnet/packets"
)

func newHealthcheck() *cobra.Command {
	var url, data string
	var timeout, wait time.Duration
	var server tlsFlags
	cmd := &cobra.Command{
		Use:   "healthcheck [URL or host:port]",
		Short: "Check that a broker responds; exit with status 0 if it does, otherwise 1",
		Long: "Connect to a broker and wait for its response. Any response to CONNECT counts as\n" +
			"healthy, including a refusal. With an http or https URL, the status must be 200.\n\n" +
			"Without an address, the command checks the management API of the local broker,\n" +
			"whose URL is in the data directory. If there is none, it checks mqtt://127.0.0.1:1883.\n" +
			"Use --data or LINNET_DATA_DIR to select the data directory. The default is linnet-data\n" +
			"in the current directory, or else the data directory of an installed broker.\n\n" +
			"With --wait, the command repeats the check until it succeeds. For a data directory,\n" +
			"it then requires that the broker is ready for clients.",
		Args: cmdline.AtMostOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				url = args[0]
			}
			isLocal := len(args) == 0 && !cmd.Flags().Changed("url")
			switch {
			case !isLocal && cmd.Flags().Changed("data"):
				return cli.Usagef("healthcheck: pass either an address or --data")
			case !strings.Contains(url, "://"):
				if _, _, err := net.SplitHostPort(url); err != nil {
					return cli.Usagef("healthcheck: %q is not a valid address; use a URL or host:port", url)
				}
				url = "mqtt://" + url
			}
			return repeatFor(cmd.Context(), wait, func(ctx context.Context) error {
				ctx, cancel := context.WithTimeout(ctx, timeout)
				defer cancel()
				if !isLocal {
					return healthcheck(ctx, url, "", &server)
				}
				dir := cmp.Or(data, config.FindData()) // a broker that is starting may not have created it yet
				api, err := os.ReadFile(filepath.Join(dir, datadir.URLFile))
				switch {
				case err == nil:
					return healthcheck(ctx, localHealthURL(string(api), wait > 0), filepath.Join(dir, datadir.CertificateFile), &server)
				case data != "": // another broker may be using the default port
					return fmt.Errorf("healthcheck: no broker with a management API is running in %s; start it, or pass its address", data)
				}
				return healthcheck(ctx, url, "", &server)
			})
		},
	}
	cmd.Flags().StringVar(&data, "data", "", "check the broker with this data `directory`")
	cmdline.DurationVar(cmd.Flags(), &wait, "wait", 0, "how long to wait for a broker that is starting, such as 30s")
	cmd.Flags().StringVarP(&url, "url", "L", "mqtt://127.0.0.1:1883", "`URL` of the broker or of its HTTP health endpoint")
	cmdline.DurationVar(cmd.Flags(), &timeout, "timeout", 5*time.Second, "how long to wait for a response")
	server.register(cmd.Flags())
	return cmd
}

// localHealthURL is where a management API reports that the broker is ready, or alive. On a port that is shared with a
// WebSocket listener, /healthz without "live" needs a cluster leader.
func localHealthURL(api string, ready bool) string {
	if ready {
		return strings.TrimSpace(api) + "/readyz"
	}
	return strings.TrimSpace(api) + "/healthz?live"
}

// repeatFor calls check until it succeeds, or has failed for the given time.
func repeatFor(ctx context.Context, wait time.Duration, check func(context.Context) error) error {
	const pause = 100 * time.Millisecond
	began := time.Now()
	for {
		err := check(ctx)
		switch {
		case err == nil || wait <= 0:
			return err
		case time.Since(began) >= wait || !retry.Wait(ctx.Done(), pause):
			return fmt.Errorf("%w (waited for %s)", err, time.Since(began).Round(pause))
		}
	}
}

func healthcheck(ctx context.Context, url, pinned string, server *tlsFlags) error {
	if strings.HasPrefix(url, "http://") || strings.HasPrefix(url, "https://") {
		return healthOverHTTP(ctx, url, pinned, server)
	}
	secure, err := server.config("")
	if err != nil {
		return fmt.Errorf("healthcheck: %w", err)
	}
	c, err := client.Dial(ctx, client.Options{URL: url, TLS: secure, DialQUIC: quic.Dial, Version: packets.V311, KeepAlive: -1})
	if _, refused := errors.AsType[*client.RefusedError](err); refused {
		return nil
	}
	if err != nil {
		return fmt.Errorf("healthcheck: %w", err)
	}
	return c.Disconnect(ctx, packets.CodeNormalDisconnection)
}

func healthOverHTTP(ctx context.Context, url, pinned string, server *tlsFlags) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return cli.Usagef("healthcheck: %w", err)
	}
	client, err := server.client(req.URL.Scheme == "https", pinned)
	if err != nil {
		return fmt.Errorf("healthcheck: %w", err)
	}
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("healthcheck: %w", err)
	}
	if err := resp.Body.Close(); err != nil {
		return fmt.Errorf("healthcheck: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("healthcheck: %s returned %s", url, resp.Status)
	}
	return nil
}
