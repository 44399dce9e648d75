package members

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/rest"
)

// report is what a member tells the others about itself, once a second. It is not changed once it is made.
type report struct {
	Release  string             `json:"release"`
	Figures  rest.MemberFigures `json:"figures"`
	Unlinked []string           `json:"unlinked,omitempty"` // those with which it has no working link
	Joining  bool               `json:"joining,omitempty"`  // it lacks retained messages or history
	Expires  time.Time          `json:"expires,omitzero"`   // its certificate
	Digests  map[string]string  `json:"digests"`            // of what must be the same everywhere, by name

	Leaving      bool `json:"leaving,omitempty"`
	SessionsLeft int  `json:"sessions_left,omitempty"` // counted once for each report: that looks at all sessions

	Intake    bool                `json:"intake,omitempty"`
	Turn      uint64              `json:"turn,omitempty"`
	Positions map[string]position `json:"positions,omitempty"` // by source
}

// compareEvery is how many reports have the same digests, unless a reload comes between: making them reads files.
const compareEvery = 5

// watch makes this member's reports, and acts on those of the others, until Close.
func (s *Set) watch() {
	var digests map[string]string
	var digested *config.Config
	for i := 0; ; i++ {
		if cfg := s.program.Config(); i%compareEvery == 0 || cfg != digested {
			digested, digests = cfg, s.digests()
			s.boundQueues()
		}
		r := report{Release: cli.Release(), Figures: s.figures(), Joining: s.isCopying(), Expires: s.expires(), Digests: digests}
		r.Leaving, r.SessionsLeft = s.server.Members().Leaving()
		for name, l := range s.links() {
			if !l.Linked {
				r.Unlinked = append(r.Unlinked, name)
			}
			if o := s.named(name); o != nil {
				o.look(&r, l.Dropped)
			}
		}
		slices.Sort(r.Unlinked)
		s.tendIntake(&r)
		s.publish(&r)
		if !retry.Wait(s.ctx.Done(), s.interval) {
			return
		}
	}
}

func (s *Set) publish(r *report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.own = *r
	close(s.refreshed)
	s.refreshed = make(chan struct{})
}

// latest returns this member's report, and a channel that is closed when there is a later one.
func (s *Set) latest() (report, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own, s.refreshed
}

func (s *Set) figures() rest.MemberFigures {
	st := s.server.Stats()
	return rest.MemberFigures{
		Connected: st.ClientsConnected, Disconnected: st.ClientsDisconnected, Subscriptions: st.Subscriptions,
		Received: st.MessagesReceived, Sent: st.MessagesSent, Dropped: st.MessagesDropped, Queued: st.Queued, Memory: st.MemoryAlloc,
	}
}

// names are those of all members, in order.
func (s *Set) names() []string {
	all := []string{s.name}
	for _, o := range s.others() {
		all = append(all, o.name)
	}
	slices.Sort(all)
	return all
}

// expires returns when this machine's certificate expires, the zero time without one.
func (s *Set) expires() (end time.Time) {
	if s.tls == nil {
		return end
	}
	if c, err := s.tls.GetCertificate(nil); err == nil && c.Leaf != nil {
		end = c.Leaf.NotAfter
	}
	return end
}

// ownSections of the configuration may differ between members: clients do not notice them.
var ownSections = []string{"store", "admin", "alarms", "tracing", "metrics", "shutdown_timeout", "restart_spread"}

func (s *Set) digests() map[string]string {
	cfg := s.program.Config()
	all := cfg.Agreed()
	all["members"] = fmt.Sprint(s.names(), cfg.Members.RefuseWhileAway)
	if s.lists != nil {
		maps.Copy(all, s.lists())
	}
	maps.DeleteFunc(all, func(name, _ string) bool { return slices.Contains(ownSections, name) })
	for name, text := range all {
		sum := sha256.Sum256([]byte(text))
		all[name] = hex.EncodeToString(sum[:8])
	}
	return all
}

// differing names what differs between two members. Other releases have other settings.
func differing(a, b *report) (names []string) {
	if a.Release != b.Release {
		return nil
	}
	all := map[string]string{}
	maps.Copy(all, a.Digests)
	maps.Copy(all, b.Digests)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if a.Digests[name] != b.Digests[name] {
			names = append(names, name)
		}
	}
	return names
}

// look notes since when a member differs from this one, and when messages for it were last dropped.
func (o *other) look(own *report, dropped int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(differing(own, &o.report)) == 0 {
		o.agreed = time.Now()
	}
	if dropped > o.dropped {
		o.dropped, o.dropping = dropped, time.Now()
	}
}

// sendReports gives another member each report, until the connection or the member ends.
func (s *Set) sendReports(o *other, conn net.Conn) error {
	defer conn.Close()
	defer closeWith(o.ctx, conn)()
	for {
		r, later := s.latest()
		if r.Digests != nil { // else the first one is being made
			_ = conn.SetWriteDeadline(time.Now().Add(s.patience)) // else the write fails
			if err := writeNote(conn, &r); err != nil {
				return err
			}
		}
		select {
		case <-later:
		case <-o.ctx.Done():
			return nil
		}
	}
}

// follow receives the reports of another member, until it ends.
func (s *Set) follow(o *other) {
	for {
		conn, err := s.dial(o, hello{Purpose: forReports})
		if err == nil {
			err = s.receiveReports(o, conn)
		}
		if o.ctx.Err() != nil {
			return
		}
		o.fellSilent(err)
		if o.reach.Down(err) {
			s.log.Warn("a member is not reached", "member", o.name, "err", err)
		}
		if !o.pauseAfter(err) {
			return
		}
	}
}

// reportTimeout is how long a connection may bring no report before another one is tried.
const reportTimeout = 5 * time.Second

func (s *Set) receiveReports(o *other, conn net.Conn) error {
	defer conn.Close()
	defer closeWith(o.ctx, conn)()
	for {
		var r report
		_ = conn.SetReadDeadline(time.Now().Add(reportTimeout)) // else the read fails
		if err := readNote(conn, &r); err != nil {
			return errSilent
		}
		o.hear(&r)
		if o.reach.Up() {
			s.log.Info("a member is reached", "member", o.name, "release", r.Release)
		}
	}
}

func (o *other) hear(r *report) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.report, o.heard, o.silence = *r, time.Now(), nil
}

func (o *other) fellSilent(why error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.silence = why
}
