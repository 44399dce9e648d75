package guard

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// loginWait limits how long one login waits for the hasher: as long as its client is connected, and no longer
// than the limit if there is one. Most logins never wait, and then it costs nothing.
type loginWait struct {
	client *mqtt.Client
	limit  time.Duration

	ctx            context.Context // nil until begin
	cancel, resume func()
}

// begin is called before each wait, and returns the context that limits it.
func (w *loginWait) begin() context.Context {
	if w.ctx == nil {
		w.resume = w.client.PauseConnectTimeout()
		w.ctx, w.cancel = w.client.Context(), func() {}
		if w.limit > 0 {
			w.ctx, w.cancel = context.WithTimeout(w.ctx, w.limit)
		}
	}
	return w.ctx
}

// end is called when the login has its result.
func (w *loginWait) end() {
	if w.ctx != nil {
		w.cancel()
		w.resume()
	}
}
