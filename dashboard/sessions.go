package dashboard

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// Limits on login sessions.
const (
	idleTimeout     = 12 * time.Hour
	maximumLifetime = 7 * 24 * time.Hour
	maximumSessions = 1000
	// maximumTenantSessions keeps one tenant from logging out everyone else.
	maximumTenantSessions = 50
)

const (
	useInterval = 30 * time.Minute // how stale the stored time of last use may become
	saveTimeout = 3 * time.Second  // for a write to the store
)

// session is the login of one browser.
type session struct {
	storedSession
	login  *rest.Login // nil after a restart, until the browser's next request
	key    tokenHash
	ctx    context.Context // canceled when the session is closed
	cancel context.CancelFunc
	used   time.Time // guarded by sessions.mu, like Used
}

// storedSession is the persisted form of a session, keyed by the hash of its token. It cannot be used to log
// in without the token.
type storedSession struct {
	Sealed []byte    `json:"sealed"`
	Began  time.Time `json:"began"`
	Used   time.Time `json:"used"`
}

type tokenHash [sha256.Size]byte

// sessions holds the login sessions of all browsers.
type sessions struct {
	api  *rest.Handler
	book *mqtt.Notebook // nil if sessions are not persisted

	saving sync.Mutex // held while writing to the notebook; lock it before mu

	mu    sync.Mutex
	list  map[tokenHash]*session // keyed by the hash of the cookie value
	dirty map[tokenHash]struct{} // sessions to write, or to delete if they are not in list
}

// newSessions loads the stored sessions. If they cannot be read, users have to log in again.
func newSessions(api *rest.Handler, book *mqtt.Notebook) *sessions {
	ss := &sessions{api: api, book: book, list: make(map[tokenHash]*session), dirty: make(map[tokenHash]struct{})}
	if book != nil {
		_ = book.Range("", "", func(key string, value []byte) bool { // the store logs its own failures
			var stored storedSession
			if len(key) == len(tokenHash{}) && json.Unmarshal(value, &stored) == nil {
				ss.add(tokenHash([]byte(key)), stored)
			}
			return true
		})
	}
	return ss
}

// add inserts a session. The caller must hold ss.mu unless ss is not shared yet.
func (ss *sessions) add(key tokenHash, stored storedSession) *session {
	s := &session{storedSession: stored, key: key, used: stored.Used}
	s.ctx, s.cancel = context.WithDeadline(context.Background(), stored.Began.Add(maximumLifetime))
	ss.list[key] = s
	return s
}

// create starts a session and returns its token.
func (ss *sessions) create(login *rest.Login) (token string) {
	token = rand.Text()
	now := time.Now()
	ss.mu.Lock()
	ss.evictOfTenant(login.Tenant())
	ss.evict(now)
	s := ss.add(sha256.Sum256([]byte(token)), storedSession{Sealed: login.Seal(token), Began: now, Used: now})
	s.login = login
	ss.markDirty(s)
	ss.mu.Unlock()
	_ = ss.save() // people must be able to log in to see why the store refuses writes
	return token
}

// evict removes expired sessions and, at the limit, the least recently used one. The caller must hold ss.mu.
func (ss *sessions) evict(now time.Time) {
	var oldest *session
	for _, s := range ss.list {
		if s.expired(now) {
			ss.remove(s)
		} else if oldest == nil || s.used.Before(oldest.used) {
			oldest = s
		}
	}
	if len(ss.list) >= maximumSessions {
		ss.remove(oldest)
	}
}

// evictOfTenant removes the least recently used session of a tenant that is at its limit. The caller must hold ss.mu.
func (ss *sessions) evictOfTenant(tenant string) {
	var own []*session
	for _, s := range ss.list {
		if tenant != "" && s.login != nil && s.login.Tenant() == tenant {
			own = append(own, s)
		}
	}
	if len(own) >= maximumTenantSessions {
		ss.remove(slices.MinFunc(own, func(a, b *session) int { return a.used.Compare(b.used) }))
	}
}

func (s *session) expired(now time.Time) bool {
	return now.Sub(s.used) >= idleTimeout || now.Sub(s.Began) >= maximumLifetime || s.login != nil && !s.login.Valid()
}

// find returns the session for a token, or nil if it does not exist or has expired.
func (ss *sessions) find(token string) *session {
	s, changed := ss.use(token, time.Now())
	if changed {
		_ = ss.save() // retried by the next save
	}
	return s
}

func (ss *sessions) use(token string, now time.Time) (s *session, changed bool) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if s = ss.list[sha256.Sum256([]byte(token))]; s == nil {
		return nil, false
	}
	if s.login == nil {
		s.login = ss.api.Unseal(token, s.Sealed)
	}
	if s.login == nil || s.expired(now) {
		ss.remove(s)
		return nil, true
	}
	if s.used = now; now.Sub(s.Used) < useInterval {
		return s, false
	}
	s.Used = now
	ss.markDirty(s)
	return s, true
}

// remove closes a session. The caller must hold ss.mu.
func (ss *sessions) remove(s *session) {
	delete(ss.list, s.key)
	ss.markDirty(s)
	s.cancel()
}

// markDirty marks a session for the next save. The caller must hold ss.mu.
func (ss *sessions) markDirty(s *session) {
	if ss.book != nil {
		ss.dirty[s.key] = struct{}{}
	}
}

// revoke closes a session, or all sessions if s is nil. If it returns an error, a restart may bring them
// back.
func (ss *sessions) revoke(s *session) error {
	ss.mu.Lock()
	for _, each := range ss.list {
		if s == nil || each == s {
			ss.remove(each)
		}
	}
	ss.mu.Unlock()
	return ss.save()
}

// save persists the changed sessions, and returns an error if a closed session is still stored. Deletions are
// written first and separately, because a full store still accepts them.
func (ss *sessions) save() error {
	ss.saving.Lock()
	defer ss.saving.Unlock()
	var ended, active []mqtt.Note
	ss.mu.Lock()
	for key := range ss.dirty {
		if s := ss.list[key]; s == nil {
			ended = append(ended, mqtt.Note{Key: string(key[:])})
		} else if value, err := json.Marshal(s.storedSession); err == nil {
			active = append(active, mqtt.Note{Key: string(key[:]), Value: value})
		}
	}
	clear(ss.dirty)
	ss.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), saveTimeout)
	defer cancel()
	err := ss.write(ctx, ended)
	_ = ss.write(ctx, active) // on failure, these sessions still work until a restart
	return err
}

// write stores records. If that fails, they are left for the next save.
func (ss *sessions) write(ctx context.Context, notes []mqtt.Note) error {
	if len(notes) == 0 {
		return nil
	}
	err := ss.book.Write(ctx, notes...)
	if err != nil {
		ss.mu.Lock()
		defer ss.mu.Unlock()
		for _, note := range notes {
			ss.dirty[tokenHash([]byte(note.Key))] = struct{}{}
		}
	}
	return err
}

// close closes the sessions in this process. They stay in the store for the next one.
func (ss *sessions) close() {
	_ = ss.save() // last retry of failed writes
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for _, s := range ss.list {
		s.cancel()
	}
	clear(ss.list)
	clear(ss.dirty)
}
