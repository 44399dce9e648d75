package mqtt

import (
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// A Sparkplug message can only be decoded with the birth certificate that preceded it, possibly days
// later. The server does not decode payloads, but it gives Sparkplug messages timestamps that are
// in order across connections, and reports them to the hook that records the births.

// birthRecorder is that hook. It is not part of the public API.
type birthRecorder interface {
	// RecordSparkplug is called with each birth before it is routed, and with each other Sparkplug message that
	// a collector or a history gets. at is on the clock of Collected.At or, with inHistory, on that of the
	// histories. late means that newer messages may have been reported. It must not block or keep the payload.
	RecordSparkplug(topic string, payload []byte, at time.Time, inHistory, late bool)
}

// birthRecording is the server's side of a birthRecorder.
type birthRecording struct {
	recorder birthRecorder

	mu    sync.Mutex // a leaf
	dated time.Time  // of the last Sparkplug message
}

const sparkplugNamespace = "spBv1.0/"

// birthFilters match the topics of birth certificates.
var birthFilters = [...]string{sparkplugNamespace + "+/NBIRTH/+", sparkplugNamespace + "+/DBIRTH/+/+"}

// attachBirthRecorder starts reporting to a hook if it is a birthRecorder. Other members are asked
// for births even if no client here subscribes to them.
func (s *Server) attachBirthRecorder(hook any) {
	if recorder, ok := hook.(birthRecorder); ok && s.births.CompareAndSwap(nil, &birthRecording{recorder: recorder}) {
		for _, filter := range birthFilters {
			s.members.countFilter(filter, 1, 0)
		}
	}
}

// isSparkplug reports whether a publication is in the Sparkplug namespace and there is a birthRecorder.
func (pub *publication) isSparkplug() bool {
	return strings.HasPrefix(pub.topic, sparkplugNamespace) && pub.router.server.births.Load() != nil
}

func (pub *publication) isBirth() bool {
	return topics.Match(birthFilters[0], pub.topic) || topics.Match(birthFilters[1], pub.topic)
}

// recordBirth reports a Sparkplug publication if it is a birth.
func (pub *publication) recordBirth(from provenance) {
	if !pub.isBirth() {
		return
	}
	r, s := pub.router, pub.router.server
	recorder := s.births.Load().recorder
	recorder.RecordSparkplug(pub.topic, pub.payload, r.dateSparkplug(), false, false)
	if x := &s.histories; x.active != nil {
		now := markOf(s.clock.lasting())
		x.mu.Lock()
		x.last = max(x.last+1, now, from.followed(now))
		at := from.timeOf(x.last)
		x.mu.Unlock()
		recorder.RecordSparkplug(pub.topic, pub.payload, at.time(), true, false)
	}
	if pub.sentQoS > 0 && !pub.arrived && s.options.Store != nil {
		r.begin() // commits are ordered, so the acknowledgement follows that of the recorder
	}
}

// recordCollected returns Collected.At for a Sparkplug publication, and reports it.
func (pub *publication) recordCollected() time.Time {
	at := pub.router.dateSparkplug()
	if !pub.isBirth() {
		pub.router.server.births.Load().recorder.RecordSparkplug(pub.topic, pub.payload, at, false, false)
	}
	return at
}

// recordKept reports a Sparkplug publication that a history has stored, unless recordBirth has done so.
func (pub *publication) recordKept(from provenance) {
	if from.copied || !pub.isBirth() {
		pub.router.server.births.Load().recorder.RecordSparkplug(pub.topic, pub.payload, from.timeOf(pub.mark).time(), true, from.copied)
	}
}

// dateSparkplug returns a time after those of all earlier Sparkplug messages, and of the router's
// own messages, unless the clock was set back.
func (r *router) dateSparkplug() time.Time {
	x := r.server.births.Load()
	x.mu.Lock()
	defer x.mu.Unlock()
	x.dated = r.server.clock.dateAfter(x.dated)
	if ahead := r.dated.Sub(x.dated); ahead >= 0 && ahead < settingStep {
		x.dated = r.dated.Add(time.Microsecond)
	}
	r.dated = x.dated
	return x.dated
}
