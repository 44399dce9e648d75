package members

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/internal/retry"
)

// other is another member.
type other struct {
	name      string
	addresses []string
	reach     retry.State     // whether its reports come
	ctx       context.Context // ends with the Set, or when it is no longer a member at these addresses
	end       context.CancelFunc
	handedOn  atomic.Int64 // clients that it serves now

	mu    sync.Mutex
	first int // of addresses: the one that answered last
	news
	speaking context.Context // see untilSilent; nil if nobody has asked since the last silence
	giveUp   context.CancelFunc
}

// news is what is known of another member.
type news struct {
	report   report
	heard    time.Time // zero: never
	awaited  time.Time // since when this member has tried to hear it
	silence  error     // why no reports come; nil if they do
	agreed   time.Time // when its settings were last seen to be the same
	dropped  int64     // messages for it, so far
	dropping time.Time // when that last grew
}

// others returns the other members, by name.
func (s *Set) others() []*other { return *s.list.Load() }

// named returns another member, nil if there is none with the name.
func (s *Set) named(name string) *other {
	all := s.others()
	if i := slices.IndexFunc(all, func(o *other) bool { return o.name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// listOf returns the other members of a configuration. Those that have not changed stay as they are.
func (s *Set) listOf(m *config.Members) *[]*other {
	var all []*other
	for _, wanted := range m.Others {
		o := s.named(wanted.Name)
		switch {
		case wanted.Name == s.name:
			continue
		case o == nil || !slices.Equal(o.addresses, wanted.Addresses):
			o = &other{name: wanted.Name, addresses: wanted.Addresses, news: news{agreed: time.Now(), awaited: time.Now()}}
			o.ctx, o.end = context.WithCancel(s.ctx)
		}
		all = append(all, o)
	}
	slices.SortFunc(all, func(a, b *other) int { return strings.Compare(a.name, b.name) })
	return &all
}

// startLocked begins the connections that this member dials. s.changing is held.
func (s *Set) startLocked(o *other) {
	o.mu.Lock()
	o.awaited = time.Now()
	o.mu.Unlock()
	s.tasks.Go(func() { s.follow(o) })
	s.tasks.Go(func() { s.mindSilence(o) })
	if o.name < s.name {
		s.tasks.Go(func() { s.keepLinked(o) })
	}
}

// Prepare checks the list of members of another configuration. After apply it is in force: what waited
// for a member that is no longer listed is dropped.
func (s *Set) Prepare(next *config.Config) (apply func() error, err error) {
	if s == nil {
		return func() error { return nil }, nil
	}
	for _, o := range next.Members.Others {
		for _, address := range o.Addresses {
			if host, _, _ := net.SplitHostPort(address); s.tls == nil && !loopback.Host(host) {
				return nil, fmt.Errorf("%s needs certificates, and this member was started without: restart it", address)
			}
		}
	}
	return func() error { return s.change(&next.Members) }, nil
}

func (s *Set) change(m *config.Members) (err error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.server.Members().SetRefuseWhileAway(m.RefuseWhileAway)
	before := s.others()
	s.list.Store(s.listOf(m))
	for _, o := range before {
		switch s.named(o.name) {
		case o:
		case nil:
			o.end()
			err = errors.Join(err, s.server.Members().Remove(o.name))
		default:
			o.end()
		}
	}
	for _, o := range s.others() {
		if slices.Contains(before, o) {
			continue
		}
		err = errors.Join(err, s.server.Members().Add(o.name))
		if s.serving {
			s.startLocked(o)
		}
	}
	return err
}

func (o *other) known() news {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.news
}
