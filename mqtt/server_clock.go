package mqtt

import "github.com/linnetmq/linnet/mqtt/internal/clock"

// instant is a time on the server's monotonic clock.
type instant = clock.Instant

// clientTimer is a Client as the owner of its timer. A separate type keeps Expire out of Client's exported methods.
type clientTimer Client

func (t *clientTimer) Expire(now instant) { (*Client)(t).expire(now) }
