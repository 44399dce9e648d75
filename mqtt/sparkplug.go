package mqtt

import (
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/topics"
)

// A Sparkplug message can only be decoded with the birth certificate that preceded it, possibly days
// later. The server does not decode payloads, but it gives Sparkplug messages timestamps that are
// in order across connections, and reports them to the hook that records the births.

// birthRecording is the server's side of a BirthRecorder.
type birthRecording struct {
	recorder BirthRecorder

	mu            sync.Mutex // a leaf
	lastTimestamp time.Time  // of the last Sparkplug message
}

const sparkplugNamespace = "spBv1.0/"

// birthFilters match the topics of birth certificates.
var birthFilters = [...]string{sparkplugNamespace + "+/NBIRTH/+", sparkplugNamespace + "+/DBIRTH/+/+"}

// attachBirthRecorder starts reporting to a hook if it is a BirthRecorder.
func (s *Server) attachBirthRecorder(hook any) {
	if recorder, ok := hook.(BirthRecorder); ok {
		s.births.CompareAndSwap(nil, &birthRecording{recorder: recorder})
	}
}

// isSparkplug reports whether a publication is in the Sparkplug namespace and there is a BirthRecorder.
func (pub *publication) isSparkplug() bool {
	s := pub.router.server
	return (strings.HasPrefix(pub.topic, sparkplugNamespace) || s.tenants != nil && tenantSparkplug(pub.topic) != "") && s.births.Load() != nil
}

// mayBeSparkplug is a precondition of isSparkplug that the compiler can inline.
func (pub *publication) mayBeSparkplug() bool {
	return pub.router.server.tenants != nil || strings.HasPrefix(pub.topic, sparkplugNamespace)
}

// tenantSparkplug returns a topic without its first level if the rest is in the Sparkplug namespace, otherwise "".
func tenantSparkplug(topic string) string {
	if rest := topic[strings.IndexByte(topic, '/')+1:]; strings.HasPrefix(rest, sparkplugNamespace) {
		return rest
	}
	return ""
}

// isRecordedBirth reports whether the messages on a topic are births that must be reported.
func (s *Server) isRecordedBirth(topic string) bool {
	if s.tenants != nil && !strings.HasPrefix(topic, sparkplugNamespace) {
		topic = tenantSparkplug(topic)
	}
	return strings.HasPrefix(topic, sparkplugNamespace) && s.births.Load() != nil &&
		(topics.Match(birthFilters[0], topic) || topics.Match(birthFilters[1], topic))
}

// report fills in the remaining fields of an arrival and passes it to the recorder.
func (pub *publication) report(a SparkplugArrival) {
	a.Topic = pub.topic
	a.Payload = pub.payload
	pub.router.server.births.Load().recorder.RecordSparkplug(a)
}

// recordBirth reports a Sparkplug publication if it is a birth.
func (pub *publication) recordBirth() {
	r, s := pub.router, pub.router.server
	if !s.isRecordedBirth(pub.topic) {
		return
	}
	pub.report(SparkplugArrival{At: r.sparkplugTimestamp()})
	if s.histories.enabled.Load() {
		pub.report(SparkplugArrival{At: s.histories.Tick().Wall(), InHistory: true})
	}
	if pub.sentQoS > 0 && s.options.Store != nil {
		r.begin() // commits are ordered, so the acknowledgement waits for the recorder's commit too
	}
}

// recordCollected returns Collected.At for a Sparkplug publication, and reports it unless recordBirth has done so.
func (pub *publication) recordCollected() time.Time {
	at := pub.router.sparkplugTimestamp()
	if !pub.router.server.isRecordedBirth(pub.topic) {
		pub.report(SparkplugArrival{At: at})
	}
	return at
}

// recordAppended reports a Sparkplug publication that a history has stored, unless recordBirth has done so.
func (pub *publication) recordAppended(published seqTime) {
	if !pub.router.server.isRecordedBirth(pub.topic) {
		pub.report(SparkplugArrival{At: published.Wall(), InHistory: true})
	}
}

// sparkplugTimestamp returns a time later than that of all earlier Sparkplug messages and of the router's own
// messages, unless the clock was set back.
func (r *router) sparkplugTimestamp() time.Time {
	rec := r.server.births.Load()
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.lastTimestamp = r.server.clock.TimestampAfter(rec.lastTimestamp)
	if ahead := r.lastTimestamp.Sub(rec.lastTimestamp); ahead >= 0 && ahead < clock.Step {
		rec.lastTimestamp = r.lastTimestamp.Add(time.Microsecond)
	}
	r.lastTimestamp = rec.lastTimestamp
	return rec.lastTimestamp
}

// BirthRecorder is the hook that records Sparkplug births.
type BirthRecorder interface {
	// RecordSparkplug is called with each birth before it is routed, and with each other Sparkplug message that
	// a collector or a history gets. It must not block.
	RecordSparkplug(SparkplugArrival)
}

// SparkplugArrival is a Sparkplug message that the broker has accepted.
type SparkplugArrival struct {
	Topic   string
	Payload []byte // not kept
	At      time.Time
	// InHistory is true if At comes from the clock of the message histories.
	InHistory bool
}
