package acme

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3"
	protocol "github.com/mholt/acmez/v3/acme"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/retry"
)

const (
	requestTimeout  = time.Minute
	orderTimeout    = 30 * time.Minute // in addition to dns_wait
	maxResponseSize = 1 << 20
	maxRetryAfter   = 24 * time.Hour
)

// client talks to the CA of one request, from one goroutine.
type client struct {
	request   *Request
	ca        *protocol.Client
	transport *transport
}

// transport limits the size of responses, and records how long the CA asks to wait (RFC 8555, 6.6).
type transport struct {
	http.Transport
	blockedUntil time.Time
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.Transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if now := time.Now().Round(0); resp.StatusCode >= http.StatusBadRequest {
		t.blockedUntil = now.Add(retry.After(resp.Header, now, maxRetryAfter))
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseSize)
	return resp, nil
}

func newClient(r *Request) (c *client, err error) {
	t := &transport{Transport: http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}}}
	if r.CAFile != "" {
		if t.TLSClientConfig.RootCAs, err = pemfile.PoolIn(r.CAFile); err != nil {
			return nil, err
		}
	}
	return &client{request: r, transport: t, ca: &protocol.Client{
		Directory: r.DirectoryURL, UserAgent: "linnet/" + cli.Release(), HTTPClient: &http.Client{Transport: t, Timeout: requestTimeout},
	}}, nil
}

func (c *client) close() { c.transport.CloseIdleConnections() }

// obtain orders a certificate with a new key, and returns it once for each chain that the CA offers. replaces
// may be nil.
func (c *client) obtain(ctx context.Context, accountKey string, solver acmez.Solver, replaces *certificate) ([]*certificate, error) {
	r := c.request
	ctx, cancel := context.WithTimeout(ctx, orderTimeout+r.DNSWait)
	defer cancel()
	account, err := c.account(ctx, accountKey)
	if err != nil {
		return nil, fmt.Errorf("look up or create the account: %w", err)
	}
	key, keyPEM, err := newKey(r.KeyType)
	if err != nil {
		return nil, err
	}
	csr, err := acmez.NewCSR(key, r.Domains)
	if err != nil {
		return nil, err
	}
	order, err := acmez.OrderParametersFromCSR(account, csr)
	if err != nil {
		return nil, err
	}
	if replaces != nil {
		order.Replaces = replaces.pair.Leaf
	}
	chains, err := (&acmez.Client{Client: c.ca, ChallengeSolvers: map[string]acmez.Solver{r.Challenge(): solver}}).ObtainCertificate(ctx, order)
	if err != nil {
		return nil, err
	}
	var offered []*certificate
	for _, chain := range chains {
		issued := &certificate{Chain: string(chain.ChainPEM), Key: keyPEM, Obtained: time.Now().UTC(), DirectoryURL: r.DirectoryURL}
		if err := issued.parse(); err != nil {
			return nil, fmt.Errorf("the CA sent an unusable certificate: %w", err)
		}
		offered = append(offered, issued)
	}
	if len(offered) == 0 {
		return nil, errors.New("the CA sent no certificate")
	}
	return offered, nil
}

// account finds the account of a key (RFC 8555, 7.3.1), or creates it.
func (c *client) account(ctx context.Context, keyPEM string) (protocol.Account, error) {
	key, err := parseKey(keyPEM)
	if err != nil {
		return protocol.Account{}, err
	}
	wanted := protocol.Account{PrivateKey: key}
	account, err := c.ca.GetAccount(ctx, wanted)
	if c.request.Email != "" {
		wanted.Contact = []string{"mailto:" + c.request.Email}
	}
	if problemType(err) == protocol.ProblemTypeAccountDoesNotExist {
		return c.register(ctx, wanted)
	}
	if err == nil && wanted.Contact != nil && !slices.Equal(account.Contact, wanted.Contact) {
		wanted.Location = account.Location
		_, _ = c.ca.UpdateAccount(ctx, wanted) // an outdated contact address must not prevent a renewal
	}
	return account, err
}

func (c *client) register(ctx context.Context, account protocol.Account) (protocol.Account, error) {
	account.TermsOfServiceAgreed = true
	if c.request.EABKeyID != "" {
		key, err := c.request.eabKey()
		if err == nil {
			err = account.SetExternalAccountBinding(ctx, c.ca, protocol.EAB{KeyID: c.request.EABKeyID, MACKey: key})
		}
		if err != nil {
			return account, err
		}
	}
	return c.ca.NewAccount(ctx, account)
}

// eabKey returns the HMAC key in unpadded base64url. It also accepts standard base64.
func (r *Request) eabKey() (string, error) {
	key, err := r.EABKey.Reveal()
	if err != nil {
		return "", err
	}
	key = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(strings.TrimSpace(key))
	if _, err := base64.RawURLEncoding.DecodeString(key); err != nil {
		return "", errors.New("the HMAC key is not in base64url; copy it exactly as the CA provides it")
	}
	return key, nil
}

// problemType returns the type of the CA's error (RFC 8555, 6.7), or "" for other errors.
func problemType(err error) string {
	problem, _ := errors.AsType[protocol.Problem](err)
	return problem.Type
}

func renewalInfo(ctx context.Context, r *Request, cert *certificate) (protocol.RenewalInfo, error) {
	c, err := newClient(r)
	if err != nil {
		return protocol.RenewalInfo{}, err
	}
	defer c.close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.ca.GetRenewalInfo(ctx, cert.pair.Leaf)
}
