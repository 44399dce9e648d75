package guard

import (
	"time"

	"github.com/linnetmq/linnet/internal/boundedmap"
	"github.com/linnetmq/linnet/internal/ratelimit"
)

// knownClients exempts clients that have logged in before from the failures under other ClientIDs. A fleet often shares
// one username and a proxy's address, and some of its devices have an old password. It does no locking.
type knownClients struct {
	rate ratelimit.Rate
	// failures has an entry for each known login.client. It is nil until the client fails, to keep the table small.
	failures boundedmap.Map[uint64, *clientFailures]
}

type clientFailures struct {
	bucket  ratelimit.Bucket
	guesses int // new wrong passwords since the last login
}

// maximumGuesses is how many different wrong passwords end a client's exemption. Otherwise, knowing many ClientIDs would
// multiply the rate at which a password can be guessed.
const maximumGuesses = 3

func newKnownClients(size int, rate ratelimit.Rate) knownClients {
	return knownClients{rate, boundedmap.New[uint64, *clientFailures](size)}
}

func (k *knownClients) exempts(who login, now time.Time) bool {
	entry := k.failures.Find(who.client)
	if entry == nil {
		return false
	}
	f := *entry
	return f == nil || f.guesses < maximumGuesses && f.bucket.Wait(k.rate, 1, now) == 0
}

func (k *knownClients) failed(who login, isGuess bool, now time.Time) {
	entry := k.failures.Find(who.client)
	if entry == nil {
		return
	}
	if *entry == nil {
		*entry = new(clientFailures)
	}
	f := *entry
	f.bucket.Take(k.rate, 1, now)
	if isGuess {
		f.guesses++
	}
}

func (k *knownClients) succeeded(who login) {
	if f := *k.failures.Get(who.client); f != nil {
		f.guesses = 0
	}
}
