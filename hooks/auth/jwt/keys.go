package jwt

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/packets"
)

// parseKey reads a public key, or a certificate that contains one.
func parseKey(text []byte) (any, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("jwt: the public key is not in PEM format")
	}
	switch block.Type {
	case "CERTIFICATE":
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("jwt: certificate: %w", err)
		}
		return cert.PublicKey, nil
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	}
	return nil, fmt.Errorf("jwt: expected a public key or a certificate, got %s", block.Type)
}

// JWKS timing: the request timeout, the minimum interval between requests caused by tokens with
// unknown keys (which anybody can send), and the minimum wait after a failure.
const (
	keysTimeout      = 5 * time.Second
	minFetchInterval = time.Second
	fetchRetryDelay  = 10 * time.Second
)

// keySet caches and refreshes a JWKS.
type keySet struct {
	url     string
	client  *http.Client
	refresh time.Duration
	log     *slog.Logger

	last atomic.Pointer[snapshot]

	mu      sync.Mutex // held during a fetch, which others would only repeat
	tried   time.Time
	fetches atomic.Uint64 // fetches started
	ignored string        // the last logged error about ignored keys

	stop      func()
	refresher sync.WaitGroup
}

// snapshot is the last set fetched successfully, and the error of any later fetch.
type snapshot struct {
	set jose.JSONWebKeySet
	err error
}

func newKeySet(o *Options) *keySet {
	k := &keySet{url: o.JWKS, client: o.Client, refresh: o.Refresh, log: o.Logger}
	k.last.Store(new(snapshot))
	if k.client == nil {
		k.client = outbound.NewClient(outbound.NewTransport(nil), outbound.SecureRedirects)
	} else if k.client.CheckRedirect == nil {
		k.client = new(*k.client)
		k.client.CheckRedirect = outbound.SecureRedirects
	}
	if k.refresh <= 0 {
		k.refresh = time.Hour
	}
	return k
}

// find returns the keys that a token may be signed with. If none is cached under the token's key ID, it
// fetches the set; other callers do not wait for that.
func (k *keySet) find(id string) ([]any, error) {
	if keys := k.last.Load().named(id); len(keys) > 0 {
		return keys, nil
	}
	return k.findFresh(id)
}

// findFresh is like find, on a set fetched after the call, since an issuer may sign with a key as soon as it
// has published it (OpenID Connect Core 1.0, section 10.1.1). Waiting callers share one fetch.
func (k *keySet) findFresh(id string) ([]any, error) {
	seen, had := k.fetches.Load(), len(k.last.Load().named(id))
	for {
		wait := k.readAfter(seen)
		if wait <= 0 || len(k.last.Load().named(id)) > had { // added by a fetch that was in progress
			break
		}
		<-time.After(wait)
	}
	last := k.last.Load()
	keys := last.named(id)
	if len(keys) == 0 && last.err != nil {
		return nil, fmt.Errorf("%w: JWKS: %w", packets.ErrServerUnavailable, last.err)
	}
	return keys, nil
}

// readAfter fetches the set, unless a fetch has started since the given count or the last one
// failed recently. If it is too early it returns how long to wait.
func (k *keySet) readAfter(seen uint64) (wait time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	since := time.Since(k.tried)
	switch {
	case k.fetches.Load() > seen, k.lastError() != nil && since <= fetchRetryDelay:
	case since < minFetchInterval:
		return minFetchInterval - since
	default:
		k.read(context.Background())
	}
	return 0
}

// named returns the key with the given ID, or all keys if it is empty. Encryption keys are
// never used to verify: RFC 7517, section 4.2.
func (r *snapshot) named(id string) (keys []any) {
	for i := range r.set.Keys {
		if key := &r.set.Keys[i]; (id == "" || key.KeyID == id) && key.Use != "enc" && key.Valid() && key.IsPublic() {
			keys = append(keys, key.Key)
		}
	}
	return keys
}

// read fetches the set, and keeps the old one on error. The caller holds k.mu.
func (k *keySet) read(ctx context.Context) {
	k.tried = time.Now()
	k.fetches.Add(1)
	set, err := k.request(ctx)
	if err != nil {
		last := k.last.Load()
		if last.err == nil {
			k.log.Warn("cannot fetch JWKS", "err", err)
		}
		k.last.Store(&snapshot{last.set, err})
		return
	}
	k.last.Store(&snapshot{set: *set})
}

// request downloads the set. Its errors omit the URL, part of which may be secret. The caller holds k.mu.
func (k *keySet) request(ctx context.Context) (*jose.JSONWebKeySet, error) {
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, k.url, nil)
	if err != nil {
		return nil, errors.New("invalid URL")
	}
	resp, err := k.client.Do(req)
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // it was only read
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the server returned %s", resp.Status)
	}
	var rawKeys struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&rawKeys); err != nil {
		return nil, fmt.Errorf("invalid response: %w", err)
	}
	set, ignored := keysOf(rawKeys.Keys)
	if len(set.Keys) == 0 && ignored != nil {
		return nil, fmt.Errorf("invalid response: %w", ignored)
	}
	if ignored != nil && ignored.Error() != k.ignored {
		k.ignored = ignored.Error()
		k.log.Info("ignoring some JWKS keys", "err", ignored)
	}
	return set, nil
}

// keysOf parses the keys that it can. Keys of unknown types do not invalidate the set: RFC 7517, section 5.
func keysOf(rawKeys []json.RawMessage) (set *jose.JSONWebKeySet, ignored error) {
	set = new(jose.JSONWebKeySet)
	var errs []error
	for i, text := range rawKeys {
		var key jose.JSONWebKey
		if err := json.Unmarshal(text, &key); err != nil {
			errs = append(errs, fmt.Errorf("keys[%d]: %w", i, err))
			continue
		}
		set.Keys = append(set.Keys, key)
	}
	return set, errors.Join(errs...)
}

// startRefresh fetches the set at once, and then periodically until close.
func (k *keySet) startRefresh() {
	ctx, cancel := context.WithCancel(context.Background())
	k.stop = cancel
	k.refresher.Go(func() {
		timer := time.NewTimer(0)
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			k.mu.Lock()
			k.read(ctx)
			k.mu.Unlock()
			pause := k.refresh
			if k.lastError() != nil {
				pause = min(pause, fetchRetryDelay)
			}
			timer.Reset(pause)
		}
	})
}

func (k *keySet) close() {
	if k.stop != nil {
		k.stop()
		k.refresher.Wait()
	}
}

func (k *keySet) lastError() error { return k.last.Load().err }
