package jwt

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// service answers requests.
type service func(*http.Request) (*http.Response, error)

func (f service) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A key set that cannot be read holds up nobody whose key is known.
func TestKeysHang(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hangs := false
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "known"}}})
		if err != nil {
			t.Fatal(err)
		}
		k := newKeySet(&Options{Logger: slog.New(slog.DiscardHandler), Client: &http.Client{Transport: service(func(r *http.Request) (*http.Response, error) {
			if hangs {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(set)))}, nil
		})}})
		find := func(id string) {
			if keys, err := k.find(id); len(keys) != 1 || err != nil {
				t.Errorf("%s: %v, %v", id, keys, err)
			}
		}
		find("known")
		hangs = true
		<-time.After(fetchRetryDelay + 1)
		unknown := make(chan error)
		go func() {
			_, err := k.find("invented")
			unknown <- err
		}()
		synctest.Wait()
		began := time.Now()
		find("known")
		if err := k.lastError(); err != nil || time.Since(began) != 0 {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		if err := <-unknown; err == nil {
			t.Error("an unknown key has no error while the set cannot be read")
		}
	})
}

// A key that is taken from the set counts no longer than until the next reading.
func TestKeysAreReadAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var answer atomic.Pointer[string]
		publish := func(id string) {
			key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
			if err != nil {
				t.Fatal(err)
			}
			set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: id}}})
			if err != nil {
				t.Fatal(err)
			}
			text := string(set)
			answer.Store(&text)
		}
		publish("old")
		k := newKeySet(&Options{Refresh: time.Hour, Logger: slog.New(slog.DiscardHandler), Client: &http.Client{Transport: service(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(*answer.Load()))}, nil
		})}})
		k.startRefresh()
		defer k.close()
		synctest.Wait()
		publish("new")
		for _, want := range []int{1, 0} {
			if keys, err := k.find("old"); len(keys) != want || err != nil {
				t.Errorf("%d keys, %v, want %d", len(keys), err, want)
			}
			<-time.After(time.Hour + time.Second)
		}
	})
}

// A key of another kind does not spoil the set, but one without any other does.
func TestUnknownKeysAreIgnored(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	known, err := json.Marshal(jose.JSONWebKey{Key: key.Public(), KeyID: "known"})
	if err != nil {
		t.Fatal(err)
	}
	const x25519 = `{"kty": "OKP", "crv": "X25519", "kid": "other", "x": "hSDwCYkwp1R0i33ctD73Wg2_Og0mOBr066SpjqqbTmo"}`
	const secp256k1 = `{"kty": "EC", "crv": "secp256k1", "kid": "coin", "x": "AA", "y": "AA"}`
	for _, tt := range []struct {
		keys  string
		known int
		lines int // of the log, in two readings
		err   bool
	}{
		{string(known), 1, 0, false},
		{x25519 + "," + string(known) + "," + secp256k1, 1, 1, false},
		{x25519, 0, 1, true},
		{"", 0, 0, false},
	} {
		var log strings.Builder
		k := newKeySet(&Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Client: &http.Client{Transport: service(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"keys": [` + tt.keys + `]}`))}, nil
		})}})
		for range 2 {
			k.read(t.Context())
		}
		if keys := k.last.Load().named("known"); len(keys) != tt.known || (k.lastError() != nil) != tt.err {
			t.Errorf("%s: %d keys, %v", tt.keys, len(keys), k.lastError())
		}
		if n := strings.Count(log.String(), "\n"); n != tt.lines {
			t.Errorf("%s: %d lines in the log: %s", tt.keys, n, log.String())
		}
	}
}

// A claim is compared as it is written, and not at all where the number is not exact.
func TestTextOfClaims(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`"dev"`: "dev", `7`: "7", `1234567`: "1234567", `9007199254740991`: "9007199254740991", `-1.5`: "-1.5", `true`: "true",
		`9007199254740993`: "9007199254740993", `7.0`: "7", `1e300`: "",
	} {
		var claim any
		exact := json.NewDecoder(strings.NewReader(text))
		exact.UseNumber()
		if err := exact.Decode(&claim); err != nil {
			t.Fatal(err)
		}
		if got := textOf(claim); got != want {
			t.Errorf("%s is compared as %q, want %q", text, got, want)
		}
	}
}
