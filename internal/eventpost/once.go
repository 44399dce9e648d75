package eventpost

import "context"

// Post sends a custom body once, signed like a batch. It returns nil if the receiver accepted it. refused means that the
// receiver objects to this body, so that sending it again is pointless.
func (s *Sender) Post(ctx context.Context, contentType string, body []byte) (refused bool, err error) {
	r := s.webhookRequest(body)
	r.Header.Set("Content-Type", contentType)
	a := s.post(ctx, r)
	return verdictOf(a.status) == rejected, a.err
}
