// Package traffic measures live message traffic: the busiest topics and clients, the last message on
// each topic, and the rates of watched filters.
//
// Topics and clients are sampled only while they are being polled, and for IdleTimeout afterward, so
// an unobserved broker pays nothing per message. Memory is bounded, and nothing is persisted. The
// package knows nothing about HTTP, but the struct tags of its results define their OpenAPI schemas.
package traffic

import (
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// Monitor measures the traffic of one server. It is safe for concurrent use.
type Monitor struct {
	server  *mqtt.Server
	topics  topicSampler
	clients clientSampler
	watched topicRates
}

// NewMonitor returns an idle Monitor. The caller must call Tick every second.
func NewMonitor(server *mqtt.Server) *Monitor {
	return &Monitor{server: server, topics: topicSampler{server: server}, clients: clientSampler{server: server}}
}

// Tick samples the watched filters, decays the counts, and stops the samplers that are idle.
func (m *Monitor) Tick(now time.Time) {
	m.watched.takeSample(now, m.server.Watched())
	m.topics.tick(now)
	m.clients.tick(now)
}

// BusiestTopics returns the top topics by "received", "routed" or "bytes". Counting starts with the
// first call.
func (m *Monitor) BusiestTopics(limit int, sortBy string) (BusiestTopics, error) {
	c, err := m.topics.poll(time.Now())
	if err != nil {
		return BusiestTopics{}, err
	}
	return c.busiest(time.Now(), limit, topicSortKeys[sortBy]), nil
}

// Values returns the active topic levels under a prefix, with their last messages. Caching starts
// with the first call.
func (m *Monitor) Values(prefix string, limit int) (BusyLevels, error) {
	c, err := m.topics.poll(time.Now())
	if err != nil {
		return BusyLevels{}, err
	}
	return c.values(time.Now(), prefix, limit), nil
}

// LastValues returns the last message of each active topic, and whether the cache is full. Caching starts with
// the first call.
func (m *Monitor) LastValues() (values map[string]*Value, full bool, err error) {
	c, err := m.topics.poll(time.Now())
	if err != nil {
		return nil, false, err
	}
	values, full = c.allValues(time.Now())
	return values, full, nil
}

// BusiestClients returns the clients with the most messages between the last two scans, and the
// length of that period. The caller must not modify the list.
func (m *Monitor) BusiestClients() (list []ClientCount, seconds float64) {
	return m.clients.poll(time.Now())
}

// Rates returns the rates of a filter; watched is false if it was not watched at the last Tick.
func (m *Monitor) Rates(filter string) (r Rates, watched bool) { return m.watched.of(filter) }

// CountsTopics reports whether the hook that counts messages per topic is installed.
func (m *Monitor) CountsTopics() bool {
	m.topics.mu.Lock()
	defer m.topics.mu.Unlock()
	return m.topics.counter != nil
}

// ForgetValues discards the last messages of the topics under a prefix.
func (m *Monitor) ForgetValues(prefix string) {
	m.topics.mu.Lock()
	defer m.topics.mu.Unlock()
	if c := m.topics.counter; c != nil {
		c.forgetValues(prefix)
	}
}
