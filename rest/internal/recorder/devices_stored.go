package recorder

import (
	"container/list"
	"errors"
	"runtime"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

const (
	devicePrefix = "device/"
	// returnTime is how long the clients of the previous run have to return before their records are rewritten.
	returnTime = 5 * time.Minute

	// The last message of a connected client is stored once it is silentTime old, so that a restart does not hide a silent
	// device, and a busy one costs no writes.
	silentTime, silenceInterval = time.Hour, 10 * time.Minute
)

// storedState says what a device's record in the notebook is.
type storedState uint8

const (
	notStored       storedState = iota
	storedOutdated              // or that of an offline client, which only a change makes dirty
	storedConnected             // it stays valid if the client reconnects
)

// deviceRecord is the stored form of a device. That of a connected client has only what a reconnect does not change,
// and the last message of a silent one.
type deviceRecord struct {
	ID          string     `json:"id"`
	Username    string     `json:"username,omitzero"`
	Known       bool       `json:"known,omitzero"`
	Left        *departure `json:"left,omitempty"`
	LastMessage int64      `json:"last_message,omitzero"`
}

func (l *deviceLog) load(book *mqtt.Notebook) error {
	alive, reason, err := readLastAlive(book)
	now := time.Now()
	if alive.At.IsZero() {
		alive.At = now
	}
	var records []*deviceRecord
	err = errors.Join(err, l.loadRemovedUsers(book), readNotes(book, devicePrefix, func(r *deviceRecord) {
		if r.Left == nil {
			r.Left = &departure{At: alive.At, Reason: reason, Unexpected: r.Known, byRestart: true} // see hasFailed
		}
		r.Left.id, r.Left.username = r.ID, r.Username
		records = append(records, r)
	}))
	slices.SortFunc(records, func(a, b *deviceRecord) int { return b.Left.At.Compare(a.Left.At) })
	for batch := range slices.Chunk(records, scanBatch) {
		l.mu.Lock()
		for _, r := range batch {
			l.restoreLocked(r)
		}
		l.mu.Unlock()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loadedAt = now
	l.trimLocked(now)
	return err
}

// restoreLocked adds a record that is older than all entries.
func (l *deviceLog) restoreLocked(r *deviceRecord) {
	l.dropRefusedLocked(r.ID)
	d, push := l.devices[r.ID], (*list.List).PushFront
	if d == nil {
		d = &device{left: r.Left, known: r.Known}
		l.devices[r.ID] = d
		l.indexLocked(d)
	} else { // it has connected again since the start
		l.unlistLocked(d)
		d.known, push = true, (*list.List).PushBack
	}
	d.lastMessage, d.stored = max(d.lastMessage, r.LastMessage), storedOutdated
	if r.Left.byRestart {
		d.isSilent = r.LastMessage != 0
		l.markDirtyLocked(d)
		if d.known == r.Known && d.username() == r.Username {
			d.stored = storedConnected
		}
	}
	if d.left != nil {
		l.listLocked(d, push)
	}
}

func (l *deviceLog) markDirtyLocked(d *device) {
	if d.dirtyAt == 0 {
		l.dirty = append(l.dirty, d)
		d.dirtyAt = int32(len(l.dirty))
	}
}

func (l *deviceLog) markCleanLocked(d *device) {
	if d.dirtyAt == 0 {
		return
	}
	end := len(l.dirty) - 1
	last := l.dirty[end]
	l.dirty[d.dirtyAt-1], last.dirtyAt = last, d.dirtyAt
	l.dirty, d.dirtyAt = slices.Delete(l.dirty, end, end+1), 0
}

// markSilentLocked marks the connected clients that have fallen silent, or have published again. It releases the lock briefly.
func (l *deviceLog) markSilentLocked(now time.Time) {
	n := 0
	for _, d := range l.devices {
		if d.client != nil && d.stored == storedConnected {
			at := d.lastMessageAt()
			isSilent := !at.IsZero() && now.Sub(at) >= silentTime
			if before := d.lastMessage; isSilent || d.isSilent {
				if d.recordLastMessage(); isSilent != d.isSilent || d.lastMessage != before {
					d.isSilent, d.stored = isSilent, storedOutdated
					l.markDirtyLocked(d)
				}
			}
		}
		if n++; n%scanBatch == 0 { // connecting clients wait for the lock
			l.mu.Unlock()
			runtime.Gosched()
			l.mu.Lock()
		}
	}
}

func (l *deviceLog) unsaved() []mqtt.Note {
	l.mu.Lock()
	if now := time.Now(); now.Sub(l.silenceCheckedAt) >= silenceInterval {
		l.silenceCheckedAt = now
		l.markSilentLocked(now)
	}
	l.trimLocked(time.Now())
	changed, deleted, notes := slices.Clone(l.dirty), l.deleted, l.removedUsers.unsaved()
	l.deleted = map[string]struct{}{}
	l.mu.Unlock()
	for id := range deleted {
		notes = append(notes, mqtt.Note{Key: devicePrefix + id})
	}
	for _, d := range changed { // lock once per record, because connecting clients wait for the lock
		if r, ok := l.takeRecord(d); ok {
			notes = append(notes, jsonNote(devicePrefix+r.ID, &r))
		}
	}
	return notes
}

// takeRecord returns the record that the caller must write for a device, if any.
func (l *deviceLog) takeRecord(d *device) (r deviceRecord, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isRemoved := d.dirtyAt == 0
	l.markCleanLocked(d)
	if isRemoved || (d.left == nil && d.stored == storedConnected) {
		return r, false
	}
	r = deviceRecord{ID: d.id(), Username: d.username(), Known: d.known}
	switch {
	case d.left == nil:
		if d.stored = storedConnected; d.isSilent {
			r.LastMessage = d.lastMessage
		}
	case d.stored == storedConnected && l.mayReturnLocked(d):
		l.markDirtyLocked(d)
		return r, false
	default:
		d.stored, r.Left, r.LastMessage = storedOutdated, new(*d.left), d.lastMessage
	}
	return r, true
}

// mayReturnLocked reports whether a device has left with the previous run, which was only a short time ago.
func (l *deviceLog) mayReturnLocked(d *device) bool {
	return d.left.byRestart && time.Since(l.loadedAt) < returnTime
}
