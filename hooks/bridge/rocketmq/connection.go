package rocketmq

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // RocketMQ knows no other signature
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/lease"
	httpclient "github.com/linnetmq/linnet/internal/outbound"
)

const (
	dialTimeout       = 10 * time.Second
	responseTimeout   = 10 * time.Second
	heartbeatInterval = 10 * time.Second
)

// connection is a connection to a RocketMQ proxy, using gRPC over net/http. It lasts as long
// as its Telemetry stream, on which a producer announces itself.
type connection struct {
	target *Target
	client *http.Client
	scheme string
	host   string // with the port
	ctx    context.Context
	cancel context.CancelCauseFunc // records why the connection closed
	stream sync.WaitGroup

	sending sync.WaitGroup // messages that Target.connected has admitted
	failed  chan error     // the first failure that is not a message's fault; capacity 1

	mu    sync.Mutex
	types map[string]topicType
}

// topicType is the cached message type of a topic, or the error from looking it up.
type topicType struct {
	messageType
	err   error
	until time.Time // when a cached error expires
}

// errorTTL is how long a failed topic lookup is cached, since many devices may have messages waiting for the
// topic.
const errorTTL = 500 * time.Millisecond

// connect connects to a proxy. The connection is closed when t.ctx is canceled.
func (t *Target) connect(endpoint string) (*connection, error) {
	transport := httpclient.NewTransport(nil)
	transport.DialContext, transport.TLSHandshakeTimeout = lease.Of(t.health.link).Dial((&net.Dialer{Timeout: dialTimeout}).DialContext), dialTimeout
	transport.IdleConnTimeout = heartbeatInterval // close may come before the last stream has ended
	transport.DisableCompression, transport.Protocols = true, new(http.Protocols)
	transport.HTTP2 = nil // gRPC servers disconnect clients that ping often, and the heartbeats detect a dead connection
	c := &connection{
		target: t, scheme: "http", host: endpoint, types: map[string]topicType{}, failed: make(chan error, 1),
		client: httpclient.NewClient(transport, httpclient.NoRedirects),
	}
	if t.options.TLS != nil {
		c.scheme, transport.TLSClientConfig = "https", t.options.TLS.Clone()
		transport.Protocols.SetHTTP2(true)
	} else {
		transport.Protocols.SetUnencryptedHTTP2(true)
	}
	if err := httpclient.Tunnel(transport, &url.URL{Scheme: c.scheme, Host: endpoint}); err != nil {
		return nil, err
	}
	c.ctx, c.cancel = context.WithCancelCause(t.ctx)
	if err := c.handshake(); err != nil {
		c.close(err)
		return nil, err
	}
	return c, nil
}

func (c *connection) close(why error) {
	c.cancel(why)
	c.stream.Wait()
	c.client.CloseIdleConnections()
}

// streamBody is the body of a request that stays open: it yields one message, and then blocks.
type streamBody struct {
	first *bytes.Reader
	done  <-chan struct{}
}

func (h *streamBody) Read(p []byte) (int, error) {
	if h.first.Len() > 0 {
		return h.first.Read(p)
	}
	<-h.done
	return 0, io.EOF
}

// handshake opens the Telemetry stream with a producer's settings, and waits for the response. The proxy
// sends none if the credentials are wrong, so a heartbeat checks them first.
func (c *connection) handshake() error {
	if err := c.heartbeat(); err != nil && !isCode(err, unknownClient) {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || strings.HasPrefix(err.Error(), "http2: ") {
			return errNoGRPC
		}
		return err
	}
	late := time.AfterFunc(responseTimeout, func() { c.cancel(errNoAnswer) })
	defer late.Stop()
	response, err := c.request(c.ctx, "Telemetry", &streamBody{bytes.NewReader(frame(c.settings())), c.ctx.Done()})
	if err != nil {
		return err
	}
	message, err := readResponse(response)
	if err == nil {
		_, err = parseResponse(message)
	}
	if err != nil {
		_ = response.Body.Close() // the first error is the reason
		return err
	}
	c.stream.Go(func() {
		defer func() { _ = response.Body.Close() }() // everything has been read
		for {
			if _, err := readResponse(response); err != nil { // the commands are for other client types: transactions, traces
				c.cancel(err)
				return
			}
		}
	})
	return nil
}

var errNoAnswer = errors.New("no response")

// settings returns the TelemetryCommand with a producer's settings. It lists no topics, because that would
// require permission to publish to them.
func (c *connection) settings() pack {
	const golang = 4
	about := pack{}.number(1, golang).text(2, version).text(4, c.target.host)
	return pack{}.part(2, pack{}.number(1, producer).part(2, c.endpoints()).
		part(4, pack{}.number(1, uint64(responseTimeout/time.Second))).part(5, nil).part(7, about))
}

// version is the version of the official clients that this one imitates.
const version = "5.1.4"

// endpoints encodes the address at which the proxy was reached.
func (c *connection) endpoints() pack {
	const ipv4, ipv6, domain = 1, 2, 3
	host, port, _ := net.SplitHostPort(c.host)
	scheme := domain
	if ip, err := netip.ParseAddr(host); err == nil {
		if scheme = ipv6; ip.Is4() {
			scheme = ipv4
		}
	}
	number, _ := strconv.Atoi(port)
	return pack{}.number(1, uint64(scheme)).part(2, pack{}.text(1, host).number(2, uint64(number)))
}

// serve monitors the proxy until it stops answering or a message fails, and returns the explained cause.
func (c *connection) serve() error {
	t := c.target
	name, fixed := t.encoder.topic.Constant()
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	for {
		if err := c.heartbeat(); err != nil {
			return t.explain("", err)
		}
		if fixed {
			if _, err := c.typeOf(name); err != nil {
				return t.explain(name, err)
			}
		}
		t.health.connection(nil)
		select {
		case <-ticker.C:
			t.recovery.Succeeded()
		case err := <-c.failed:
			return err
		case <-c.ctx.Done():
			return t.explain("", context.Cause(c.ctx))
		}
	}
}

// producer is the ClientType of this client.
const producer = 1

func (c *connection) heartbeat() error {
	_, err := c.call("Heartbeat", frame(pack{}.number(2, producer)))
	return err
}

// send sends a message, and returns nil when RocketMQ has it.
func (c *connection) send(s *outbound) error {
	kind, err := c.typeOf(s.topic)
	if err != nil {
		return err
	}
	response, err := c.callAuthorized("SendMessage", s.request(kind))
	for _, entry := range response { // each has a status of its own: SendMessageResponse in service.proto
		if entry.name == 2 && err == nil {
			_, err = parseResponse(entry.bytes)
		}
	}
	return err
}

// typeOf returns the message type that a topic accepts, and caches it.
func (c *connection) typeOf(topic string) (messageType, error) {
	c.mu.Lock()
	known, is := c.types[topic]
	c.mu.Unlock()
	if is && (known.err == nil || time.Now().Before(known.until)) {
		return known.messageType, known.err
	}
	route, err := c.route(topic)
	if err == nil {
		known.messageType, err = typeIn(route)
	}
	if err != nil && !errors.As(err, new(*statusError)) {
		return 0, err
	}
	known.err, known.until = err, time.Now().Add(errorTTL)
	c.mu.Lock()
	if len(c.types) >= maxInflight { // clients may control the topic names
		clear(c.types)
	}
	c.types[topic] = known
	c.mu.Unlock()
	return known.messageType, err
}

func (c *connection) route(topic string) ([]field, error) {
	return c.callAuthorized("QueryRoute", frame(c.target.resource(topic).part(2, c.endpoints())))
}

// callAuthorized makes a request that requires a permission. RocketMQ uses one code for both a missing
// permission and wrong credentials; this method reports the former as forbidden.
func (c *connection) callAuthorized(method string, request []byte) ([]field, error) {
	response, err := c.call(method, request)
	if r, is := errors.AsType[*statusError](err); is && r.code == unauthorized && c.heartbeat() == nil {
		r.code = forbidden
	}
	return response, err
}

// call makes a request, and returns the fields of the response if its status is OK.
func (c *connection) call(method string, request []byte) ([]field, error) {
	ctx, cancel := context.WithTimeoutCause(c.ctx, responseTimeout, errNoAnswer)
	defer cancel()
	response, err := c.request(ctx, method, bytes.NewReader(request))
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // everything has been read
	message, err := readResponse(response)
	if err != nil {
		return nil, reason(ctx, err)
	}
	return parseResponse(message)
}

func (c *connection) request(ctx context.Context, method string, body io.Reader) (*http.Response, error) {
	address := url.URL{Scheme: c.scheme, Host: c.host, Path: "/apache.rocketmq.v2.MessagingService/" + method}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address.String(), body)
	if err != nil {
		return nil, err
	}
	c.target.sign(request.Header)
	response, err := c.client.Do(request)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err // the method and URL add nothing
		}
		return nil, reason(ctx, err)
	}
	if response.StatusCode != http.StatusOK {
		_ = response.Body.Close()
		return nil, fmt.Errorf("%w: it returned %s", errNoGRPC, response.Status)
	}
	return response, nil
}

// reason returns the cause of ctx if it is done, and otherwise err.
func reason(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// sign sets the headers that RocketMQ asks for, with a signature if there is an access key
// (client.go of github.com/apache/rocketmq-clients/golang).
func (t *Target) sign(h http.Header) {
	now := time.Now().UTC().Format("20060102T150405Z")
	for name, value := range map[string]string{
		"Content-Type": "application/grpc", "Te": "trailers", "User-Agent": "linnet",
		"X-Mq-Language": "GO", "X-Mq-Protocol": "v2", "X-Mq-Client-Version": version,
		"X-Mq-Client-Id": t.clientID, "X-Mq-Date-Time": now,
	} {
		h.Set(name, value)
	}
	if t.options.Namespace != "" {
		h.Set("X-Mq-Namespace", t.options.Namespace)
	}
	if t.options.AccessKey != "" {
		mac := hmac.New(sha1.New, []byte(t.options.SecretKey))
		mac.Write([]byte(now))
		h.Set("Authorization", fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s//Rocketmq, SignedHeaders=x-mq-date-time, Signature=%s",
			t.options.AccessKey, hex.EncodeToString(mac.Sum(nil))))
	}
}

// readResponse reads one message from a response, or returns why there is none.
func readResponse(response *http.Response) ([]byte, error) {
	message, err := readFrame(response.Body)
	if !errors.Is(err, io.EOF) {
		return message, err
	}
	status := response.Trailer.Get("Grpc-Status")
	if status == "" {
		status = response.Header.Get("Grpc-Status") // a trailers-only response
	}
	text := response.Trailer.Get("Grpc-Message")
	if text == "" {
		text = response.Header.Get("Grpc-Message")
	}
	if status == "" || status == "0" {
		return nil, errEnded
	}
	if plain, err := url.PathUnescape(text); err == nil {
		text = plain
	}
	return nil, fmt.Errorf("gRPC status %s: %s", status, text)
}

var errEnded = errors.New("the connection was closed")
