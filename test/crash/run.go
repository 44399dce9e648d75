package crash

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Broker is what Run ends without a warning and starts again.
type Broker interface {
	// Start starts the broker on what is left of its data and returns how to
	// reach it, when it can be reached.
	Start(ctx context.Context) (dial func(context.Context) (net.Conn, error), err error)
	// Kill ends the broker at once. What a client has received until then was
	// sent before the end.
	Kill() error
	// Log returns the last of what the broker has said, for people.
	Log() string
}

// interrupter is a Broker that can be killed while it starts.
type interrupter interface {
	// StartInterrupted starts the broker and kills it after d, ready or not.
	StartInterrupted(ctx context.Context, d time.Duration) error
}

// Config says what Run does. Zero fields mean the default.
type Config struct {
	// Seed fixes what clients decide and how long the rounds are; what happens
	// at the same time differs from run to run.
	Seed uint64
	// Kills is how often the broker is killed; 20.
	Kills int
	// Events bounds the length of a round in events; 1,500.
	Events int
	// Rest is how long clients begin nothing before each kill: what the broker puts off
	// while it has other work must not wait for more of it.
	Rest time.Duration
	// Crowd is how many clients with Will Messages come besides, which all return at once after
	// each kill. The broker must give them WillRestartDelay for that. Its end takes as long.
	Crowd int
	// Patience is how long the broker may be idle and silent before undelivered messages count as
	// lost; default 5 s.
	Patience time.Duration
	// Trouble, if not nil, is called with true when clients begin to work, and
	// with false before it is looked at what they got: between, the broker's
	// disk may fail, and it may refuse what it cannot store.
	Trouble func(on bool)
	// GoOn carries a run to its end in spite of violations, to see which rules
	// a broker breaks.
	GoOn bool
	// Seek, if not empty, is the rule whose violation ends the run; others do not.
	Seek Rule
	// Progress receives a line for each round; nil discards them.
	Progress io.Writer
	// Rerun is the command that repeats the run, for the report; %d is the seed.
	Rerun string
}

func (c *Config) withDefaults() Config {
	out := *c
	if out.Kills == 0 {
		out.Kills = 20
	}
	if out.Events == 0 {
		out.Events = 1500
	}
	if out.Patience == 0 {
		out.Patience = 5 * time.Second
	}
	if out.Progress == nil {
		out.Progress = io.Discard
	}
	return out
}

// Run drives a broker with clients, kills and restarts it, and returns what the
// Checker saw. It ends at the first violation, after it has looked for others,
// unless the Config says GoOn or Seek.
// The error is for a run that could not be carried out: the report tells what
// was seen until there.
func Run(ctx context.Context, broker Broker, cfg Config) (*Report, error) {
	r := &run{cfg: cfg.withDefaults(), broker: broker, world: newWorld(), random: rand.New(rand.NewPCG(cfg.Seed, 0))}
	r.world.refusals = r.cfg.Trouble != nil
	r.world.history.checker.Refusals = r.world.refusals
	if r.cfg.Trouble == nil {
		r.cfg.Trouble = func(bool) {}
	}
	if m, ok := broker.(*Members); ok {
		r.members, r.world.history.checker.Late, r.world.history.checker.Roaming = m, true, m.Roaming
	}
	r.addClients()
	var wg sync.WaitGroup
	for _, c := range r.clients {
		wg.Go(c.main)
	}
	for _, m := range r.crowd {
		wg.Go(m.main)
	}
	err := r.rounds(ctx)
	r.world.enter(over)
	r.world.reach(nil)
	err = errors.Join(err, broker.Kill())
	wg.Wait()
	return r.report(), err
}

// run is one call of Run.
type run struct {
	cfg     Config
	broker  Broker
	members *Members // nil unless that is the broker
	world   *world
	random  *rand.Rand
	clients []*client
	crowd   []*member
	waves   []time.Duration // how long the crowd took to return
	kills   int
}

// addClients makes the clients: some publish, some subscribe, some do both, in
// both versions of the protocol.
func (r *run) addClients() {
	profiles := []profile{
		publisherProfile, publisherProfile, restlessProfile, restlessProfile, volatileProfile,
		stayingProfile, stayingProfile, movingProfile, movingProfile, forgetfulProfile, forgetfulProfile, muteProfile,
	}
	if r.cfg.Crowd > 0 {
		profiles = append(profiles, watcherProfile)
	}
	for i, p := range profiles {
		v := packets.V5
		if i%2 == 1 && !p.mute { // which has a Receive Maximum
			v = packets.V311
		}
		r.clients = append(r.clients, &client{
			world: r.world, id: fmt.Sprintf("c%d", i), version: v, profile: p,
			random: rand.New(rand.NewPCG(r.cfg.Seed, uint64(i)+1)),
		})
	}
	for i := range r.cfg.Crowd {
		r.crowd = append(r.crowd, newMember(r.world, i, r.cfg.Seed))
	}
}

// rounds is: start, look, work, kill, and so on. Some rounds, and the last one,
// wait until all is received that is due.
func (r *run) rounds(ctx context.Context) error {
	for {
		if err := r.start(ctx); err != nil {
			return err
		}
		last := r.kills == r.cfg.Kills
		if last || r.violated() || r.kills > 0 && r.random.IntN(3) == 0 || r.awaitsWills() {
			if err := r.settle(ctx, last || r.violated()); err != nil {
				return err
			}
		}
		if last || r.violated() {
			return nil
		}
		if err := r.work(ctx); err != nil {
			return err
		}
		if r.violated() {
			return r.settle(ctx, true) // that may find more
		}
		if err := r.kill(); err != nil {
			return err
		}
	}
}

// violated reports whether the run is to end early.
func (r *run) violated() bool {
	return !r.cfg.GoOn && slices.ContainsFunc(r.world.history.violations(), func(v Violation) bool {
		return r.cfg.Seek == "" || v.Rule == r.cfg.Seek
	})
}

// start starts the broker, at times after killing it in the middle of that.
func (r *run) start(ctx context.Context) error {
	if b, ok := r.broker.(interrupter); ok && r.kills > 0 && r.random.IntN(5) == 0 {
		if err := b.StartInterrupted(ctx, time.Duration(r.random.IntN(150))*time.Millisecond); err != nil {
			return err
		}
	}
	dial, err := r.broker.Start(ctx)
	if err != nil {
		return fmt.Errorf("start the broker after %d kills: %w", r.kills, err)
	}
	r.world.history.add(Event{Kind: BrokerStarted, Note: fmt.Sprintf("round %d", r.kills)})
	if r.kills > 0 && r.members == nil { // those agree when no message is under way
		if err := r.readRetained(dial); err != nil {
			return err
		}
	}
	r.world.reach(dial)
	return r.awaitCrowd(ctx)
}

// work lets clients do as they like until the moment of the kill, which is a
// number of events away, or until the first violation.
func (r *run) work(ctx context.Context) error {
	r.world.enter(working)
	r.cfg.Trouble(true)
	timer := time.NewTimer(quietRound)
	defer timer.Stop()
	failed := r.world.history.failed
	if r.cfg.GoOn || r.cfg.Seek != "" {
		failed = nil
	}
	select {
	case <-r.world.history.after(1 + r.random.IntN(r.cfg.Events)):
	case <-failed:
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	return r.rest(ctx)
}

// quietRound is how long a round with few events may last.
const quietRound = 10 * time.Second

// rest leaves the broker alone for as long as the Config says.
func (r *run) rest(ctx context.Context) error {
	if r.cfg.Rest == 0 {
		return nil
	}
	r.world.enter(resting)
	timer := time.NewTimer(r.cfg.Rest)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *run) kill() error {
	r.world.reach(nil)
	r.world.history.add(Event{Kind: BrokerKilled})
	r.kills++
	defer r.cfg.Trouble(false)
	_, _ = fmt.Fprintf(r.cfg.Progress, "kill %d of %d, %d events\n", r.kills, r.cfg.Kills, len(r.world.history.events()))
	return r.broker.Kill()
}

// settle waits until every client is back, has nothing unfinished, and got what
// is due, or nothing comes any more; then whatever did not come is lost. A client that is
// mute gets all at the end of the run.
func (r *run) settle(ctx context.Context, last bool) error {
	r.cfg.Trouble(false)
	p := settling
	if last {
		p = finishing
	}
	r.world.enter(p)
	if err := r.awaitQuiet(ctx); err != nil {
		return err
	}
	if r.members != nil {
		if err := r.members.await(ctx, true); err != nil {
			return err
		}
	}
	for _, c := range r.clients {
		kind := Drained
		if c.isMute() {
			kind = Waited
		}
		r.world.history.add(Event{Kind: kind, Client: c.id, Note: c.waitsFor()})
	}
	if last || r.awaitsWills() {
		r.world.history.add(Event{Kind: WillsAwaited})
	}
	if r.members != nil {
		return r.members.atEach(r.readRetained)
	}
	_, dial, _ := r.world.now()
	return r.readRetained(dial)
}

// awaitQuiet waits until everything that is due has arrived and nothing more follows, or until the broker
// has been idle and silent for Config.Patience. A broker that keeps rejecting a client is never silent, so
// the total time is bounded as well.
func (r *run) awaitQuiet(ctx context.Context) error {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var silence, total time.Duration
	for quiet, seen := 0, 0; quiet < quietTicks && silence < r.cfg.Patience && total < maxPatience*r.cfg.Patience; total += tick {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		switch n := len(r.world.history.events()); {
		case n != seen:
			quiet, seen, silence = 0, n, 0
		case r.settled():
			quiet++
		case isIdle(r.broker):
			silence += tick
		}
	}
	return nil
}

// quietTicks is how long, after all is settled, something may still come that
// should not.
const quietTicks = 5

// maxPatience is how many times Config.Patience a broker may take until all is settled.
const maxPatience = 20

func (r *run) settled() bool {
	for _, c := range r.clients {
		if c.waitsFor() != "" || r.world.history.owed(c.id) > 0 || !c.isMute() && r.world.history.due(c.id) > 0 {
			return false
		}
	}
	if p, _, _ := r.world.now(); (p == finishing || r.awaitsWills()) && r.world.history.dueWills() > 0 {
		return false
	}
	return r.world.history.dueShared() == 0
}

// awaitsWills reports whether this round waits for Will Messages, whose time begins anew with each
// crash. So the dead return now and then.
func (r *run) awaitsWills() bool { return len(r.crowd) > 0 && r.kills > 0 && r.kills%10 == 0 }

// readRetained fails only if the broker does. One that may refuse is asked again.
func (r *run) readRetained(dial dialer) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		conn, err := dial(ctx)
		if err == nil {
			err = r.world.readRetained(conn)
		}
		if err == nil {
			return nil
		}
		if !r.world.refusals || ctx.Err() != nil {
			return fmt.Errorf("read the retained messages after %d kills: %w", r.kills, err)
		}
		<-time.After(10 * time.Millisecond)
	}
}
