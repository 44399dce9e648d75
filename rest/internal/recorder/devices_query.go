package recorder

import (
	"cmp"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Device is what the device log has about a client.
type Device struct {
	ClientID, Username string
	LastMessageAt      time.Time
	Problem            *apitypes.ClientProblem
	Status             string // a short label; "" for a connected client without a problem
	OnlyRefused        bool   // it is listed only for failed logins, so its username is unverified
	// OperatorText is Problem.Text with the details of a refusal, which can concern a backend or another tenant. Only Recorder.Device
	// sets it, and only for that kind of problem.
	OperatorText string
	// These describe the last connection of an offline client, and are zero while it is connected.
	LeftAt                   time.Time
	Protocol, Reason, Remote string
}

func (l *deviceLog) viewLocked(d *device, now time.Time, withMessages *apitypes.ClientProblem) Device {
	v := Device{ClientID: d.id(), Username: d.username(), LastMessageAt: d.lastMessageAt(), Problem: cmp.Or(d.connectionProblem(now, l.loadedAt), withMessages)}
	v.Status = d.status(v.Problem)
	if d.left == nil {
		return v
	}
	v.LeftAt, v.Protocol, v.Reason, v.Remote, v.OnlyRefused = d.left.At, d.left.Protocol, d.left.Reason, d.left.Remote, d.left.onlyRefused
	if l.removedUsers.has(v.Username) {
		v.Problem, v.Status = nil, "Access removed"
	}
	return v
}

// Device returns the entry of a client. It does not wait for the stored ones to be loaded.
func (r *Recorder) Device(clientID string) (v Device, ok bool) {
	now, drops := time.Now(), r.drops.client(clientID)
	withMessages := r.messageProblem(&drops, now)
	r.devices.mu.Lock()
	defer r.devices.mu.Unlock()
	d := r.devices.devices[clientID]
	if d == nil || d.isExpired(now) {
		return v, false
	}
	if v = r.devices.viewLocked(d, now, withMessages); v.Problem != nil && v.Problem.Kind == apitypes.ProblemRefused {
		v.OperatorText = d.trouble.refusedText(d.trouble.refusal)
	}
	return v, true
}

// DeviceCount returns the number of entries, including those of connected clients.
func (r *Recorder) DeviceCount() int {
	r.devices.mu.Lock()
	defer r.devices.mu.Unlock()
	return len(r.devices.devices)
}

// EachDevice calls visit for the clients that are offline or have a problem, in no particular order. visit must not keep
// its argument.
func (r *Recorder) EachDevice(visit func(*Device)) {
	r.persister.awaitLoaded()
	r.drops.collect()
	now := time.Now()
	problems := r.messageProblems(now)
	var batch []Device
	r.devices.scan(func(d *device) {
		if d.left == nil && d.trouble == nil && problems[d.id()] == nil {
			return
		}
		if v := r.devices.viewLocked(d, now, problems[d.id()]); d.left != nil || v.Problem != nil {
			batch = append(batch, v)
		}
	}, func() {
		for i := range batch {
			visit(&batch[i])
		}
		batch = batch[:0]
	})
}

// LastMessageAt returns when a client last published, or the zero time if that is not known.
func (r *Recorder) LastMessageAt(clientID string) time.Time {
	r.devices.mu.Lock()
	defer r.devices.mu.Unlock()
	if d := r.devices.devices[clientID]; d != nil {
		return d.lastMessageAt()
	}
	return time.Time{}
}
