package mqtt

import (
	"slices"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// CommandRunner is a hook that consumes the messages on one topic, as Mosquitto's plugins do under $CONTROL.
// It gets only what a connected client publishes directly and the ACL allows. Nothing else,
// not even an inline client, can publish under the topic's first level, which must begin with $.
type CommandRunner interface {
	CommandTopics() (command, response string)
	// RunCommand runs on the client's reader. done, if not nil, is called after the response is published.
	RunCommand(c *Client, payload []byte) (response []byte, done func(), err error)
}

// commandEndpoint is a CommandRunner and its topics.
type commandEndpoint struct {
	runner          CommandRunner
	topic, response string
	refusal         error // for the other messages under its first level
}

func (s *Server) attachCommandRunner(hook any) {
	if runner, ok := hook.(CommandRunner); ok {
		e := &commandEndpoint{runner: runner}
		e.topic, e.response = runner.CommandTopics()
		e.refusal = protocolErrorf(packets.ErrNotAuthorized, "under %s, only commands that a client publishes directly to %s are accepted",
			topics.FirstLevel(e.topic), e.topic)
		s.commands.Store(e)
	}
}

// refuseCommandTopic returns an error for a topic under the first level of the commands.
func (s *Server) refuseCommandTopic(topic string) error {
	if e := s.commands.Load(); e != nil && topics.FirstLevel(topic) == topics.FirstLevel(e.topic) {
		return e.refusal
	}
	return nil
}

// handleCommand runs a command and acknowledges it. The message is neither routed nor retained.
func (in *inbound) handleCommand(e *commandEndpoint, pub *publication, pk *packets.Publish) error {
	c, s := in.client, in.server
	if err := in.checkPayload(pk.Payload); err != nil {
		return in.refuse(pub, e.topic, err)
	}
	if err := in.authorizeObserved(c.hooks(), e.topic, false); err != nil {
		return in.refuse(pub, e.topic, err)
	}
	in.flush() // earlier messages must not wait for the command
	response, done, err := e.runner.RunCommand(c, pk.Payload)
	if done != nil {
		defer done()
	}
	if err != nil {
		return in.refuse(pub, e.topic, err)
	}
	if s.options.Store != nil {
		pub.durability = s.durabilityOf(c, e.topic)
	}
	in.accept(pub, 1)
	in.queueAcks()
	if s.options.checkLease() == nil { // otherwise it may be stale
		s.publishResponse(e.response, response)
	}
	return nil
}

// publishResponse sends a message at QoS 0 to the subscribers that delivery checks apply to. It bypasses
// collectors, in-process subscriptions, histories and the OnPublish hooks.
func (s *Server) publishResponse(topic string, payload []byte) {
	p := s.newPublisher(s.inline)
	defer p.finish()
	all := p.lookup(topic)
	receivers := slices.DeleteFunc(slices.Clone(all.receivers), func(rc receiver) bool { return rc.inline != nil || rc.replay != nil })
	pub := publication{router: &p.router, from: s.inline, topic: topic, payload: payload}
	pub.route(&route{topic: topic, receivers: receivers, shared: all.shared})
}
