package released

import "fmt"

// fillRules adds a rule through the API, and has it remember a value.
func (m *managed) fillRules() {
	m.t.Helper()
	const rule = "name: delta\nfilters: [meter]\nvalue: payload.n - previous(payload.n, 0)\nto: [{publish: delta}]\n"
	m.call("admin", "POST /config/rules", fmt.Sprintf(`{"text":%q}`, rule))
	m.wantDelta(`{"n":40}`, "40")
}

func (m *managed) checkRules() {
	m.t.Helper()
	m.wantDelta(`{"n":42}`, "2")
}

func (m *managed) wantDelta(reading, delta string) {
	m.t.Helper()
	c := m.connect(transient("root", "meter"), false)
	c.Subscribe("delta", 1)
	c.Publish("meter", reading, 1, false)
	if pk := c.Message(); string(pk.Payload) != delta {
		m.t.Errorf("the rule's result for %s is %s, want %s", reading, pk.Payload, delta)
	}
	c.Disconnect(0)
}
