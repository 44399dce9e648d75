package guard

import (
	"math/rand/v2"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
)

func newTestLimiter() *limiter {
	return newLimiter(&Options{
		PerAddress: Rate{4, time.Second}, PerUser: Rate{2, time.Minute}, PerPair: Rate{3, time.Minute}, Remember: 100,
	})
}

func at(user, address string) login {
	return login{user: user, address: ratelimit.SourcePrefix(netip.MustParseAddr(address)), client: rand.Uint64()}
}

func TestLimiter(t *testing.T) {
	t.Parallel()
	var (
		mallory = at("alice", "192.0.2.1")
		alice   = at("alice", "192.0.2.2")
		bob     = at("bob", "192.0.2.1")
		now     = time.Unix(1000, 0)
	)
	steps := []struct {
		name   string
		wait   time.Duration
		fails  []login
		passes []login
		check  login
		want   bool // too many failures
	}{
		{"nothing yet", 0, nil, nil, mallory, false},
		{"alice logs in from home", 0, nil, []login{alice}, alice, false},
		{"two wrong passwords for alice", 0, []login{mallory, mallory}, nil, mallory, true},
		{"they do not count at home", 0, nil, nil, alice, false},
		{"another user of that address may", 0, nil, nil, bob, false},
		{"until the address has had four", 0, []login{bob, at("carol", "192.0.2.1")}, nil, bob, true},
		{"which pass with time", time.Second, nil, nil, bob, false},
		{"alice's take longer", 0, nil, nil, mallory, true},
		{"and pass too", time.Minute, nil, nil, mallory, false},
		{"at home three are tolerated", 0, []login{alice, alice}, nil, alice, false},
		{"no more", 0, []login{alice}, nil, alice, true},
		{"which is nothing to others", 0, nil, nil, mallory, false},
	}
	l := newTestLimiter()
	for _, s := range steps {
		now = now.Add(s.wait)
		for _, p := range s.fails {
			p.password = rand.Uint64()
			l.failed(p, now)
		}
		for _, p := range s.passes {
			l.succeeded(p, true, now)
		}
		if got := l.exhausted(s.check, now); got != s.want {
			t.Errorf("%s: %t, want %t", s.name, got, s.want)
		}
	}
}

// Devices that repeat old passwords lock nobody out. The guesses among their attempts stay within the user's limit, and all
// failures within that of their address.
func TestRepeatedPasswords(t *testing.T) {
	t.Parallel()
	const right, oldPasswords, seconds = 0, 3, 300
	for seed := range uint64(20) {
		random, now, hasGuesser := rand.New(rand.NewPCG(seed, 0)), time.Unix(1000, 0), seed%2 == 1
		l := newLimiter(&Options{PerAddress: Rate{5, time.Second}, PerUser: Rate{5, time.Minute}, PerPair: Rate{5, time.Minute}, Remember: 100})
		from := func(host int, password uint64) login {
			who := at("fleet", "192.0.2."+strconv.Itoa(host))
			who.password = password
			return who
		}
		l.succeeded(from(0, right), true, now) // a proxy, which is also the address of outdated devices
		guesses, failures := 0, map[int]int{}
		for range seconds {
			now = now.Add(time.Second)
			for range random.IntN(20) {
				host := random.IntN(4)
				if l.failed(from(host, 1+random.Uint64N(oldPasswords)), now) {
					failures[host]++
				}
			}
			if hasGuesser && l.failed(from(10+random.IntN(100), random.Uint64()), now) {
				guesses++
			}
			for _, host := range []int{0, 200 + random.IntN(50)} {
				if !hasGuesser && !l.succeeded(from(host, right), true, now) {
					t.Fatalf("seed %d: the right password is refused at host %d", seed, host)
				}
			}
		}
		if guesses > 5+seconds/60 {
			t.Errorf("seed %d: %d guesses were answered", seed, guesses)
		}
		for host, n := range failures {
			if n > 5+seconds+oldPasswords {
				t.Errorf("seed %d: %d failures of host %d were answered", seed, n, host)
			}
		}
	}
}

// Behind NAT, devices that repeat an old password share their address with users that log in for the first time.
func TestRepeatsBlockOnlyRepeats(t *testing.T) {
	t.Parallel()
	const right, old, burst = 0, 1, 5
	for _, isKnown := range []bool{false, true} {
		now := time.Unix(1000, 0)
		l := newLimiter(&Options{PerAddress: Rate{burst, time.Second}, PerUser: Rate{5, time.Minute}, PerPair: Rate{5, time.Minute}, Remember: 100})
		as := func(user string, password uint64) login {
			who := at(user, "192.0.2.1")
			who.password = password
			return who
		}
		if isKnown {
			l.succeeded(as("fleet", right), true, now)
		}
		for range 100 {
			l.failed(as("fleet", old), now)
		}
		now = now.Add(time.Second) // the first failure was a guess
		for range 100 {
			l.failed(as("fleet", old), now)
		}
		if !l.exhausted(as("fleet", old), now) {
			t.Errorf("known %t: repeats are not limited", isKnown)
		}
		for _, user := range []string{"other", "fleet"} {
			if !l.succeeded(as(user, right), false, now) {
				t.Errorf("known %t: the right password of %s is refused", isKnown, user)
			}
		}
		guesses := 0
		for i := range 100 {
			if l.failed(as("user"+strconv.Itoa(i), old), now) {
				guesses++
			}
		}
		if guesses != burst {
			t.Errorf("known %t: %d guesses were answered, want %d", isKnown, guesses, burst)
		}
	}
}

func TestMemory(t *testing.T) {
	t.Parallel()
	m := newPasswordCache(10)
	right, wrong := m.mac("alice", []byte("secret")), m.mac("alice", []byte("Secret"))
	check := func(name string, generation uint64, user string, sum mac, want bool) {
		t.Helper()
		if got := m.has(generation, user, sum); got != want {
			t.Errorf("%s: %t, want %t", name, got, want)
		}
	}
	check("nothing yet", 1, "alice", right, false)
	m.put(1, "alice", right)
	check("the password", 1, "alice", right, true)
	check("another", 1, "alice", wrong, false)
	check("another user", 1, "bob", right, false)
	check("after a reload", 2, "alice", right, false)
	m.put(2, "bob", m.mac("bob", nil))
	check("after another was kept", 2, "alice", right, false)
	m.put(1, "alice", right)
	check("kept too late", 2, "alice", right, false)
	check("kept too late, asked for the old", 1, "alice", right, false)
	if m.mac("ab", []byte("c")) == m.mac("a", []byte("bc")) {
		t.Error("user and password run into one another")
	}
	if newPasswordCache(1).mac("alice", []byte("secret")) == right {
		t.Error("two processes have the same key")
	}
}

func TestNewRefuses(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{
		"workers":       {Source: nothing{}, Workers: -1},
		"a rate of 0":   {Source: nothing{}, PerUser: Rate{0, time.Second}},
		"an empty time": {Source: nothing{}, PerPair: Rate{5, 0}},
	} {
		if _, err := New(o); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

type nothing struct{}

func (nothing) Verify(string, []byte) (ok, known bool, err error) { return false, false, nil }
func (nothing) Knows(string) bool                                 { return false }
func (nothing) Generation() uint64                                { return 0 }

// Strangers choose names as long as a CONNECT may be: what is left of them is as small as of others,
// and nothing of those who are refused without a look. It is not parallel: it measures the heap.
func TestLongNamesTakeNoRoom(t *testing.T) {
	const names, size = 1000, 60_000
	now := time.Unix(1000, 0)
	l := newLimiter(&Options{PerAddress: Rate{names / 2, time.Hour}, PerUser: Rate{1, time.Hour}, PerPair: Rate{1, time.Hour}, Remember: names})
	heap := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := heap()
	for i := range names {
		stranger := at(strings.Repeat("x", size)+strconv.Itoa(i), "192.0.2.1")
		if !l.exhausted(stranger, now) {
			l.failed(stranger, now)
		}
	}
	if grown := int64(heap() - before); grown > names*200 {
		t.Errorf("%d names of %d bytes left %d bytes", names, size, grown)
	}
	if have := l.users.Len(); have != names/2 {
		t.Errorf("%d names are remembered, of which %d counted", have, names/2)
	}
}
