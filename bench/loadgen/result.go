package loadgen

// Result holds the measurements of a run. Times are in microseconds, and sizes in bytes.
type Result struct {
	Pattern     string `json:"pattern"`
	URL         string `json:"url"`
	Version     byte   `json:"version"`
	QoS         byte   `json:"qos"`
	Size        int    `json:"size"`
	Security    string `json:"security,omitempty"` // TLS version and group
	Publishers  int    `json:"publishers"`
	Subscribers int    `json:"subscribers"`
	Ordered     bool   `json:"ordered,omitempty"` // see Config.Ordered

	// Verification counters for the whole run. Every published message must arrive at each receiver once,
	// unaltered, and in its publisher's order.
	Published      int64 `json:"published"`
	Expected       int64 `json:"expected"`
	Received       int64 `json:"received"`
	Lost           int64 `json:"lost"`
	Duplicates     int64 `json:"duplicates"`
	Disordered     int64 `json:"disordered"`
	Corrupt        int64 `json:"corrupt"`
	Unacknowledged int64 `json:"unacknowledged"`

	// Throughput after the warm-up: Messages were delivered in Seconds. In patterns without receivers,
	// published messages are counted.
	Messages           int64    `json:"messages"`
	Seconds            float64  `json:"seconds"`
	MessagesPerSecond  float64  `json:"messages_per_second"`
	MegabytesPerSecond float64  `json:"megabytes_per_second"`
	Latency            *Latency `json:"latency_us,omitempty"`

	// CPU per message, and the broker's resident memory at the end and at its
	// peak. The broker's values are 0 unless its PID was given.
	BrokerCPU    float64 `json:"broker_cpu_us"`
	ClientCPU    float64 `json:"client_cpu_us"`
	BrokerMemory int64   `json:"broker_memory"`
	BrokerPeak   int64   `json:"broker_peak_memory"`

	// Figures holds the metrics that only some patterns have.
	Figures []Figure `json:"figures,omitempty"`
	// Error is why the run ended early.
	Error string `json:"error,omitempty"`
}

// Latency is a distribution of latencies. For messages, they run from the scheduled time (or the send time,
// without a rate) to the delivery, or to the acknowledgement if there are no receivers. For the pattern
// connect, they run from dialing to CONNACK. For wave, they run from its start until a device is served.
type Latency struct {
	Mean float64 `json:"mean"`
	P50  float64 `json:"p50"`
	P90  float64 `json:"p90"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99.9"`
	Max  float64 `json:"max"`
}

// Figure is a metric that is specific to a pattern.
type Figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit,omitempty"`
}

// OK reports whether the run completed and the broker lost, duplicated,
// reordered and altered nothing. At QoS 1 the protocol permits duplicates.
func (r *Result) OK() bool {
	return r.Error == "" && r.Lost == 0 && r.OrderViolations() == 0 && r.Corrupt == 0 && r.Unacknowledged == 0 &&
		(r.Duplicates == 0 || r.QoS == 1)
}

// OrderViolations is Disordered, except for QoS 1 and 2 messages that several subscribers share. MQTT does not order those
// (MQTT 5.0, 4.6), so unless Ordered is set, an idle subscriber may take over the older messages of a slow one.
func (r *Result) OrderViolations() int64 {
	if (r.Pattern == "shared" || r.Pattern == "fleet") && r.Subscribers > 1 && r.QoS > 0 && !r.Ordered {
		return 0
	}
	return r.Disordered
}

// Figure returns the value of the named metric, or 0 if the pattern has none.
func (r *Result) Figure(name string) float64 {
	for _, f := range r.Figures {
		if f.Name == name {
			return f.Value
		}
	}
	return 0
}

func (r *Result) addMetric(name string, value float64, unit string) {
	r.Figures = append(r.Figures, Figure{Name: name, Value: value, Unit: unit})
}

func (r *Result) finish(err error) {
	if err != nil {
		r.Error = err.Error()
	}
}
