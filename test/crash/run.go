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

// Broker is the system under test, which Run kills and restarts.
type Broker interface {
	// Start starts the broker on its remaining data, waits until it is ready, and returns a function that
	// connects to it.
	Start(ctx context.Context) (dial func(context.Context) (net.Conn, error), err error)
	// Kill stops the broker immediately. Everything that clients receive was sent before the kill.
	Kill() error
	// Log returns the end of the broker's log.
	Log() string
}

// interrupter is a Broker that can be killed while it starts.
type interrupter interface {
	// StartInterrupted starts the broker and kills it after d, ready or not.
	StartInterrupted(ctx context.Context, d time.Duration) error
}

// Config configures Run. Zero fields select the default.
type Config struct {
	// Seed determines the clients' decisions and the length of the rounds. Timing still differs between runs.
	Seed uint64
	// Kills is the number of kills; default 20.
	Kills int
	// Events is the maximum number of events in a round; default 1,500.
	Events int
	// Rest is how long the clients start nothing new before each kill. This reveals deferred writes that only
	// further traffic would flush.
	Rest time.Duration
	// Quiet makes the publishers send one message at a time, mostly with QoS 1. Only such writes are batched.
	Quiet bool
	// Crowd is the number of additional clients with Will Messages, which all reconnect immediately after
	// each kill. The broker's WillRestartDelay must allow for that, and also delays the end of the run.
	Crowd int
	// Patience is how long the broker may be idle and silent before undelivered messages count as
	// lost; default 5 s.
	Patience time.Duration
	// Trouble, if set, is called with true when the clients become active, and with false before their
	// deliveries are checked. In between, the broker's disk may fail, and the broker may reject what it
	// cannot store.
	Trouble func(on bool)
	// GoOn continues a run after violations, to find all rules that a broker violates.
	GoOn bool
	// Seek, if set, is the only rule whose violation stops the run.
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

// Run drives a broker with clients, kills and restarts it, and returns the Checker's findings. Unless GoOn or
// Seek is set, it stops at the first violation, after a final check for others. An error means that the run
// could not be completed; the report then covers the events so far.
func Run(ctx context.Context, broker Broker, cfg Config) (*Report, error) {
	r := &run{cfg: cfg.withDefaults(), broker: broker, world: newWorld(), random: rand.New(rand.NewPCG(cfg.Seed, 0))}
	r.world.refusals = r.cfg.Trouble != nil
	r.world.history.checker.Refusals = r.world.refusals
	if r.cfg.Trouble == nil {
		r.cfg.Trouble = func(bool) {}
	}
	if c, ok := broker.(*Cluster); ok {
		c.history.Store(r.world.history)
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
	r.world.setDialer(nil)
	err = errors.Join(err, broker.Kill())
	wg.Wait()
	return r.report(), err
}

// run is one call of Run.
type run struct {
	cfg     Config
	broker  Broker
	world   *world
	random  *rand.Rand
	clients []*client
	crowd   []*crowdClient
	waves   []time.Duration // how long the crowd took to reconnect after each start
	kills   int
}

// addClients creates a mix of publishers and subscribers, for both protocol versions.
func (r *run) addClients() {
	profiles := []profile{
		publisherProfile, publisherProfile, restlessProfile, restlessProfile, volatileProfile,
		stayingProfile, stayingProfile, movingProfile, movingProfile, forgetfulProfile, forgetfulProfile, muteProfile,
	}
	if r.cfg.Crowd > 0 {
		profiles = append(profiles, watcherProfile)
	}
	if r.cfg.Quiet {
		profiles = append(profiles, backEndProfile)
	}
	for i, p := range profiles {
		p.quiet = r.cfg.Quiet
		v := packets.V5
		if i%2 == 1 && !p.mute { // the mute client needs Receive Maximum
			v = packets.V311
		}
		r.clients = append(r.clients, &client{
			world: r.world, id: fmt.Sprintf("c%d", i), version: v, profile: p,
			random: rand.New(rand.NewPCG(r.cfg.Seed, uint64(i)+1)),
		})
	}
	for i := range r.cfg.Crowd {
		r.crowd = append(r.crowd, newCrowdClient(r.world, i, r.cfg.Seed))
	}
}

// rounds is the main loop: start, check, work, kill. Some rounds, including the last, wait until all due
// messages have arrived.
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
		if err := r.operate(ctx); err != nil {
			return err
		}
		if r.violated() {
			return r.settle(ctx, true) // this may find more violations
		}
		if err := r.kill(); err != nil {
			return err
		}
	}
}

// operate lets a cluster repair or prepare an operating mistake. The clients rest meanwhile, and then work again.
func (r *run) operate(ctx context.Context) error {
	c, ok := r.broker.(*Cluster)
	if !ok || !c.Mistakes || r.violated() {
		return nil
	}
	if paused, err := c.beforeKill(ctx, func() { r.world.enter(resting) }); err != nil || !paused {
		return err
	}
	return r.work(ctx)
}

// violated reports whether the run is to end early.
func (r *run) violated() bool {
	return !r.cfg.GoOn && slices.ContainsFunc(r.world.history.violations(), func(v Violation) bool {
		return r.cfg.Seek == "" || v.Rule == r.cfg.Seek
	})
}

// start starts the broker, sometimes after killing it during a first attempt.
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
	if r.kills > 0 {
		if err := r.readRetained(dial); err != nil {
			return err
		}
	}
	r.world.setDialer(dial)
	return r.awaitCrowd(ctx)
}

// work lets the clients act for a random number of events, or until the first violation.
func (r *run) work(ctx context.Context) error {
	r.world.enter(working)
	r.cfg.Trouble(true)
	timer := time.NewTimer(maxRound)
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

// maxRound bounds the duration of a round with few events.
const maxRound = 10 * time.Second

// rest keeps the clients idle for Config.Rest.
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
	r.world.setDialer(nil)
	r.world.history.add(Event{Kind: BrokerKilled})
	r.kills++
	defer r.cfg.Trouble(false)
	_, _ = fmt.Fprintf(r.cfg.Progress, "kill %d of %d, %d events\n", r.kills, r.cfg.Kills, len(r.world.history.events()))
	return r.broker.Kill()
}

// settle waits until every client has reconnected, completed its flows and received its messages, or until
// the broker falls silent. Missing messages are then reported as lost. The mute client only receives all its
// messages at the end of the run.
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
	for quiet, seen := 0, 0; quiet < quietTicks && silence < r.cfg.Patience && total < maxSettleFactor*r.cfg.Patience; total += tick {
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

// quietTicks is how long to watch for unexpected packets after everything has settled.
const quietTicks = 5

// maxSettleFactor bounds the total time to settle, as a multiple of Config.Patience.
const maxSettleFactor = 20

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

// awaitsWills reports whether this round waits for Will Messages. Each crash restarts their delay, so without
// such rounds dead clients would never reconnect.
func (r *run) awaitsWills() bool { return len(r.crowd) > 0 && r.kills > 0 && r.kills%10 == 0 }

// readRetained reads all retained messages. It retries if the broker is allowed to refuse.
func (r *run) readRetained(dial dialer) error {
	ctx, cancel := context.WithTimeout(context.Background(), responseTimeout)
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
