package serve

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Customers come and go under two tenant names, beside a tenant that uses all it can. Each customer must observe exactly what
// it does when the same history is played on a broker that never has another tenant. Package mqtt has a history that covers
// more of the protocol.
func TestCustomersSeeTheirOwnBroker(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	for _, seed := range need.Seeds(t, 1, 1, 60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			shared := playCustomers(t, seed, allCustomers)
			if len(shared) < 3 {
				t.Fatalf("the history has only %d customers", len(shared))
			}
			for number, got := range shared {
				want := playCustomers(t, seed, number)[number]
				for i := range max(len(got), len(want)) {
					if i >= min(len(got), len(want)) || got[i] != want[i] {
						t.Fatalf("customer %d observed\n%q\nbut alone\n%q", number, got[i:min(i+3, len(got))], want[i:min(i+3, len(want))])
					}
				}
			}
		})
	}
}

const (
	allCustomers = -1
	// customerStepTime is the fake time of each step, whether or not it is played.
	customerStepTime = 5 * time.Second
)

// customer is one tenant, from its creation to its deletion.
type customer struct {
	number        int
	tenant        string
	password      string
	token, apiKey string
	cookie        []byte
	clients       map[string]*mqtttest.Client // by username, which is also the client ID
}

func (c *customer) certificateName() string { return fmt.Sprint("gateway", c.number) }

// storedCustomers is the part of the model that a restore resets.
type storedCustomers struct {
	current [2]*customer // nil while a name is free
	rover   *customer    // who has the user that moves
	deleted []*customer
}

type customerHistory struct {
	*platform
	storedCustomers
	backedUp storedCustomers
	only     int
	all      []*customer
	step     int
	observed map[int][]string
}

func playCustomers(t *testing.T, seed uint64, only int) map[int][]string {
	h := &customerHistory{only: only, observed: map[int][]string{}}
	settings := platformSettings(t)
	synctest.Test(t, func(t *testing.T) {
		h.platform = newPlatform(t, settings)
		defer h.stop()
		if only == allCustomers {
			h.must("POST /tenants", `{"name":"greedy"}`)
		}
		h.reserve()
		h.backUp()
		// Shuffling a fixed list puts every kind of step into every history.
		var steps []string
		for _, kind := range []string{"1 backup", "1 restore", "1 restart", "3 delete", "4 move", "4 greed", "8 old", "8 command", "6 reserved", "100 act"} {
			var n int
			fmt.Sscan(kind, &n, &kind)
			steps = append(steps, slices.Repeat([]string{kind}, n)...)
		}
		rand.New(rand.NewPCG(seed, 0)).Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
		passTime(time.Second / 2) // away from the ends of windows
		for i, kind := range append(steps, "old") {
			h.step = i
			end := time.After(customerStepTime)
			h.play(rand.New(rand.NewPCG(seed, uint64(1+i))), kind)
			<-end
			h.collect()
		}
	})
	for _, lines := range h.observed {
		slices.Sort(lines) // by step; within one, rules may publish in any order
	}
	return h.observed
}

func (h *customerHistory) plays(c *customer) bool {
	return c != nil && (h.only == allCustomers || h.only == c.number)
}

func (h *customerHistory) record(c *customer, what ...any) {
	h.observed[c.number] = append(h.observed[c.number], fmt.Sprintf("step %03d: %v", h.step, what))
}

func (h *customerHistory) play(r *rand.Rand, kind string) {
	slot := r.IntN(len(h.current))
	if h.current[slot] == nil {
		h.create(slot)
	}
	switch c := h.current[slot]; {
	case kind == "restart", kind == "backup", kind == "restore":
		h.restart(kind)
	case kind == "delete":
		passTime(time.Second) // the times in tokens are whole seconds
		h.delete(slot)
	case kind == "move":
		h.moveRover(c)
	case kind == "act" && h.plays(c):
		h.act(r, c)
	case kind == "command" && h.plays(c):
		h.command(c)
	case kind == "reserved" && h.plays(c):
		h.tryReservedTopic(c)
	case kind == "greed":
		if h.only == allCustomers {
			h.fillSharedGroup()
			for size := 16 << 10; size > 0; size /= 4 {
				h.ingest("greedy", slices.Repeat([]int{size}, 7)...)
			}
			h.useEverything(h.step)
		}
		if h.plays(c) {
			status, _ := h.call(c.apiKey, "POST /publish", `{"topic":"job","payload":"for the operator's group","qos":1}`)
			h.record(c, "a job", status)
			h.record(c, "ingested", h.ingest(c.tenant, 10))
			h.record(c, "a new device", mqtttest.Expect[*packets.Connack](h.connect(fmt.Sprint("new", h.step), "everybody", c.token)).Code)
		}
	case kind == "old" && h.only == allCustomers:
		h.tryOldCredentials()
	}
}

func (h *customerHistory) restart(kind string) {
	h.stop()
	for _, c := range h.all {
		clear(c.clients)
	}
	switch kind {
	case "backup":
		h.backedUp = h.storedCustomers
		h.backUp()
	case "restore":
		h.storedCustomers = h.backedUp
		h.restore()
	}
	h.start()
}

func (h *customerHistory) create(slot int) {
	c := &customer{number: len(h.all), tenant: platformTenants[slot], password: fmt.Sprint("password of ", len(h.all)), clients: map[string]*mqtttest.Client{}}
	if h.current[slot], h.all = c, append(h.all, c); !h.plays(c) {
		return
	}
	reused := h.only == allCustomers && slices.ContainsFunc(h.deleted, func(old *customer) bool { return old.tenant == c.tenant })
	if status, text := h.call("", "POST /tenants", fmt.Sprintf(`{"name":%q}`, c.tenant)); reused && strings.Contains(text, "/ has a deleted tenant's") && !strings.Contains(text, "rule") {
		h.must("POST /tenants", fmt.Sprintf(`{"name":%q,"adopt":true}`, c.tenant))
	} else if reused || status != 201 {
		h.t.Fatalf("step %d: creating %s: %d %s", h.step, c.tenant, status, text)
	}
	h.putUser("POST", "device@"+c.tenant, c.tenant, c.password)
	h.putUser("POST", c.certificateName(), c.tenant, "")
	c.token = platformToken(c.tenant, time.Hour)
	c.apiKey, c.cookie = h.createKey(c.tenant)
}

func (h *customerHistory) delete(slot int) {
	c := h.current[slot]
	if h.current[slot], h.deleted = nil, append(slices.Clip(h.deleted), c); h.rover == c {
		h.rover = nil // the user is deleted with its tenant
	}
	if h.plays(c) {
		h.command(c) // the deletion drops it
		h.must("DELETE /tenants/"+c.tenant, "")
		for name := range c.clients {
			c.expectDisconnected(name)
		}
	}
}

func (c *customer) expectDisconnected(name string) {
	if client := c.clients[name]; client != nil {
		client.ReceiveUntilClosed()
		delete(c.clients, name)
	}
}

// moveRover moves a user to another tenant. On their own brokers, one customer deletes it, and the other creates it.
func (h *customerHistory) moveRover(to *customer) {
	from := h.rover
	switch h.rover = to; {
	case from == to:
		return
	case h.plays(from) && h.plays(to):
		h.putUser("PUT", "rover", to.tenant, "rover")
	case h.plays(from):
		h.must("DELETE /user-database/users/rover", "")
	case h.plays(to):
		h.putUser("POST", "rover", to.tenant, "rover")
	}
	if h.plays(from) {
		from.expectDisconnected("rover")
	}
}

func (h *customerHistory) act(r *rand.Rand, c *customer) {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	// All tokens have the username "everybody".
	passwords := map[string]string{"device@" + c.tenant: c.password, "everybody": c.token, c.certificateName(): ""}
	if h.rover == c {
		passwords["rover"] = "rover"
	}
	name := pick(slices.Sorted(maps.Keys(passwords))...)
	client := c.clients[name]
	if client == nil {
		client = h.connect(name, name, passwords[name])
		ack := mqtttest.Expect[*packets.Connack](client)
		if h.record(c, name, "CONNACK", ack.SessionPresent); ack.Code.Failed() {
			h.t.Fatalf("step %d: %s of customer %d is refused: %v", h.step, name, c.number, ack.Code)
		}
		c.clients[name] = client
		filter := pick("#", "out/#", "$exclusive/#", "$share/"+name+"/#")
		client.Send(&packets.Subscribe{PacketID: client.PacketID(), Subscriptions: []packets.Subscription{{Filter: filter, QoS: 1}}})
		h.collect()
	}
	topic, payload := pick("in/x", "in/y", "in/code", "$delayed/23/in/x"), fmt.Sprint(1000*c.number+h.step)
	switch r.IntN(8) {
	case 0:
		client.Close()
		delete(c.clients, name)
	case 1:
		status, _ := h.call(c.apiKey, "POST /publish", fmt.Sprintf(`{"topic":%q,"payload":%q,"qos":1}`, topic, payload))
		h.record(c, "API", status, h.api.Unseal("cookie", c.cookie) != nil)
	case 2:
		usage := h.server.Tenants().Get(c.tenant).Info().Usage
		h.record(c, "usage", usage.Sessions, usage.Subscriptions, usage.QueuedBytes, usage.RetainedBytes)
	default:
		client.Send(&packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: client.PacketID(), Retain: r.IntN(3) == 0})
	}
}

// command queues a command of the operator for an offline device.
func (h *customerHistory) command(c *customer) {
	valve := h.connect(fmt.Sprint("valve", h.step), "device@"+c.tenant, c.password)
	mqtttest.Expect[*packets.Connack](valve)
	valve.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "cmd", QoS: 1}}})
	mqtttest.Expect[*packets.Suback](valve)
	valve.Close()
	synctest.Wait()
	h.must("POST /publish", fmt.Sprintf(`{"topic":"%s/cmd","payload":"command %d","qos":1}`, c.tenant, c.number))
	h.collect()
}

// tryReservedTopic checks that none of a customer's credentials can read, change or erase the operator's message, and
// that its full queues cannot block it. collect checks what its clients receive.
func (h *customerHistory) tryReservedTopic(c *customer) {
	hoarder := h.connect("hoarder", "everybody", c.token)
	mqtttest.Expect[*packets.Connack](hoarder)
	hoarder.Subscribe("+/plan", 1)
	hoarder.Close()
	synctest.Wait()
	h.call(c.apiKey, "POST /publish", `{"topic":"own/plan","payload":"x","qos":1}`)
	h.collect()
	h.must("PATCH /tenants/"+c.tenant, `{"quota":{"queued_bytes":1}}`)
	h.must("POST /publish", fmt.Sprintf(`{"topic":"%s/reserved/plan","payload":"secret","qos":1,"retain":true}`, c.tenant))
	h.must("PATCH /tenants/"+c.tenant, `{"quota":{"queued_bytes":-1}}`)
	h.must("DELETE /clients/@"+c.tenant+"%2Fhoarder", "")
	h.must("POST /publish", fmt.Sprintf(`{"topic":"$delayed/3/%s/reserved/plan","payload":"secret","qos":1}`, c.tenant))
	for _, request := range []string{
		"GET /retained", "GET /retained/export", "GET /retained/message?topic=reserved/plan", "GET /delayed", "GET /topics/tree?prefix=reserved/",
		"GET /topics/search?search=plan", "DELETE /retained?filter=reserved/%23", "DELETE /retained/message?topic=reserved/plan",
		"DELETE /delayed?filter=reserved/%23", "POST /publish",
	} {
		if _, text := h.call(c.apiKey, request, `{"topic":"reserved/plan","payload":"changed","retain":true}`); strings.Contains(text, "secret") {
			h.t.Errorf("step %d: %s returns %s", h.step, request, text)
		}
	}
	for _, login := range [][2]string{{"device@" + c.tenant, c.password}, {"everybody", c.token}} {
		client := h.connect("intruder", login[0], login[1])
		mqtttest.Expect[*packets.Connack](client)
		client.Send(&packets.Publish{Topic: "reserved/plan", Payload: []byte("changed"), QoS: 1, PacketID: 1, Retain: true})
		mqtttest.Expect[*packets.Puback](client)
		client.Close()
		h.must("DELETE /clients/@"+c.tenant+"%2Fintruder", "")
	}
	if left := h.must("GET /retained?filter="+c.tenant+"/reserved/plan", "") + h.must("GET /delayed?filter="+c.tenant+"/reserved/plan", ""); strings.Count(left, "secret") != 2 {
		h.t.Errorf("step %d: the operator's messages were changed: %s", h.step, left)
	}
}

// tryOldCredentials checks that nothing works that a former customer has.
func (h *customerHistory) tryOldCredentials() {
	attempts := map[string]*mqtttest.Client{} // their refusals are delayed, so they run together
	for i, c := range h.all {
		if slices.Contains(h.current[:], c) {
			continue
		}
		attempts[fmt.Sprint("the password of ", i)] = h.connect("old", "device@"+c.tenant, c.password)
		password := "another password"
		if slices.Contains(h.deleted, c) {
			password = ""
		}
		h.putUser("POST", c.certificateName(), "greedy", password) // another tenant takes the name
		if code := mqtttest.Expect[*packets.Connack](h.connect("old", c.certificateName(), "")).Code; code != packets.ErrNotAuthorized {
			h.t.Errorf("step %d: the certificate of %d gets %v", h.step, i, code)
		}
		h.must("DELETE /user-database/users/"+c.certificateName(), "")
		if slices.Contains(h.deleted, c) { // a restore leaves no record of the tenants that it removes
			attempts[fmt.Sprint("the token of ", i)] = h.connect("old", "everybody", c.token)
		}
		hasAccount := slices.IndexFunc(h.all, func(first *customer) bool { return first.tenant == c.tenant }) == i
		if status, _ := h.call(c.apiKey, "GET /retained", ""); status < 400 || h.api.Unseal("cookie", c.cookie) != nil || hasAccount && h.accountWorks(c.tenant) {
			h.t.Errorf("step %d: the API key (%d), cookie or account of customer %d is accepted", h.step, status, i)
		}
	}
	for what, client := range attempts {
		if !mqtttest.Expect[*packets.Connack](client).Code.Failed() {
			h.t.Errorf("step %d: %s is accepted", h.step, what)
		}
	}
}

// collect records and acknowledges packets until no client receives any more.
func (h *customerHistory) collect() {
	for more := true; more; {
		more = false
		synctest.Wait()
		for _, c := range h.all {
			for name, client := range c.clients {
				client.Send(&packets.Pingreq{})
				for pk := client.Receive(); pk.Type() != packets.TypePingresp; pk = client.Receive() {
					more = true
					m, isMessage := pk.(*packets.Publish)
					if isMessage && strings.HasPrefix(m.Topic, "reserved/") {
						h.t.Errorf("step %d: %s receives %s: %s", h.step, name, m.Topic, m.Payload)
					}
					if !isMessage {
						encoded, _ := pk.Append(nil, packets.V5)
						h.record(c, name, pk.Type(), string(encoded))
					} else if h.record(c, name, m.Topic, string(m.Payload), m.Retain); m.QoS > 0 {
						client.Send(&packets.Puback{PacketID: m.PacketID})
					}
				}
			}
		}
	}
}
