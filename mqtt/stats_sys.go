package mqtt

import (
	"math"
	"strconv"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// runSys publishes the $SYS topics periodically. Serve starts it, and it exits when the server stops. With a
// store the first intervals are shorter, because clients reconnect within seconds after a restart or a
// failover.
func (s *Server) runSys() {
	pause := time.Duration(math.MaxInt64)
	if s.options.Store != nil {
		pause = time.Second
	}
	loads := new(sysLoads)
	for {
		o := s.awaitOptions(func(o *Options) bool { return o.SysTopicResendInterval > 0 })
		if o == nil {
			return
		}
		s.guard(func() { s.publishSys(loads) })
		pause = min(pause, time.Duration(o.SysTopicResendInterval)*time.Second)
		select {
		case <-s.done:
			return
		case <-o.replaced:
			pause = math.MaxInt64
		case <-time.After(pause):
			pause *= 2
		}
	}
}

func (s *Server) publishSys(loads *sysLoads) {
	st := s.Stats()
	for _, notify := range s.hooks.Load().onSysInfoTick {
		notify(st)
	}
	p := s.newPublisher(s.inline)
	defer p.finish()
	rows := sysTopics(st)
	if s.current.Load().Capabilities.Compatibilities.MosquittoSys {
		likeMosquitto(rows, st)
	}
	for _, row := range append(rows, loads.topics(s, st)...) {
		p.publishSystem(&packets.Publish{Topic: "$SYS/broker/" + row.topic, Payload: []byte(row.value), Retain: true})
	}
}

// publishSystem publishes a retained message from the server itself. It bypasses the publish hooks; delivery
// hooks still see it.
func (p *publisher) publishSystem(pk *packets.Publish) {
	pub := publication{router: &p.router, from: p.client, retain: true, topic: pk.Topic, payload: pk.Payload, originID: p.client.clientID}
	_, seq := p.server.retained.set(pub.asMessage(), nil)
	pub.route(p.selected(p.client.hooks(), p.lookupBefore(pk.Topic, seq), pk))
}

type sysTopic struct{ topic, value string }

func sysTopics(st *Stats) []sysTopic {
	n := func(v int64) string { return strconv.FormatInt(v, 10) }
	return []sysTopic{
		{"version", st.Version},
		{"time", n(st.Time.Unix())}, //arch:ok it is shown
		{"uptime", n(int64(st.Uptime / time.Second))},
		{"started", n(st.Started.Unix())}, //arch:ok it is shown
		{"load/bytes/received", n(st.BytesReceived)},
		{"load/bytes/sent", n(st.BytesSent)},
		{"clients/connected", n(st.ClientsConnected)},
		{"clients/disconnected", n(st.ClientsDisconnected)},
		{"clients/maximum", n(st.ClientsMaximum)},
		{"clients/total", n(st.ClientsTotal)},
		{"packets/received", n(st.PacketsReceived)},
		{"packets/sent", n(st.PacketsSent)},
		{"messages/received", n(st.MessagesReceived)},
		{"messages/sent", n(st.MessagesSent)},
		{"messages/dropped", n(st.MessagesDropped)},
		{"messages/inflight", n(st.Inflight)},
		{"retained", n(st.Retained)},
		{"subscriptions", n(st.Subscriptions)},
		{"system/memory", n(st.MemoryAlloc)},
		{"system/threads", n(st.Threads)},
	}
}

// The remaining $SYS topics have Mosquitto's names and meanings, for tools that read them (mosquitto(8),
// "Broker Status").

// sysLoads holds moving averages over several minutes, updated each time the topics are published.
type sysLoads struct {
	at       time.Duration // uptime at the last update; 0 before the first
	heap     int64         // peak usage
	counted  [loadKinds]int64
	averages [loadKinds][3]float64
}

const loadKinds = 9

var loadNames = [loadKinds]string{
	"messages/received", "messages/sent", "publish/dropped", "publish/received", "publish/sent",
	"bytes/received", "bytes/sent", "sockets", "connections",
}

var loadPeriods = [3]struct {
	name     string
	duration time.Duration
}{{"1min", time.Minute}, {"5min", 5 * time.Minute}, {"15min", 15 * time.Minute}}

// topics updates the averages and returns the Mosquitto-compatible topics.
func (l *sysLoads) topics(s *Server, st *Stats) (rows []sysTopic) {
	l.heap = max(l.heap, st.MemoryAlloc)
	shared, stored := s.stats.shared.Load(), st.Retained+st.Queued+st.Inflight
	for _, f := range []struct {
		topic string
		value int64
	}{
		{"bytes/received", st.BytesReceived},
		{"bytes/sent", st.BytesSent},
		{"clients/active", st.ClientsConnected},
		{"clients/inactive", st.ClientsDisconnected},
		{"clients/expired", s.stats.expired.Load()},
		{"heap/current", st.MemoryAlloc},
		{"heap/maximum", l.heap},
		{"messages/stored", stored},
		{"store/messages/count", stored},
		{"store/messages/bytes", st.RetainedBytes + st.QueuedBytes},
		{"publish/messages/received", st.MessagesReceived},
		{"publish/messages/sent", st.MessagesSent},
		{"publish/messages/dropped", st.MessagesDropped},
		{"publish/bytes/received", st.ReceivedBytes[packets.TypePublish.String()]},
		{"publish/bytes/sent", st.SentBytes[packets.TypePublish.String()]},
		{"retained messages/count", st.Retained},
		{"subscriptions/count", st.Subscriptions - shared},
		{"shared_subscriptions/count", shared},
	} {
		rows = append(rows, sysTopic{f.topic, strconv.FormatInt(f.value, 10)})
	}
	if l.at == 0 { // counts from before the restart are not current load
		l.counted = loadsOf(&s.stats.base, 0)
	}
	l.update(st.Uptime, loadsOf(st, s.stats.sockets.Load()))
	for i, name := range loadNames {
		for j, period := range loadPeriods {
			rows = append(rows, sysTopic{"load/" + name + "/" + period.name, strconv.FormatFloat(l.averages[i][j], 'f', 2, 64)})
		}
	}
	return rows
}

func loadsOf(st *Stats, sockets int64) [loadKinds]int64 {
	return [loadKinds]int64{
		st.PacketsReceived, st.PacketsSent, st.MessagesDropped, st.MessagesReceived, st.MessagesSent,
		st.BytesReceived, st.BytesSent, sockets, st.Received[packets.TypeConnect.String()],
	}
}

// update updates the averages, which are per minute and decay like Unix load averages.
func (l *sysLoads) update(now time.Duration, counted [loadKinds]int64) {
	passed := now - l.at
	if passed <= 0 {
		return
	}
	for i := range counted {
		rate := float64(counted[i]-l.counted[i]) / passed.Minutes()
		for j, period := range loadPeriods {
			average := &l.averages[i][j]
			*average = rate + math.Exp(-float64(passed)/float64(period.duration))*(*average-rate)
		}
	}
	l.at, l.counted = now, counted
}

// likeMosquitto changes the values that Mosquitto defines differently under the same names.
func likeMosquitto(rows []sysTopic, st *Stats) {
	for i := range rows {
		switch row := &rows[i]; row.topic {
		case "messages/received":
			row.value = strconv.FormatInt(st.PacketsReceived, 10)
		case "messages/sent":
			row.value = strconv.FormatInt(st.PacketsSent, 10)
		case "uptime":
			row.value += " seconds"
		}
	}
}
