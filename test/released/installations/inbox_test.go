package installations

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/packets"
)

// message is what a device or an HTTP endpoint has received. Its heading is the topic with the attributes.
type message struct{ heading, payload string }

// inbox holds the messages of one client or endpoint.
type inbox struct {
	mu       sync.Mutex
	messages []message
	reported int // how many of them tasks have reported
}

func (s *site) inboxNamed(name string) *inbox {
	if s.inboxes[name] == nil {
		s.inboxes[name] = new(inbox)
	}
	return s.inboxes[name]
}

func (in *inbox) add(heading, payload string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.messages = append(in.messages, message{heading, cmp.Or(strings.TrimSpace(payload), "(empty)")})
}

// messageDetails selects the optional parts of a heading.
type messageDetails struct {
	properties []string // the keys of User Properties
	packetID   bool
}

func (d messageDetails) heading(pk *packets.Publish) string {
	heading := fmt.Sprintf("%s qos=%d", pk.Topic, pk.QoS)
	if pk.Retain {
		heading += " retain"
	}
	if pk.Properties.ResponseTopic != "" {
		heading += " response=" + pk.Properties.ResponseTopic
	}
	if d.packetID {
		heading += fmt.Sprintf(" id=%d", pk.PacketID)
	}
	for _, p := range pk.Properties.User {
		if slices.Contains(d.properties, p.Key) {
			heading += " " + p.Key + "=" + p.Value
		}
	}
	return heading
}

// ServeHTTP adds each event of a webhook's batch, or else the whole body. The path /refuse rejects everything.
func (in *inbox) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil || r.URL.Path == "/refuse" {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	heading := strings.TrimSpace(r.Method + " " + r.URL.Path + " " + r.Header.Get("Authorization"))
	var batch struct {
		Events []struct{ Event, Topic, Payload string }
	}
	if json.Unmarshal(body, &batch) != nil || batch.Events == nil {
		in.add(heading, string(body))
	}
	for _, event := range batch.Events {
		in.add(heading+" "+event.Event+" "+event.Topic, event.Payload)
	}
}

// unread returns the messages that have arrived since the last call.
func (in *inbox) unread() []message {
	in.mu.Lock()
	defer in.mu.Unlock()
	messages := slices.Clone(in.messages[in.reported:])
	in.reported = len(in.messages)
	return messages
}

// totals returns how often each message has arrived.
func (in *inbox) totals() map[message]int {
	in.mu.Lock()
	defer in.mu.Unlock()
	counts := map[message]int{}
	for _, m := range in.messages {
		counts[m]++
	}
	return counts
}

func (t *task) endpoint(ctx context.Context) string {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", t.args[1])
	must(t.t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: t.inboxNamed(t.args[0]), ReadHeaderTimeout: *taskTimeout}}
	server.Start()
	t.t.Cleanup(server.Close)
	return ok
}

func (t *task) receive(context.Context) string {
	var messages []message
	return poll(func() string {
		messages = append(messages, t.inboxNamed(t.args[0]).unread()...)
		return describe(messages)
	}, t.final)
}

// describe returns a line for each heading, with its payloads in the order of arrival. MQTT promises no order
// between topics.
func describe(messages []message) string {
	byHeading := map[string][]string{}
	for _, m := range messages {
		byHeading[m.heading] = append(byHeading[m.heading], m.payload)
	}
	var lines []string
	for heading, payloads := range byHeading {
		if short := payloads[0] + ".." + payloads[len(payloads)-1]; len(payloads) > 2 && slices.Equal(payloads, expandRange(short)) {
			payloads = []string{short}
		}
		lines = append(lines, heading+": "+strings.Join(payloads, ", "))
	}
	slices.Sort(lines)
	return cmp.Or(strings.Join(lines, "\n"), "nothing")
}

// expandRange returns the numbers of a range such as 1..300, or else the text itself.
func expandRange(text string) []string {
	var first, last int
	if _, err := fmt.Sscanf(text, "%d..%d", &first, &last); err != nil {
		return []string{text}
	}
	var numbers []string
	for n := first; n <= last; n++ {
		numbers = append(numbers, strconv.Itoa(n))
	}
	return numbers
}
