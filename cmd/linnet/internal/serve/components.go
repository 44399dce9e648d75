package serve

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/rest"
)

// components lists the parts of a broker. A check, a start and a reload all iterate it. Components start in this
// order, which is also the order of their hooks, and stop in reverse.
func components() []component {
	return []component{
		{stage: hostStage, prepare: prepareLog, onEdge: true, reads: "log"},
		{stage: hostStage, prepare: prepareDataDir},
		{stage: hostStage, prepare: prepareProfile},
		{stage: hostStage, prepare: prepareClusterNode, onEdge: true},
		{stage: hostStage, prepare: prepareStore},

		{stage: mqttStage, prepare: prepareServer},
		{stage: mqttStage, prepare: prepareProtection},
		{stage: mqttStage, prepare: prepareMigration},
		{stage: mqttStage, prepare: preparePayloads, reads: "payloads"},
		{stage: mqttStage, prepare: prepareListenerRemoval, reads: "listeners"}, // a listener has no clients without its access settings
		{stage: mqttStage, prepare: prepareAccess, reads: "access listeners tenants limits notices emqx"},
		{stage: mqttStage, prepare: prepareBirths},
		{stage: mqttStage, prepare: prepareWebhooks, reads: "webhooks"},
		{stage: mqttStage, prepare: prepareTracing, reads: "tracing"},
		{stage: mqttStage, prepare: prepareBridges, reads: "bridges rules"},
		{stage: mqttStage, prepare: prepareRules, reads: "rules bridges tables"},
		{stage: mqttStage, prepare: prepareSources, reads: "sources"},
		{stage: mqttStage, prepare: prepareConsumers, reads: "consumers"},
		{stage: mqttStage, prepare: prepareDeadLetters, reads: "bridges rules webhooks consumers"},
		{stage: mqttStage, prepare: prepareBrokerCA, reads: "listeners access tenants"},
		{stage: mqttStage, prepare: prepareACME, onEdge: true, reads: "listeners admin.tls"},
		{stage: mqttStage, prepare: prepareCertificates, onEdge: true, reads: "listeners admin.tls"},
		{stage: mqttStage, prepare: prepareListeners, onEdge: true},

		{stage: managementStage, prepare: prepareStoreStatus},
		{stage: managementStage, prepare: prepareSlowParts},
		{stage: managementStage, prepare: prepareBackups},
		{stage: managementStage, prepare: prepareLeader},
		{stage: managementStage, prepare: prepareHistory, reads: "history"}, // a reload can delete messages, so no change that can fail follows
		{stage: managementStage, prepare: prepareReloads},
		{stage: managementStage, prepare: prepareStoredChanges},
		{stage: managementStage, prepare: prepareDifferences},
		{stage: managementStage, prepare: prepareDatabaseSetup},
		{stage: managementStage, prepare: prepareSites},
		{stage: managementStage, prepare: prepareAdminAuth, reads: "admin"},
		{stage: managementStage, prepare: prepareAlarms, reads: "alarms"}, // collects the alarms of those above
		{stage: managementStage, prepare: prepareMutes},
		{stage: managementStage, prepare: prepareAdmin}, // collects their metrics and routes
		{stage: managementStage, prepare: prepareListenerIDs},
		{stage: managementStage, prepare: prepareReleaseRecord},
	}
}

// component is one part of the broker.
type component struct {
	stage  stage
	onEdge bool // an edge node uses its settings too, and has no broker
	// reads lists the sections that its reload depends on, separated by spaces, or is "" for all. A run-time change to other
	// sections skips the component, so an invalid file of one component does not block changes to another.
	reads string

	// prepare reads and validates everything that the component needs, and reports errors to the plan. It writes no
	// file and contacts no server. It must work even if an earlier component has reported an error. It returns nil if
	// there is nothing to start.
	prepare func(*plan) startFunc
}

// stage is a group of components.
type stage int

const (
	hostStage       stage = iota // runs on every node; in a cluster, the other stages wait until the node leads
	mqttStage                    // serves clients
	managementStage              // serves operators
)

// startFunc starts a prepared component. The server does not serve yet. The result's stop is called even after an error.
type startFunc func() (running, error)

// running is what a started component offers. All fields are optional.
type running struct {
	reload  reloadFunc
	serve   func() (stop func()) // background work, from when the server serves until the instance has ended
	quiesce func()               // called before a server that has served shuts down and closes the store
	stop    func() error         // called after the server has stopped
	alarms  []alarms.Source
	metrics []prometheus.Collector
	manage  func(*rest.Options) // adds its routes to the management API
}

// start prepares the components of some stages, and starts them if none has found an error.
func (in *instance) start(stages ...stage) error {
	p := &plan{instance: in}
	defer p.discard()
	p.prepare(stages...)
	if err := p.err(); err != nil {
		return err
	}
	for len(p.pending) > 0 {
		start, reads := p.pending[0].start, strings.Fields(p.pending[0].reads)
		if p.pending = p.pending[1:]; start == nil {
			continue
		}
		r, err := start()
		if r.stop != nil {
			in.onClose(r.stop)
		}
		if err != nil {
			return err
		}
		if reload := r.reload; reload != nil && len(reads) > 0 {
			r.reload = func(next *config.Config) (change, error) {
				if in.reload.trigger == byChange && !config.Affects(in.reload.changed, reads...) {
					return change{}, nil
				}
				return reload(next)
			}
		}
		in.running = append(in.running, r)
	}
	return nil
}

// neverFails adapts a function without a result.
func neverFails(f func()) func() error { return func() error { f(); return nil } }
