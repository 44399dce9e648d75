package rabbitmq

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
)

// explain adds a suggested fix to an error.
func (t *Target) explain(err error) error {
	hint := ""
	refusal, _ := errors.AsType[*amqp.Error](err)
	switch {
	case refusal == nil:
	case refusal.Code == amqp.NotFound && strings.Contains(refusal.Reason, "no exchange"):
		hint = "create the exchange, or configure a different one"
	case refusal.Code == amqp.AccessRefused && strings.Contains(refusal.Reason, "access to"):
		hint = fmt.Sprintf("grant user %q write permission", t.options.Username)
	case refusal.Code == amqp.AccessRefused:
		hint = "check username and password; RabbitMQ accepts the guest user only from localhost"
	case refusal.Code == amqp.NotAllowed:
		hint = fmt.Sprintf("check virtual_host, and that user %q has access to it", t.options.Username)
	case !refusal.Server && strings.Contains(refusal.Reason, "EOF"):
		hint = "RabbitMQ closed the connection; see its log, and check that the port is an AMQP port and whether it uses TLS"
	}
	if hint == "" {
		return fmt.Errorf("rabbitmq: %w", err)
	}
	return fmt.Errorf("rabbitmq: %w; %s", err, hint)
}

// isForbiddenKey reports whether RabbitMQ closed the channel because the user may not write to a routing key.
func isForbiddenKey(refusal *amqp.Error) bool {
	return refusal.Code == amqp.AccessRefused && strings.Contains(refusal.Reason, "access to topic")
}

// isBadMessage reports whether RabbitMQ closed the channel because of a message that it will never accept, such as one
// that is too large.
func isBadMessage(refusal *amqp.Error) bool {
	return refusal.Code == amqp.PreconditionFailed || refusal.Code == amqp.ContentTooLarge
}

// isServerError reports whether RabbitMQ gave a reason that no message can have caused.
func isServerError(err error) bool {
	refusal, ok := errors.AsType[*amqp.Error](err)
	return ok && refusal.Server &&
		slices.Contains([]int{amqp.ConnectionForced, amqp.AccessRefused, amqp.NotFound, amqp.NotAllowed, amqp.ResourceError}, refusal.Code)
}
