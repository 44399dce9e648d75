package eventpost

import "context"

// Post sends a custom body once, signed like a batch. It returns nil if the receiver accepted it.
func (s *Sender) Post(ctx context.Context, body []byte) error {
	return s.post(ctx, s.webhookRequest(body)).err
}
