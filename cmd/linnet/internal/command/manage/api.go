package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Timeouts for a query, other than a stream, and for an action, which may be a reload or a copy of a large
// store on a slow disk.
const (
	queryTimeout  = 30 * time.Second
	actionTimeout = 24 * time.Hour
)

// apiFlags specify the management API's address and the credentials for it.
type apiFlags struct {
	url, key, keyFile, data string
	tls                     tlsFlags
	json                    bool
	localOnly               bool // ignore the environment, which may describe another broker
}

func (f *apiFlags) getenv(name string) string {
	if f.localOnly {
		return ""
	}
	return os.Getenv(name)
}

func (f *apiFlags) register(to *pflag.FlagSet) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringVar(&f.url, "api", "", "`URL` of the management API (default: $LINNET_API, or the URL recorded in the data directory)")
	flags.StringVar(&f.key, "api-key", "", "API `key` (default: $LINNET_API_KEY, or the admin secret in the data directory)")
	flags.StringVar(&f.keyFile, "api-key-file", "", "read the API key from the first line of this `file`")
	f.tls.register(flags)
	flags.StringVar(&f.data, "data", config.FindData(), "the broker's data `directory`, used to find the API URL and the admin secret")
	flags.BoolVar(&f.json, "json", false, "print JSON; lists have one entry per line")
	flags.VisitAll(func(flag *pflag.Flag) { flag.Annotations = map[string][]string{cmdline.APIFlag: nil} })
	to.AddFlagSet(flags)
}

// client finds the API: flags override the environment, which overrides the data directory.
//
// If none of them has a URL, an API key is sent to the default address, since its user may have no access to the
// data directory. The admin secret is not: the directory's broker is not there, and another program may be.
func (f *apiFlags) client() (*apiClient, error) {
	c, pinned := &apiClient{base: cmp.Or(f.url, f.getenv("LINNET_API")), asker: new(asker)}, ""
	if c.base == "" {
		text, err := os.ReadFile(filepath.Join(f.data, datadir.URLFile))
		switch c.dataDir = f.data; {
		case len(text) > 0: // the file is empty for a moment while it is written
			c.base, pinned = strings.TrimSpace(string(text)), filepath.Join(f.data, datadir.CertificateFile)
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return nil, fmt.Errorf("cannot find the management API: %w", err)
		case f.hasKey():
			c.base = "http://" + config.DefaultAdmin
		default:
			c.unresolved = f
			return c, f.credentials(c)
		}
	}
	c.base = strings.TrimSuffix(c.base, "/")
	u, err := url.Parse(c.base)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, cli.Usagef("%q is not a valid management API URL; use a URL such as http://127.0.0.1:8081", c.base)
	}
	if c.http, err = f.tls.client(u.Scheme == "https", pinned); err != nil {
		return nil, err
	}
	return c, f.credentials(c)
}

// hasKey reports whether an API key is used instead of the admin secret.
func (f *apiFlags) hasKey() bool {
	return f.keyFile != "" || f.key != "" || f.getenv("LINNET_API_KEY") != ""
}

// announceTimeout is how long a request waits for a running broker to record its URL, which is missing while it
// starts, restarts or changes its role in a cluster.
const announceTimeout = 5 * time.Second

// resolve looks for the URL of the API again, if it is not known.
func (c *apiClient) resolve(ctx context.Context) error {
	for end := time.Now().Add(announceTimeout); c.unresolved != nil; {
		next, err := c.unresolved.client()
		switch {
		case err != nil:
			return err
		case next.unresolved == nil:
			c.base, c.secret, c.http, c.unresolved = next.base, next.secret, next.http, nil
		case !datadir.MayBeInUse(c.dataDir):
			return c.noBroker()
		case time.Now().After(end) || !retry.Wait(ctx.Done(), restartPollInterval):
			return fmt.Errorf("no management API is recorded in the data directory %s: the broker is stopped or still starting, "+
				"or its API is disabled; check its log, or pass --api", c.dataDir)
		}
	}
	return nil
}

const noBrokerRemedy = "start one, or pass --data or --api"

func (c *apiClient) noBroker() error {
	return fmt.Errorf("no broker is running with the data directory %s; %s", c.dataDir, noBrokerRemedy)
}

// unreachable explains a request that got no response.
func (c *apiClient) unreachable(err error) error {
	dial, ok := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w; the broker may be overloaded, or out of open files; see its log", err)
	case !ok || !errors.Is(err, syserr.ECONNREFUSED):
		return fmt.Errorf("%w; check that the broker is running and that this is its management API", err)
	case c.dataDir != "":
		return fmt.Errorf("no broker is running with the data directory %s (%w); %s", c.dataDir, dial, noBrokerRemedy)
	}
	return fmt.Errorf("no broker is running at %s (%w); start one, or check --api and LINNET_API", c.base, dial.Err)
}

// refresh returns the client for a restarted broker. An API that was found through the data directory may now
// be on another port, and a node that joins a cluster gets the cluster's secret.
func (f *apiFlags) refresh(c *apiClient) *apiClient {
	next := *c
	if f.url == "" && f.getenv("LINNET_API") == "" {
		if text, err := os.ReadFile(filepath.Join(f.data, datadir.URLFile)); err == nil {
			next.base = strings.TrimSpace(string(text))
		} else if next.secret != "" { // the broker has given up its address
			next.unresolved = f
		}
	}
	if next.secret != "" {
		if text, err := os.ReadFile(filepath.Join(f.data, datadir.SecretFile)); err == nil {
			next.secret = strings.TrimSpace(string(text))
		}
	}
	return &next
}

func (f *apiFlags) credentials(c *apiClient) error {
	if f.keyFile != "" {
		text, err := textfile.Read(f.keyFile)
		if err != nil {
			return fmt.Errorf("cannot read the API key: %w", err)
		}
		line, _, _ := strings.Cut(string(text), "\n")
		c.key = strings.TrimSpace(line)
		return nil
	}
	if c.key = cmp.Or(f.key, f.getenv("LINNET_API_KEY")); c.key != "" {
		return nil
	}
	path := filepath.Join(f.data, datadir.SecretFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if f.url != "" || f.getenv("LINNET_API") != "" {
			source := "--api"
			if f.url == "" {
				source = "LINNET_API"
			}
			return fmt.Errorf("%s requires credentials; pass --api-key or --api-key-file, or pass the broker's data directory with --data", source)
		}
		return fmt.Errorf("no broker is running with the data directory %s; start one, pass its data directory with --data, or pass --api and --api-key for a remote broker", f.data)
	}
	if err != nil {
		return fmt.Errorf("no credentials for the management API (%w); pass --api-key, set LINNET_API_KEY, or pass the broker's data directory with --data", err)
	}
	c.secret = strings.TrimSpace(string(text))
	return nil
}

// apiClient is a client of the management API.
type apiClient struct {
	base, key, secret string
	http              *http.Client
	dataDir           string    // where the URL was looked for; "" if the user gave one
	unresolved        *apiFlags // not nil while dataDir has no URL; see resolve

	warnings []string // about the changes so far
	asker    *asker
}

// apiError is an error response from the API.
type apiError struct {
	status int
	text   string
	code   string // see apitypes.CodeHeader

	effects      []apitypes.Effect // with apitypes.CodeUnconfirmed
	confirmation string
}

// Error returns the API's message.
func (e *apiError) Error() string { return e.text }

// call sends a request. If in is not nil, it is sent as JSON. If out is not nil, the response is decoded into
// it.
func (c *apiClient) call(ctx context.Context, method, path string, query url.Values, in, out any) error {
	timeout := actionTimeout
	if method == http.MethodGet {
		timeout = queryTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var body io.Reader = http.NoBody
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(b)
	}
	answer, err := c.open(ctx, method, path, query, body, "application/json")
	if err != nil {
		return err
	}
	defer func() { _ = answer.Close() }() // read-only, so the error does not matter
	if out == nil {
		return nil
	}
	output, prints := out.(jsonOutput)
	if prints {
		out = new(json.RawMessage)
	}
	if err := json.NewDecoder(answer).Decode(out); err != nil {
		return fmt.Errorf("invalid response from %s: %w", c.base, err)
	}
	if prints {
		return printJSON(output.to, out)
	}
	return nil
}

// open sends a request and returns the body of a successful response, which the
// caller closes.
func (c *apiClient) open(ctx context.Context, method, path string, query url.Values, body io.Reader, kind string) (io.ReadCloser, error) {
	header := http.Header{}
	if body != http.NoBody {
		header.Set("Content-Type", kind)
	}
	resp, err := c.send(ctx, method, path, query, body, header)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// send is like open, with the headers of the request and of the response.
func (c *apiClient) send(ctx context.Context, method, path string, query url.Values, body io.Reader, header http.Header) (resp *http.Response, err error) {
	text, isText := body.(*bytes.Reader)
	if method == http.MethodGet || !isText && body != http.NoBody { // the sender of a stream calls confirmed itself
		return c.sendTo(ctx, method, "/api/v1"+path, query, body, header)
	}
	err = c.confirmed(func() (err error) {
		if isText {
			body = new(*text) // from the beginning
		}
		resp, err = c.sendTo(ctx, method, "/api/v1"+path, query, body, header.Clone()) //nolint:bodyclose // the caller does
		return err
	})
	return resp, err
}

// sendTo is like send, for a path that starts at the server's root.
func (c *apiClient) sendTo(ctx context.Context, method, path string, query url.Values, body io.Reader, header http.Header) (*http.Response, error) {
	if err := c.resolve(ctx); err != nil {
		return nil, err
	}
	// A crash leaves the URL in the data directory, and another program may now listen there.
	if c.secret != "" && c.dataDir != "" && datadir.Crashed(c.dataDir) {
		return nil, c.noBroker()
	}
	target := c.base + path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	r, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	r.Header = header
	r.Header.Set("User-Agent", "linnet/"+cli.Release())
	if method != http.MethodGet && c.asker.header != "" {
		r.Header.Set(apitypes.ConfirmHeader, c.asker.header)
	}
	if c.key != "" {
		r.Header.Set("Authorization", "Bearer "+c.key)
	} else {
		r.SetBasicAuth("admin", c.secret)
	}
	resp, err := c.http.Do(r)
	if err != nil {
		return nil, c.unreachable(err)
	}
	if warnings := apitypes.WarningsIn(resp.Header); warnings != nil {
		c.warnings = append(c.warnings, warnings...)
	}
	if resp.StatusCode < http.StatusMultipleChoices {
		return resp, nil
	}
	defer func() { _ = resp.Body.Close() }() // the response has the error to report
	return nil, errorFrom(resp)
}

// errorFrom reads an RFC 9457 problem document.
func errorFrom(resp *http.Response) error {
	var p struct {
		Detail       string
		Errors       []struct{ Message, Location string }
		Effects      []apitypes.Effect
		Confirmation string
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil || json.Unmarshal(text, &p) != nil || p.Detail == "" {
		p.Detail = strings.ToLower(http.StatusText(resp.StatusCode))
		if line, _, _ := strings.Cut(string(text), "\n"); line != "" && strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain") {
			p.Detail = textfile.Excerpt(line, 200) + "; is this the management API?" // another server, or port
		}
	}
	for _, e := range p.Errors {
		p.Detail += "; " + strings.TrimSpace(e.Location+" "+e.Message)
	}
	switch resp.StatusCode {
	case http.StatusUnauthorized:
		if !strings.Contains(resp.Header.Get("WWW-Authenticate"), "invalid_token") { // the API explains why it rejects a JWT
			p.Detail = "the management API rejected the credentials; check --api-key and --data"
		}
	case http.StatusUnprocessableEntity:
		return cli.WrongUsage(&apiError{status: resp.StatusCode, text: p.Detail, code: resp.Header.Get(apitypes.CodeHeader)})
	}
	return &apiError{resp.StatusCode, p.Detail, resp.Header.Get(apitypes.CodeHeader), p.Effects, p.Confirmation}
}

func isNotFound(err error) bool { return hasStatus(err, http.StatusNotFound) }

func hasStatus(err error, status int) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && e.status == status
}
