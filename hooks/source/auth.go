package source

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/ratelimit"
)

// Signature configures request signing: an HMAC-SHA256 in a header, in hex or Base64. It may be prefixed by a
// word and '=', like GitHub's "sha256=".
type Signature struct {
	Header, Secret string
	// Signed is the template of what is signed; "" means ${payload}.
	Signed string
	// TimestampHeader, if not "", names the header with the time of the request in seconds since 1970, which
	// must be within five minutes of now. Signed must include that header.
	TimestampHeader string
}

// timestampSlack is how old a signed request may be, and how far the sender's clock may be ahead.
const timestampSlack = 5 * time.Minute

// Each source address may fail authentication freeGuesses times, and then once a second. A secret of
// longSecret bytes cannot be guessed at any rate, so it needs no throttling. That matters because attackers
// may share the sender's address, at a proxy or a public service, and must not be able to lock the sender
// out.
const (
	freeGuesses         = 20
	maxTrackedAddresses = 10_000
	longSecret          = 32
)

// errGuessing means that the request was throttled without checking its credentials.
var errGuessing = errors.New("too many failed logins from this address; it is limited to one attempt per second")

// authenticator checks the credentials of requests. Its errors contain nothing from the request.
type authenticator struct {
	header             http.Header
	username, password string
	signature          Signature
	signed             *bridge.Template // nil: requests are not signed

	guesses *ratelimit.Counter[netip.Prefix]
}

func newAuthenticator(o *ReceiverOptions) (l *authenticator, err error) {
	l = &authenticator{header: o.Header.Clone(), username: o.Username, password: o.Password}
	l.guesses = newGuesses(o)
	for name := range l.header {
		if len(l.header[name]) == 0 || l.header[name][0] == "" {
			return nil, fmt.Errorf("header: %s has no value; put the secret after the colon", name)
		}
	}
	switch {
	case o.Username != "" && o.Password == "":
		return nil, errors.New("password: a value is required when username is set")
	case o.Signature == nil && len(o.Header) == 0 && o.Password == "":
		return nil, errors.New("without authentication anyone could publish; set header_file, username with password_file, or signature")
	case o.Signature == nil:
		return l, nil
	case o.Signature.Header == "" || o.Signature.Secret == "":
		return nil, errors.New("signature: both header and secret_file are required")
	}
	l.signature = *o.Signature
	signed := cmp.Or(l.signature.Signed, "${payload}")
	if name := l.signature.TimestampHeader; !strings.Contains(signed, "${payload}") ||
		name != "" && !strings.Contains(strings.ToLower(signed), "${header."+strings.ToLower(name)+"}") {
		return nil, errors.New("signature.signed: must contain ${payload}, and the timestamp header if one is configured, for example ${header.X-Timestamp}.${payload}")
	}
	if l.signed, err = receiverPlaceholders.Parse(signed, bridge.Text); err != nil {
		return nil, fmt.Errorf("signature.signed: %w", err)
	}
	return l, nil
}

// newGuesses returns the counter of failed attempts. A request must pass all checks, so one long secret is
// enough.
func newGuesses(o *ReceiverOptions) *ratelimit.Counter[netip.Prefix] {
	longest := len(o.Password)
	for _, values := range o.Header {
		if len(values) > 0 {
			longest = max(longest, len(values[0][strings.LastIndexByte(values[0], ' ')+1:])) // without "Bearer "
		}
	}
	if o.Signature != nil {
		longest = max(longest, len(o.Signature.Secret))
	}
	if longest >= longSecret {
		return new(ratelimit.Counter[netip.Prefix])
	}
	return ratelimit.NewCounter[netip.Prefix](ratelimit.Rate{PerSecond: 1, Burst: freeGuesses}, maxTrackedAddresses)
}

// attempt runs a check and counts its failure, unless there were too many from the address.
func (l *authenticator) attempt(from netip.Addr, check func() error) error {
	source := ratelimit.SourcePrefix(from)
	if l.guesses.Wait(source, time.Now()) > 0 {
		return errGuessing
	}
	err := check()
	if err != nil {
		l.guesses.Add(source, 1, time.Now())
	}
	return err
}

// checkHeader runs the checks that need no body.
func (l *authenticator) checkHeader(r *http.Request) error {
	for name, values := range l.header {
		if !same(r.Header.Get(name), values[0]) {
			return fmt.Errorf("the header %s is missing or incorrect", name)
		}
	}
	if username, password, _ := r.BasicAuth(); l.password != "" && !same(username+":"+password, l.username+":"+l.password) {
		return errors.New("the username or password is missing or incorrect")
	}
	if l.signed != nil && r.Header.Get(l.signature.Header) == "" {
		return fmt.Errorf("the header %s is missing; configure the secret on the sender", l.signature.Header)
	}
	if name := l.signature.TimestampHeader; name != "" {
		seconds, err := strconv.ParseInt(r.Header.Get(name), 10, 40)
		if err != nil || time.Since(time.Unix(seconds, 0)).Abs() > timestampSlack { //arch:ok it was told
			return fmt.Errorf("the header %s does not contain a timestamp within five minutes of the current time; check both clocks", name)
		}
	}
	return nil
}

// same compares without revealing anything about the secret through timing, not even its length.
func same(given, secret string) bool {
	a, b := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(secret))
	return hmac.Equal(a[:], b[:])
}

func (l *authenticator) checkSignature(header http.Header, r *Record) error {
	if l.signed == nil {
		return nil
	}
	mac := hmac.New(sha256.New, []byte(l.signature.Secret))
	mac.Write(l.signed.Append(nil, r.message()))
	sum, given := mac.Sum(nil), header.Get(l.signature.Header)
	if word, rest, ok := strings.Cut(given, "="); ok && len(word) < len(rest) { // Base64 padding is an '=' at the end
		given = rest
	}
	if !same(strings.ToLower(given), hex.EncodeToString(sum)) && !same(given, base64.StdEncoding.EncodeToString(sum)) {
		return fmt.Errorf("the signature in %s is invalid; check the secret on both sides", l.signature.Header)
	}
	return nil
}
