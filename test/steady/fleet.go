package steady

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Options describe a Fleet.
type Options struct {
	// Name is the first level of its topics, and the start of its ClientIDs.
	Name string
	// Dial opens a connection. Each call may choose another node.
	Dial func() (net.Conn, error)
	// Random drives the workload.
	Random *rand.Rand
	// Clean gives half of the clients clean sessions.
	Clean bool
	// MaxPayload is the size of the occasional large payload, or 0.
	MaxPayload int
}

// Fleet is publishers, subscribers and workers of both protocol versions and all QoS levels. The workers subscribe to
// $share/workers/NAME/data/#. Only one goroutine may use it.
//
// The broker's in-flight window must be fully open from the start. Otherwise QoS 0 messages overtake others even without a fault.
type Fleet struct {
	options     Options
	all         []*Client
	publishers  []*publisher
	subscribers []*subscriber
	workers     []*Client
	watcher     *Client // of the Will Messages
	roamer      *Client // the only one that reconnects
}

type publisher struct {
	*Client
	aliased  string // the topic of its Topic Alias
	messages []*message
	exposed  bool // it has published a retained message with QoS 0
}

type message struct {
	topic        string
	qos          byte
	retain       bool
	acknowledged atomic.Bool
}

type subscriber struct {
	*Client
	qos       byte
	lateState atomic.Bool // it has subscribed to the retained messages
}

// Start connects and subscribes the clients. The caller must call Close, even after an error.
func Start(o Options) (f *Fleet, err error) {
	f = &Fleet{options: o}
	dial := func(name string, v packets.Version, clean bool, subs ...packets.Subscription) *Client {
		if err != nil {
			return nil
		}
		var c *Client
		if c, err = f.dial(f.connect(name, v, clean)); err == nil && len(subs) > 0 {
			c.Send(&packets.Subscribe{Subscriptions: subs}, nil)
		}
		return c
	}
	data := o.Name + "/data/#"
	for i, v := range []packets.Version{packets.V311, packets.V5} {
		for qos := range byte(3) {
			c := dial(fmt.Sprint("sub", v, "q", qos), v, o.Clean && (i+int(qos))%2 == 0, packets.Subscription{Filter: data, QoS: qos})
			f.subscribers = append(f.subscribers, &subscriber{Client: c, qos: qos})
		}
		f.publishers = append(f.publishers, &publisher{Client: dial(fmt.Sprint("pub", v), v, o.Clean && i == 1)})
		f.workers = append(f.workers, dial(fmt.Sprint("worker", v), v, false, packets.Subscription{Filter: "$share/workers/" + data, QoS: 2}))
	}
	for i := range devices {
		f.publishers = append(f.publishers, &publisher{Client: dial(fmt.Sprint("device", i), []packets.Version{packets.V5, packets.V311}[i%2], false)})
	}
	f.roamer = dial("roamer", packets.V5, false, packets.Subscription{Filter: data, QoS: 2})
	f.subscribers = append(f.subscribers, &subscriber{Client: f.roamer, qos: 2})
	f.watcher = dial("watcher", packets.V5, false, packets.Subscription{Filter: o.Name + "/will", QoS: 1})
	if err != nil {
		return f, err
	}
	return f, await(f.unfinished)
}

func (f *Fleet) connect(name string, v packets.Version, clean bool) *packets.Connect {
	pk := &packets.Connect{Version: v, ClientID: f.options.Name + "-" + name, CleanStart: clean}
	if name != "roamer" && name != "probe" {
		pk.WillFlag, pk.Will = true, packets.Will{Topic: f.options.Name + "/will", Payload: []byte(pk.ClientID), QoS: 1}
	}
	if v == packets.V5 {
		pk.Properties.ReceiveMaximum, pk.Properties.TopicAliasMaximum = uint16(1+f.options.Random.IntN(8)), 2
		if !clean {
			pk.Properties.SessionExpiryInterval = 600
		}
	}
	return pk
}

func (f *Fleet) dial(pk *packets.Connect) (*Client, error) {
	conn, err := f.options.Dial()
	if err != nil {
		return nil, err
	}
	c, err := Dial(conn, pk, time.Duration(f.options.Random.IntN(4))*2*time.Millisecond)
	if err == nil {
		f.all = append(f.all, c)
	}
	return c, err
}

// settleTimeout only catches hangs.
const settleTimeout = time.Minute

// await returns nil as soon as check does, and otherwise its last error.
func await(check func() error) error {
	for began := time.Now(); ; <-time.After(20*time.Millisecond + time.Since(began)/8) {
		if err := check(); err == nil || time.Since(began) > settleTimeout {
			return err
		}
	}
}

// Close closes all connections.
func (f *Fleet) Close() {
	for _, c := range f.all {
		c.Close()
	}
}

// Leave disconnects the clients, and deletes the sessions of MQTT 5.0.
func (f *Fleet) Leave() {
	for _, c := range f.all {
		bye := new(packets.Disconnect)
		bye.Properties.Set(packets.PropSessionExpiryInterval)
		c.Send(bye, nil)
	}
	_ = await(func() error { // the sessions do no harm
		if slices.ContainsFunc(f.all, (*Client).IsOpen) {
			return errors.New("a connection is open")
		}
		return nil
	})
}

// IsExposed reports whether a client has published a retained message with QoS 0, so that losing the leader may close it.
func (f *Fleet) IsExposed(c *Client) bool {
	return slices.ContainsFunc(f.publishers, func(p *publisher) bool { return p.Client == c && p.exposed })
}

// Clients returns the clients that never reconnect.
func (f *Fleet) Clients() []*Client {
	return slices.DeleteFunc(slices.Clone(f.all), func(c *Client) bool { return c == f.roamer })
}

// devices is the number of publishers, at the end of the list, that send retained messages with QoS 0. A failover may
// close their connections, so they are used one after another.
const devices = 3

// maxUnfinished limits a publisher while there is no leader.
const maxUnfinished = 20

// Step sends one random packet, and does not wait.
func (f *Fleet) Step() {
	r := f.options.Random
	s := f.subscribers[r.IntN(len(f.subscribers)-1)]
	switch n := r.IntN(20); {
	case n == 0:
		s.Send(&packets.Pingreq{}, nil)
	case n == 1:
		s.Send(&packets.Unsubscribe{Filters: []string{"unused"}}, nil)
	case n < 4 && !s.lateState.Swap(true):
		state := packets.Subscription{Filter: f.options.Name + "/state/#", QoS: min(s.qos, 1), RetainHandling: byte(r.IntN(2))}
		s.Send(&packets.Subscribe{Subscriptions: []packets.Subscription{state}}, nil)
	default:
		if i := r.IntN(len(f.publishers) - devices); f.publishers[i].IsOpen() && f.publishers[i].Unfinished() < maxUnfinished {
			f.publish(i)
		}
	}
}

func (f *Fleet) publish(i int) {
	p, r := f.publishers[i], f.options.Random
	m := &message{topic: fmt.Sprint(f.options.Name, "/data/", i, "/", len(p.messages)/4), qos: byte(r.IntN(3))}
	if r.IntN(5) == 0 {
		kind, first := r.IntN(4), len(f.publishers)-devices
		if open := slices.IndexFunc(f.publishers[first:], (*publisher).IsOpen); open < 0 {
			kind = 1
		} else if kind != 1 {
			i, p = first+open, f.publishers[first+open]
			p.exposed = p.exposed || kind%2 == 0
		}
		m.topic = fmt.Sprint(f.options.Name, "/state/", i, "/", []string{"qos0", "qos1", "mixed", "mixed"}[kind])
		m.qos, m.retain = byte(kind%2), true
	}
	pk := &packets.Publish{Topic: m.topic, QoS: m.qos, Retain: m.retain, Payload: fmt.Append(nil, i, len(p.messages), " ")}
	if size := f.options.MaxPayload; size > 0 && r.IntN(10) == 0 {
		pk.Payload = append(pk.Payload, make([]byte, r.IntN(size))...)
	}
	if p.connect.Version == packets.V5 {
		if pk.Properties.TopicAlias = 1; p.aliased == m.topic {
			pk.Topic = ""
		}
		p.aliased = m.topic
	}
	p.messages = append(p.messages, m)
	p.Send(pk, func() { m.acknowledged.Store(true) })
}

// Roam makes one subscriber abandon its connection and resume its session on another, with deliveries in flight.
func (f *Fleet) Roam() error {
	return await(func() error {
		conn, err := f.options.Dial()
		if err != nil {
			return err
		}
		return f.roamer.Reconnect(conn)
	})
}

// Check waits until the open connections have everything that they must get, and returns all violations of the promise.
// A closed connection is not one.
func (f *Fleet) Check() error {
	if !f.roamer.IsOpen() {
		if err := f.Roam(); err != nil {
			return err
		}
	}
	errs := []error{await(func() error { return errors.Join(f.unfinished(), f.checkDeliveries()) })}
	if errs[0] == nil {
		errs = append(errs, await(f.checkRetained))
	}
	for _, c := range f.all {
		for _, fault := range c.Faults() {
			errs = append(errs, errors.New(fault))
		}
	}
	for _, will := range f.watcher.Messages() {
		if slices.ContainsFunc(f.all, func(c *Client) bool { return c.ID() == string(will.Payload) && c.IsOpen() }) {
			errs = append(errs, fmt.Errorf("%s is connected, but its Will was published", will.Payload))
		}
	}
	return errors.Join(errs...)
}

func (f *Fleet) unfinished() error {
	for _, c := range f.all {
		if n := c.Unfinished(); n > 0 {
			return fmt.Errorf("%s has %d unfinished exchanges", c.ID(), n)
		}
	}
	return nil
}

// identify returns the publisher and the number of a message.
func identify(pk *packets.Publish) (from, n int) {
	words := strings.SplitN(string(pk.Payload[:min(len(pk.Payload), 32)]), " ", 3)
	from, _ = strconv.Atoi(words[0]) // the caller compares the topic
	n, _ = strconv.Atoi(words[1])
	return from, n
}

func (f *Fleet) checkDeliveries() error {
	var errs []error
	for _, s := range f.subscribers {
		errs = append(errs, f.checkReceiver(s.ID(), s.Messages(), s.qos, s.IsOpen(), true))
	}
	shared, allOpen := []*packets.Publish(nil), true
	for _, w := range f.workers {
		shared, allOpen = append(shared, w.Messages()...), allOpen && w.IsOpen()
	}
	return errors.Join(append(errs, f.checkReceiver("the workers", shared, 2, allOpen, false))...)
}

// checkReceiver checks the messages that are not retained. alone is false for the workers.
func (f *Fleet) checkReceiver(name string, got []*packets.Publish, qos byte, complete, alone bool) error {
	counts, last := map[*message]int{}, map[[2]int]int{}
	for _, pk := range got {
		from, n := identify(pk)
		m, stream := f.publishers[from].messages[n], [2]int{from, int(f.publishers[from].messages[n].qos)}
		switch counts[m]++; {
		case pk.Topic != m.topic:
			return fmt.Errorf("%s got the message for %s on %q", name, m.topic, pk.Topic)
		case m.retain:
		case counts[m] > 1 && (m.qos == 0 && alone || pk.QoS == 2): // a consumer group stores QoS 0 messages too
			return fmt.Errorf("%s got message %d of publisher %d twice, with QoS %d", name, n, from, pk.QoS)
		case counts[m] == 1 && alone && pk.QoS > 0 && n < last[stream]:
			return fmt.Errorf("%s got message %d of publisher %d after %d", name, n, from, last[stream])
		case counts[m] == 1:
			last[stream] = n
		}
	}
	for from, p := range f.publishers {
		for n, m := range p.messages {
			if complete && qos > 0 && !m.retain && m.acknowledged.Load() && counts[m] == 0 {
				return fmt.Errorf("%s lacks message %d of publisher %d, with QoS %d", name, n, from, m.qos)
			}
		}
	}
	return nil
}

// lastValues returns the number of the last message on each topic.
func lastValues(c *Client) map[string]int {
	values := map[string]int{}
	for _, pk := range c.Messages() {
		_, n := identify(pk)
		values[pk.Topic] = n + 1
	}
	return values
}

// checkRetained compares the subscribers' values with those that a new client gets. A subscriber may be ahead, with a QoS 0
// message that was never stored.
func (f *Fleet) checkRetained() error {
	conn, err := f.options.Dial()
	if err != nil {
		return err
	}
	probe, err := Dial(conn, f.connect("probe", packets.V311, true), 0)
	if err != nil {
		return err
	}
	defer probe.Close()
	for _, pk := range []packets.Packet{&packets.Subscribe{Subscriptions: []packets.Subscription{{Filter: f.options.Name + "/state/#"}}}, &packets.Pingreq{}} {
		probe.Send(pk, nil)
		if err := await(func() error {
			return map[bool]error{true: errors.New("the probe gets no answer")}[probe.Unfinished() > 0]
		}); err != nil {
			return err
		}
	}
	if err := f.checkPublishedState(lastValues(probe)); err != nil {
		return err
	}
	for _, s := range f.subscribers {
		has := lastValues(s.Client)
		for topic, current := range lastValues(probe) {
			if s.lateState.Load() && s.IsOpen() && has[topic] < current && !f.awaitsResend(topic, current-1) {
				return fmt.Errorf("%s is left with value %d of %s instead of %d", s.ID(), has[topic]-1, topic, current-1)
			}
		}
	}
	return nil
}

// awaitsResend reports whether a publisher was closed before it had the PUBACK for a message. That may be retained without having
// been queued, until the publisher resends it [MQTT-4.4.0-1]. These publishers never reconnect.
func (f *Fleet) awaitsResend(topic string, n int) bool {
	return slices.ContainsFunc(f.publishers, func(p *publisher) bool {
		if p.IsOpen() || n >= len(p.messages) {
			return false
		}
		m := p.messages[n]
		return m.topic == topic && m.qos > 0 && !m.acknowledged.Load()
	})
}

// checkPublishedState checks that the broker has the last retained values of each publisher that is still connected, and
// so will not publish them again.
func (f *Fleet) checkPublishedState(current map[string]int) error {
	for _, p := range f.publishers {
		for n, m := range p.messages {
			if m.retain && current[m.topic] <= n && p.IsOpen() {
				return fmt.Errorf("%s is connected, but %s has its value %d instead of %d", p.ID(), m.topic, current[m.topic]-1, n)
			}
		}
	}
	return nil
}
