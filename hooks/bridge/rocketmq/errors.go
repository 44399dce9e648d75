package rocketmq

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// statusError is a RocketMQ status other than OK.
type statusError struct {
	code code
	text string
}

func (r *statusError) Error() string { return fmt.Sprintf("%s (code %d)", r.text, r.code) }

// code is a Status code; only those that are handled differently are named.
type code uint64

const (
	ok                 code = 20000
	illegalTopic       code = 40002
	illegalTag         code = 40004
	illegalKey         code = 40005
	illegalGroup       code = 40006
	illegalProperty    code = 40007
	wrongType          code = 40014
	unknownClient      code = 40015
	corrupted          code = 40016
	unauthorized       code = 40100
	forbidden          code = 40300
	notFound           code = 40400
	topicNotFound      code = 40402
	payloadTooLarge    code = 41300
	bodyTooLarge       code = 41301
	bodyEmpty          code = 41302
	headersTooLarge    code = 43100
	propertiesTooLarge code = 43101
	requestTimeout     code = 40800
	tooManyRequests    code = 42900
	haNotAvailable     code = 50002
	proxyTimeout       code = 50400
	masterTimeout      code = 50401
	slaveTimeout       code = 50402
)

// parseResponse parses a response, and returns an error unless its first field, the status, is OK.
func parseResponse(response []byte) ([]field, error) {
	all, err := fields(response)
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if f.name != 1 {
			continue
		}
		status, err := fields(f.bytes)
		if err != nil {
			return nil, err
		}
		r := &statusError{}
		for _, s := range status {
			if s.name == 1 {
				r.code = code(s.number)
			} else {
				r.text, _, _ = strings.Cut(string(s.bytes), "\n") // the other lines are boilerplate
			}
		}
		if r.code != ok {
			return nil, r
		}
	}
	return all, nil
}

func isCode(err error, codes ...code) bool {
	r, is := errors.AsType[*statusError](err)
	return is && slices.Contains(codes, r.code)
}

// typeIn chooses, from a topic's route, the message type to send to that topic.
func typeIn(route []field) (messageType, error) {
	var types []messageType
	for _, f := range route {
		if f.name != 2 {
			continue
		}
		queue, err := fields(f.bytes) // all have the same types
		if err != nil {
			return 0, err
		}
		for _, q := range queue {
			if q.name == 5 {
				for _, kind := range q.bytes { // each is a number below 128
					types = append(types, messageType(kind))
				}
			}
		}
		break
	}
	switch {
	case slices.Contains(types, fifo):
		return fifo, nil
	case len(types) == 0 || slices.Contains(types, normal) || slices.Contains(types, 0):
		return normal, nil
	}
	return 0, &statusError{wrongType, fmt.Sprintf("the topic accepts only messages of type %s", types[0])}
}

// explain adds a suggested fix to an error.
func (t *Target) explain(topic string, err error) error {
	hint := ""
	switch {
	case isCode(err, topicNotFound, notFound):
		return fmt.Errorf("rocketmq: topic %q does not exist; create it with mqadmin updateTopic -t %s -a +message.type=FIFO (%w)", topic, topic, err)
	case isCode(err, forbidden):
		return fmt.Errorf("rocketmq: %w; grant access with mqadmin createAcl -s User:%s -r Topic:%s -a Pub -d Allow, or start the broker if it is down", err, t.options.AccessKey, topic)
	case isCode(err, wrongType):
		return fmt.Errorf("rocketmq: topic %q: %w; use a FIFO or NORMAL topic", topic, err)
	case isCode(err, unauthorized): // a separate proxy loads its users from the broker
		hint = "check access_key and secret_key, or start the broker if it is down"
	case isCode(err, bodyEmpty):
		hint = "set format to json, or set enableMessageBodyEmptyCheck to false on the proxy"
	case isCode(err, payloadTooLarge, bodyTooLarge):
		hint = "raise maxMessageSize on the proxy and the brokers"
	case isCode(err, headersTooLarge, propertiesTooLarge):
		hint = "raise maxUserPropertySize and userPropertyMaxNum on the proxy"
	case errors.Is(err, errNoGRPC):
		hint = "check that the port is the proxy's gRPC port (grpcServerPort, 8081 by default) and whether it uses TLS"
	}
	if hint == "" {
		return fmt.Errorf("rocketmq: %w", err)
	}
	return fmt.Errorf("rocketmq: %w; %s", err, hint)
}

// markFor returns the function that marks an error as a message's result, or nil for an outage.
func (t *Target) markFor(err error) func(error) error {
	switch {
	case isCode(err, illegalTag, illegalKey, illegalGroup, illegalProperty, corrupted, payloadTooLarge, bodyTooLarge, bodyEmpty, headersTooLarge, propertiesTooLarge):
		return bridge.Refuse
	case isCode(err, illegalTopic, wrongType, notFound, topicNotFound, forbidden): // also from a separate proxy whose broker is down
		if _, isFixed := t.encoder.topic.Constant(); !isFixed {
			return bridge.Missing
		}
	case isAmbiguous(err):
		return bridge.Suspect
	}
	return nil
}

// isAmbiguous reports whether a RocketMQ error could be caused by either the message or the server. The proxy
// has one code for most backend failures (ResponseBuilder.java), so a broker that is down can be recognized
// only from the text.
func isAmbiguous(err error) bool {
	r, is := errors.AsType[*statusError](err)
	if !is || isCode(err, unknownClient, unauthorized, requestTimeout, tooManyRequests, haNotAvailable, proxyTimeout, masterTimeout, slaveTimeout) {
		return false
	}
	text := strings.ToLower(r.text)
	return !slices.ContainsFunc([]string{"connect", "send request", "not available", "busy", "no writable queue"}, func(phrase string) bool {
		return strings.Contains(text, phrase)
	})
}
