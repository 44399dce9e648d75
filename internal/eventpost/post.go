// Package eventpost posts events to webhooks and other receivers, in batches. It builds and signs the
// request, and decides what happens to events that the receiver does not accept. Queueing and logging
// are up to its users.
package eventpost

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/internal/retry"
)

// maxRetryAfter caps the delay that a receiver can request with Retry-After.
const maxRetryAfter = 10 * time.Minute

// Limits on how much of a response is read: when it is only drained so that the connection can be reused, and
// when it may hold a result for each of 10,000 events.
const (
	maxDrainBytes = 64 << 10
	maxBodyBytes  = 32 << 20
)

// post sends a request once.
func (s *Sender) post(ctx context.Context, r *Request) response {
	held := lease.FromContext(ctx)
	if err := held.Err(); err != nil {
		return response{err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	var connected atomic.Bool
	resp, err := s.do(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connected.Store(false) },
		GotConn: func(got httptrace.GotConnInfo) {
			connected.Store(true)
			if held.Err() != nil { // connecting takes time, and the transport retries by itself
				cancel()
				_ = got.Conn.Close()
			}
		},
	}), r)
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // without the URL, of which a part may be secret
	}
	if err != nil {
		reached, expired := connected.Load() && !errors.Is(err, ErrLogin), errors.Is(err, context.DeadlineExceeded)
		return response{err: err, hungUp: reached && ctx.Err() == nil && !expired, timedOut: reached && expired}
	}
	defer resp.Body.Close() //nolint:errcheck // read-only, so the error does not matter
	a := response{status: resp.StatusCode, retryAfter: retry.After(resp.Header, time.Now(), maxRetryAfter)}
	if verdictOf(a.status) != accepted {
		a.err = fmt.Errorf("the server returned %s", resp.Status)
	}
	if s.options.Form == nil {
		a.body, _ = io.ReadAll(io.LimitReader(resp.Body, maxDrainBytes)) // the status decides; the body only explains it
	} else {
		a.body, _ = io.ReadAll(io.LimitReader(resp.Body, maxBodyBytes)) // a longer body is truncated
		a.retryAfter = max(a.retryAfter, min(s.options.Form.Wait(a.body), maxRetryAfter))
	}
	if a.err != nil && len(a.body) > 0 {
		a.err = fmt.Errorf("%w: %s", a.err, s.excerpt(r, a.body))
	}
	return a
}

func (s *Sender) do(ctx context.Context, r *Request) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, r.URL, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	request.Header["Idempotency-Key"] = []string{} // not sent, but makes http.Transport retry if an idle connection turns out to be closed
	maps.Copy(request.Header, s.options.Header)
	maps.Copy(request.Header, r.Header)
	at := strconv.FormatInt(time.Now().Unix(), 10) //arch:ok it is told
	request.Header.Set("X-Linnet-Timestamp", at)
	if s.options.Secret != "" {
		request.Header.Set("X-Linnet-Signature", Sign(s.options.Secret, at, r.Body))
	}
	return s.options.Client.Do(request)
}

const (
	maxExcerptLen = 300
	minSecretLen  = 20 // words of the URL or a header that are at least this long are treated as secrets
)

// excerpt quotes the start of a response body, on one line and with secrets removed, since an error page may
// repeat the URL.
func (s *Sender) excerpt(r *Request, body []byte) string {
	text := string(body[:min(len(body), 4*maxExcerptLen)])
	sent := []string{strings.TrimPrefix(r.URL, s.address)}
	for _, values := range s.options.Header {
		sent = append(sent, values...)
	}
	for word := range strings.FieldsFuncSeq(strings.Join(sent, " "), func(c rune) bool { return strings.ContainsRune("/?&=: ", c) }) { //arch:ok a URL
		if len(word) >= minSecretLen {
			text = strings.ReplaceAll(text, word, "***")
		}
	}
	text = strings.Join(strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || !unicode.IsPrint(c) }), " ")
	if len(text) > maxExcerptLen {
		text = text[:maxExcerptLen] + "..."
	}
	return quote.Mark(strings.ToValidUTF8(text, ""))
}

// Sign returns the signature of a body.
func Sign(secret, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(timestamp + "."))
	mac.Write(body)
	return "sha256=" + hex.EncodeToString(mac.Sum(nil))
}
