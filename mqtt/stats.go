package mqtt

import (
	"maps"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Stats is a snapshot of the server's statistics. Counters start when the server is created.
type Stats struct {
	Version             string        `json:"version"`
	Started             time.Time     `json:"started"`
	Time                time.Time     `json:"time"`
	Uptime              time.Duration `json:"uptime"`
	BytesReceived       int64         `json:"bytes_received"`
	BytesSent           int64         `json:"bytes_sent"`
	ClientsConnected    int64         `json:"clients_connected"`
	ClientsDisconnected int64         `json:"clients_disconnected"`
	ClientsMaximum      int64         `json:"clients_maximum"`
	// ClientsConnecting counts by listener the connections without an accepted CONNECT.
	ClientsConnecting map[string]int64 `json:"clients_connecting"`
	ClientsTotal      int64            `json:"clients_total"`
	MessagesReceived  int64            `json:"messages_received"`
	MessagesSent      int64            `json:"messages_sent"`
	MessagesDropped   int64            `json:"messages_dropped"`
	// LostByDeletedClients is the part of MessagesDropped that appears in no SessionInfo.Dropped. Either the
	// session has ended, or the message belonged to none, such as one for a shared subscription without an
	// eligible subscriber.
	LostByDeletedClients int64 `json:"lost_by_deleted_clients"`
	// SessionsFull counts the sessions that had to end because their queues were full; see DefaultQueuePolicy.
	SessionsFull    int64 `json:"sessions_full,omitempty"`
	Retained        int64 `json:"retained"`
	Inflight        int64 `json:"inflight"`
	InflightDropped int64 `json:"inflight_dropped"`
	RetainedBytes   int64 `json:"retained_bytes"`
	// Queued counts the queued messages, including those in stored queues that have been used since startup.
	// QueuedBytes is the size of those in memory.
	Queued      int64 `json:"queued"`
	QueuedBytes int64 `json:"queued_bytes"`
	// HeldBytes is the memory counted against Server.MemoryBudget. Queued QoS 0 messages are left out: they give way to all else.
	HeldBytes       int64 `json:"held_bytes"`
	Subscriptions   int64 `json:"subscriptions"`
	PacketsReceived int64 `json:"packets_received"`
	PacketsSent     int64 `json:"packets_sent"`
	MemoryAlloc     int64 `json:"memory_alloc"`
	Threads         int64 `json:"threads"`
	Panics          int64 `json:"panics"`
	// Dropped counts dropped deliveries and rejected PUBLISH packets, by reason. MessagesDropped is their
	// sum, excluding "not_connected". Refused counts rejected connections, packets, subscriptions and
	// publishes, by Reason Code.
	Dropped map[string]int64 `json:"dropped"`
	Refused map[string]int64 `json:"refused"`
	// Received and Sent count packets by type.
	Received map[string]int64 `json:"received"`
	Sent     map[string]int64 `json:"sent"`
	// ReceivedBytes and SentBytes are the sizes of those packets.
	ReceivedBytes map[string]int64 `json:"received_bytes"`
	SentBytes     map[string]int64 `json:"sent_bytes"`
	// ReceivedByQoS and SentByQoS count PUBLISH packets.
	ReceivedByQoS [3]int64 `json:"received_by_qos"`
	SentByQoS     [3]int64 `json:"sent_by_qos"`
	// RoutesRemembered counts hits in the connections' route caches, and RoutesSearched counts misses, which
	// need a lookup in the topic index.
	RoutesRemembered int64 `json:"routes_remembered"`
	RoutesSearched   int64 `json:"routes_searched"`
	// WritesBatched counts the messages whose write was delayed to save a sync; see Options.DisableBatching.
	// WritesSkipped counts those among them that needed no write, because their only durable receiver had acknowledged them.
	WritesBatched int64 `json:"writes_batched,omitempty"`
	WritesSkipped int64 `json:"writes_skipped,omitempty"`
	// Allowed and Denied count access decisions by action: "connect", "publish" and "subscribe". Messages
	// withheld from receivers are counted in Deliveries.
	Allowed map[string]int64 `json:"allowed"`
	Denied  map[string]int64 `json:"denied"`
	// Deliveries accounts for the outcome of every delivery.
	Deliveries Deliveries `json:"deliveries"`
}

// counters are the live statistics. Those that every packet touches are spread
// over shards, so that cores do not contend for a cache line.
type counters struct {
	shards [counterShards]counterShard

	connected, maximum, total, offline atomic.Int64
	inflightDropped                    atomic.Int64
	queued, queuedBytes, held          atomic.Int64
	reading                            atomic.Int64 // bytes charged against the memory budget for large packets being handled
	spilled                            atomic.Int64 // deliveries queued in the store only
	subscriptions, panics              atomic.Int64
	writesBatched, writesSkipped       atomic.Int64
	shared                             atomic.Int64 // subscriptions that are shared
	sessionsFull                       atomic.Int64
	expired, sockets                   atomic.Int64 // sessions that expired, connections accepted
	dropped                            losses       // rejected PUBLISH packets
	lost                               losses       // dropped deliveries
	ownerless                          losses       // the part of dropped and lost that belongs to no existing session
	restored                           atomic.Int64 // deliveries from before the restart
	allowed, denied                    [decideActions]atomic.Int64
	refused                            [256]atomic.Int64
	reports                            dropReports
	base                               Stats // totals from before the restart
}

const counterShards = 8

type counterShard struct {
	bytesReceived                atomic.Int64 // including incomplete packets
	inflight, inflightBytes      atomic.Int64
	matched, completed, resent   atomic.Int64
	remembered, searched         atomic.Int64
	allowed, denied              atomic.Int64
	received, sent               [16]atomic.Int64 // excluding sent PUBLISHes
	receivedBytes, sentBytes     [16]atomic.Int64
	receivedByQoS, publishesSent [4]atomic.Int64
	_                            [64]byte
}

// traffic accumulates one reader's counts during a batch; counters.add applies them.
type traffic struct {
	bytesIn           int64
	bytesOut          int64      // PUBLISH packets only
	in, out           [16]volume // outgoing PUBLISH packets are in qosOut and bytesOut instead
	qosIn, qosOut     [4]int32
	matched           int32
	completed         int32 // excluding the QoS 0 deliveries in qosOut
	searched          int32 // route cache misses
	denied, unchecked int32 // of the packets in qosIn: those denied, and those that never reached an ACL check
}

// volume is a number of packets and their size.
type volume struct{ packets, bytes int32 }

func (v *volume) add(bytes int) {
	v.packets++
	v.bytes += int32(bytes)
}

func (c *counters) add(shard uint32, t *traffic) {
	s := &c.shards[shard%counterShards]
	if t.bytesIn != 0 {
		s.bytesReceived.Add(t.bytesIn)
	}
	if t.bytesOut != 0 {
		s.sentBytes[packets.TypePublish].Add(t.bytesOut)
	}
	for i := range t.in {
		if in := t.in[i]; in.packets != 0 {
			s.received[i].Add(int64(in.packets))
			s.receivedBytes[i].Add(int64(in.bytes))
		}
		if out := t.out[i]; out.packets != 0 {
			s.sent[i].Add(int64(out.packets))
			s.sentBytes[i].Add(int64(out.bytes))
		}
	}
	publishes := int32(0)
	for q := range t.qosIn {
		publishes += t.qosIn[q]
		if t.qosIn[q] != 0 {
			s.receivedByQoS[q].Add(int64(t.qosIn[q]))
		}
		if t.qosOut[q] != 0 {
			s.publishesSent[q].Add(int64(t.qosOut[q]))
		}
	}
	s.addRoutes(t, publishes)
	*t = traffic{}
}

// addRoutes counts the routing and ACL results of a batch. Cache hits and allowed packets are derived by
// subtraction, so that the common case needs no counting.
func (s *counterShard) addRoutes(t *traffic, publishes int32) {
	if t.matched != 0 {
		s.matched.Add(int64(t.matched))
	}
	if n := t.completed + t.qosOut[0]; n != 0 {
		s.completed.Add(int64(n))
	}
	if t.searched != 0 {
		s.searched.Add(int64(t.searched))
	}
	if n := max(0, publishes-t.searched-t.unchecked); n != 0 {
		s.remembered.Add(int64(n))
	}
	if t.denied != 0 {
		s.denied.Add(int64(t.denied))
	}
	if n := publishes - t.denied - t.unchecked; n > 0 {
		s.allowed.Add(int64(n))
	}
}

// action is an operation that needs permission.
type action int

const (
	decideConnect action = iota
	decidePublish
	decideSubscribe
	decideActions = iota
)

func (a action) String() string { return [...]string{"connect", "publish", "subscribe"}[a] }

// decide counts an access decision; an error is a denial. PUBLISH packets are counted per batch instead.
func (c *counters) decide(a action, err error) {
	if err == nil {
		c.allowed[a].Add(1)
	} else {
		c.denied[a].Add(1)
	}
}

// fillDecisions writes the access decisions into st.
func (c *counters) fillDecisions(st *Stats) {
	st.Allowed, st.Denied = make(map[string]int64), make(map[string]int64)
	for a := range action(decideActions) {
		st.Allowed[a.String()], st.Denied[a.String()] = c.allowed[a].Load(), c.denied[a].Load()
	}
	for i := range c.shards {
		st.Allowed[decidePublish.String()] += c.shards[i].allowed.Load()
		st.Denied[decidePublish.String()] += c.shards[i].denied.Load()
	}
}

// sent counts n packets outside a batch, other than PUBLISH.
func (c *counters) sent(shard uint32, t packets.Type, bytes int) {
	s := &c.shards[shard%counterShards]
	s.sent[t&15].Add(1)
	s.sentBytes[t&15].Add(int64(bytes))
}

// sentPublish counts one PUBLISH outside a batch.
func (c *counters) sentPublish(shard uint32, qos byte, bytes int) {
	s := &c.shards[shard%counterShards]
	s.publishesSent[qos&3].Add(1)
	s.sentBytes[packets.TypePublish].Add(int64(bytes))
}

func (c *counters) receivedPublishes() (n int64) {
	for i := range c.shards {
		n += c.shards[i].received[packets.TypePublish].Load()
	}
	return n
}

func (c *counters) refuse(code packets.Code) { c.refused[code].Add(1) }

func (c *counters) connect() {
	n := c.connected.Add(1)
	c.total.Add(1)
	for {
		top := c.maximum.Load()
		if n <= top || c.maximum.CompareAndSwap(top, n) {
			return
		}
	}
}

// allReceived returns the bytes received since the server started, except for
// batches being handled.
func (c *counters) allReceived() (bytes int64) {
	for i := range c.shards {
		bytes += c.shards[i].bytesReceived.Load()
	}
	return bytes
}

// fill writes the counters into st.
func (c *counters) fill(st *Stats) {
	var received, sent, receivedBytes, sentBytes [16]int64
	for i := range c.shards {
		s := &c.shards[i]
		st.BytesReceived += s.bytesReceived.Load()
		st.Inflight += s.inflight.Load()
		for t := range received {
			received[t] += s.received[t].Load()
			sent[t] += s.sent[t].Load()
			receivedBytes[t] += s.receivedBytes[t].Load()
			sentBytes[t] += s.sentBytes[t].Load()
		}
		for q := range st.SentByQoS {
			st.ReceivedByQoS[q] += s.receivedByQoS[q].Load()
			st.SentByQoS[q] += s.publishesSent[q].Load()
		}
		st.RoutesRemembered += s.remembered.Load()
		st.RoutesSearched += s.searched.Load()
		st.Deliveries.Matched += s.matched.Load()
		st.Deliveries.Completed += s.completed.Load()
		st.Deliveries.Resent += s.resent.Load()
	}
	for _, n := range st.SentByQoS {
		sent[packets.TypePublish] += n
	}
	st.Received, st.Sent = byType(received), byType(sent)
	st.ReceivedBytes, st.SentBytes = byType(receivedBytes), byType(sentBytes)
	for t := range received {
		st.PacketsReceived += received[t]
		st.PacketsSent += sent[t]
		st.BytesSent += sentBytes[t]
	}
	st.MessagesReceived = received[packets.TypePublish]
	st.MessagesSent = sent[packets.TypePublish]
	st.ClientsConnected = c.connected.Load()
	st.ClientsDisconnected = c.offline.Load()
	st.SessionsFull = c.sessionsFull.Load()
	st.ClientsMaximum = c.maximum.Load()
	st.ClientsTotal = st.ClientsConnected + st.ClientsDisconnected
	st.InflightDropped = c.inflightDropped.Load()
	st.Queued, st.QueuedBytes = c.queued.Load()+c.spilled.Load(), c.queuedBytes.Load()
	st.Subscriptions = c.subscriptions.Load()
	st.Panics = c.panics.Load()
	st.WritesBatched, st.WritesSkipped = c.writesBatched.Load(), c.writesSkipped.Load()
	c.fillDropped(st)
	c.fillDecisions(st)
	st.Refused = make(map[string]int64)
	for code := range c.refused {
		if n := c.refused[code].Load(); n > 0 {
			st.Refused[packets.Code(code).String()] = n
		}
	}
	st.addBase(&c.base)
}

// fillDropped writes the drop counts and the delivery totals into st.
func (c *counters) fillDropped(st *Stats) {
	d := &st.Deliveries
	d.Restored, d.Inflight, d.Queued = c.restored.Load(), st.Inflight, st.Queued
	st.LostByDeletedClients = c.ownerless.now().Total()
	st.Dropped, d.Dropped = make(map[string]int64, dropReasons), make(map[string]int64, dropReasons)
	for i := range int(dropReasons) {
		reason, lost := DropReason(i), c.lost[i].Load()
		n := lost + c.dropped[i].Load()
		st.Dropped[reason.String()] = n
		if reason != DropNotConnected {
			st.MessagesDropped += n
		}
		if reason == DropExpired {
			d.Expired = lost
		} else {
			d.Dropped[reason.String()] = lost
		}
	}
}

// addBase adds the totals from before the restart.
func (st *Stats) addBase(base *Stats) {
	st.BytesReceived += base.BytesReceived
	st.BytesSent += base.BytesSent
	st.MessagesReceived += base.MessagesReceived
	st.MessagesSent += base.MessagesSent
	st.MessagesDropped += base.MessagesDropped
	st.LostByDeletedClients += base.MessagesDropped // per-session counts restart at zero
	st.PacketsReceived += base.PacketsReceived
	st.PacketsSent += base.PacketsSent
	st.ClientsMaximum = max(st.ClientsMaximum, base.ClientsMaximum)
}

func byType(n [16]int64) map[string]int64 {
	m := make(map[string]int64)
	for t := packets.TypeConnect; t <= packets.TypeAuth; t++ {
		if n[t] > 0 {
			m[t.String()] = n[t]
		}
	}
	return m
}

// Stats returns the server's current statistics.
func (s *Server) Stats() *Stats {
	now := time.Now()
	st := &Stats{Version: s.options.Version, Started: s.started, Time: now, Uptime: now.Sub(s.started)}
	s.stats.fill(st)
	st.Retained, st.RetainedBytes = int64(s.retained.count()), s.retained.bytes.Load()
	st.HeldBytes, st.MemoryAlloc = s.memory.measure().held, heapInUse()
	st.Threads = int64(runtime.NumGoroutine())
	s.mu.Lock()
	defer s.mu.Unlock()
	st.ClientsConnecting = maps.Clone(s.connecting)
	return st
}

// heapInUse returns the size of the heap's objects plus fragmentation. Unlike runtime.ReadMemStats, it does
// not stop the world.
func heapInUse() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}

// countOut counts a PUBLISH that is queued for a connection.
func (t *traffic) countOut(qos byte, size int) {
	t.bytesOut += int64(size)
	t.qosOut[qos&3]++
}
