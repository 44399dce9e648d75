// Package waitlock has a mutex for critical sections that wait, for example for a disk or for another node. A
// testing/synctest bubble does not advance its clock while a goroutine waits for a sync.Mutex, so a holder that needs
// time to pass would never continue.
package waitlock

import "sync"

// Mutex is like sync.Mutex, but its waiters are durably blocked. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{} // capacity one: full while it is locked
}

// Lock waits until the mutex is free, and locks it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock frees the mutex. It panics if that is not locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.held:
	default:
		panic("waitlock: unlock of an unlocked mutex")
	}
}

var _ sync.Locker = (*Mutex)(nil)
