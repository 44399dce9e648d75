package guard

import (
	"errors"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/mqtt"
)

// worker is where a password is hashed: its slots, and the function that a holder of one calls.
type worker struct {
	slots  *ratelimit.Queue
	verify func(username string, password []byte) (ok, known bool, err error)
}

// workerFor returns the node that has accepted a client, if that can hash its password, and otherwise this process.
func (g *Guard) workerFor(cl *mqtt.Client) worker {
	remote, isRemote := cl.Conn().(RemoteHasher)
	source, compares := g.o.Source.(HashPredictor)
	if !isRemote || !compares || remote.HashSlots() == nil {
		return worker{g.hasher.slots, g.verifyLocally}
	}
	return worker{remote.HashSlots(), func(username string, password []byte) (ok, known bool, err error) {
		encoded, known := source.HashFor(username)
		if encoded == "" {
			return g.verifyLocally(username, password)
		}
		ok, err = remote.MatchPassword(encoded, password)
		switch {
		case errors.Is(err, errors.ErrUnsupported):
			return g.verifyLocally(username, password)
		case err != nil: // the client's connection has ended
			return false, known, errAbandoned
		}
		return ok && known, known, nil
	}}
}

// verifyLocally hashes a password in this process.
func (g *Guard) verifyLocally(username string, password []byte) (ok, known bool, err error) {
	g.hasher.cores.Run(func() { ok, known, err = g.o.Source.Verify(username, password) })
	return ok, known, err
}

// RemoteHasher is the connection of a client that another cluster node has accepted. That node computes the client's
// password hashes, and has its own hashing slots.
type RemoteHasher interface {
	// HashSlots returns nil if the node computes no hashes.
	HashSlots() *ratelimit.Queue
	MatchPassword(encoded string, password []byte) (ok bool, err error)
}

// HashPredictor is a user list that can tell which hash its Verify would compute.
type HashPredictor interface {
	// HashFor returns the user's encoded hash. For an unknown user it returns one that takes as long, or "".
	HashFor(username string) (encoded string, known bool)
}
