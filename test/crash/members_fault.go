package crash

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// memberFault is a transient failure of a member. do injects it and returns the function that ends it.
type memberFault struct {
	name string
	do   func(m *Members, i int) (undo func() error, err error)
}

var memberFaults = []memberFault{
	{"is killed", func(m *Members, i int) (func() error, error) { return m.launch, m.end(i) }},
	{"is stopped", (*Members).pause},
	{"has its links cut", withLinks(linkCut)},
	{"has silent links", withLinks(linkSilent)},
	{"has slow links", withLinks(linkSlow)},
}

func withLinks(bad linkState) func(*Members, int) (func() error, error) {
	return func(m *Members, i int) (func() error, error) {
		m.setLinks(i, bad)
		return func() error {
			m.setLinks(i, linkUp)
			return nil
		}, nil
	}
}

// setLinks sets the state of all proxies from and to a member.
func (m *Members) setLinks(i int, next linkState) {
	for _, w := range m.proxies {
		if w.from == i || w.to == i {
			w.set(next)
		}
	}
}

// serving returns the node of a member that listens on the member port, or the first node if none does.
func (m *Members) serving(i int) *Process {
	for _, p := range m.members[i] {
		if len(m.members[i]) > 1 && listens(hostOf(p)+":7402") {
			return p
		}
	}
	return m.members[i][0]
}

func (m *Members) end(i int) error { return m.serving(i).End() }

func (m *Members) pause(i int) (undo func() error, err error) {
	p := m.serving(i)
	if p.cmd == nil {
		return m.launch, nil
	}
	process := p.cmd.Process
	return func() error { return wakeProcess(process) }, stopProcess(process)
}

// nextFault injects the next fault into a random member.
func (m *Members) nextFault() (undo func() error, err error) {
	if len(m.faults) == 0 {
		if m.faults = slices.Clone(m.kinds); m.kinds == nil {
			m.faults = slices.Clone(memberFaults)
		}
		m.random.Shuffle(len(m.faults), func(i, j int) { m.faults[i], m.faults[j] = m.faults[j], m.faults[i] })
	}
	f, i := m.faults[0], m.random.IntN(memberCount)
	m.faults = m.faults[1:]
	m.logProgress("member " + memberName(i) + " " + f.name)
	return f.do(m, i)
}

func (m *Members) logProgress(what string) {
	if m.Progress != nil {
		_, _ = fmt.Fprintln(m.Progress, what)
	}
}

// faultDuration returns a random duration for a fault.
func (m *Members) faultDuration() time.Duration {
	return time.Duration(m.random.Int64N(int64(cmp.Or(m.Longest, transientFault))))
}

// trouble implements Config.Trouble. It injects a transient fault when the clients become active.
func (m *Members) trouble(on bool) {
	if m.heal != nil {
		m.heal()
		m.heal = nil
	}
	if !on || m.Roaming {
		return
	}
	undo, err := m.nextFault()
	once := sync.OnceValue(undo)
	timer := time.AfterFunc(m.faultDuration(), func() { _ = once() }) // heal reports the error
	m.heal = func() {
		timer.Stop()
		m.failure = errors.Join(m.failure, err, once())
	}
}

// Kill implements [Broker]. Data that is in transit to or from the member is lost too.
func (m *Members) Kill() error {
	if m.random == nil {
		return nil
	}
	m.admit(false)
	if m.Roaming {
		undo, err := m.nextFault()
		<-time.After(m.faultDuration())
		m.failure = errors.Join(m.failure, err, undo())
	}
	m.trouble(false)
	for _, p := range m.nodes() {
		if err := p.hasEnded(); err != nil {
			return err
		}
	}
	var err error
	victim := m.random.IntN(memberCount + 1) // the last one means all
	for i := range m.members {
		if i == victim || victim == memberCount {
			m.logProgress("member " + memberName(i) + " is killed")
			p := m.serving(i)
			m.setLinks(i, linkCut)
			err = errors.Join(err, p.End())
			m.setLinks(i, linkUp)
		}
	}
	return err
}
