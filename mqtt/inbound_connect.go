package mqtt

import (
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/internal/wrongport"
	"github.com/linnetmq/linnet/packets"
)

// handleFirst handles the first packet of a connection, which must be a CONNECT
// [MQTT-3.1.0-1].
func (in *inbound) handleFirst(first byte, body, _ []byte) error {
	if t := packets.Type(first >> 4); t != packets.TypeConnect {
		return protocolErrorf(packets.ErrProtocolError, "the first packet is %s, not CONNECT", t)
	}
	pk := new(packets.Connect)
	if err := pk.Decode(first&15, body, 0); err != nil {
		in.client.version = pk.Version
		return in.refuseConnect(err)
	}
	in.client.identify(pk)
	err := in.connect(pk)
	if err != nil {
		err = in.refuseConnect(err)
	}
	for _, notify := range in.client.hooks().onPacketProcessed {
		notify(in.client, pk, err)
	}
	return err
}

// refuseOtherProtocol answers a client that sends HTTP or TLS to an MQTT port, and names the right port.
func (in *inbound) refuseOtherProtocol() error {
	detected := wrongport.Of(in.buf)
	if detected != wrongport.HTTP && detected != wrongport.TLS {
		return nil
	}
	c, s := in.client, in.server
	l := s.listener(c.listener)
	if l == nil || l.Protocol() != "tcp" && l.Protocol() != "tls" {
		return nil
	}
	text := wrongport.Explain(detected, l.Protocol(), func(protocol string) string { return s.siblingPort(l, protocol) })
	c.out.appendFinalRaw(wrongport.Answer(in.buf, text))
	c.flush()
	return protocolErrorf(packets.ErrProtocolError, "received %s instead of MQTT: %s", detected, text)
}

// identify copies the client's details from the CONNECT.
func (c *Client) identify(pk *packets.Connect) {
	c.version, c.frameVersion = pk.Version, pk.Version
	if pk.Version == packets.V31 {
		c.frameVersion = packets.V311
	}
	if !c.isCollector {
		c.clientID, c.username = pk.ClientID, pk.Username
	}
	c.hookCache.Store(nil)
	c.cleanStart, c.keepAlive, c.bridge = pk.CleanStart, pk.KeepAlive, pk.Bridge
	c.connectedAt = time.Now()
	c.authMethod = nil
	if pk.Properties.AuthenticationMethod != "" {
		method := pk.Properties.AuthenticationMethod // copy it, since pk is not kept
		c.authMethod = &method
	}
	c.responseInfo = pk.Properties.RequestResponseInformation == 1
	// Reason Strings are sent unless the client declines them [MQTT-3.1.2-29].
	c.problemInformation = pk.Version == packets.V5 &&
		(!pk.Properties.Has(packets.PropRequestProblemInformation) || pk.Properties.RequestProblemInformation == 1)
	c.maximumPacketSize = pk.Properties.MaximumPacketSize
	c.out.aliases.maximum = pk.Properties.TopicAliasMaximum
	c.receiveMaximum = c.server.current.Load().Capabilities.MaximumInflight
	if asked := pk.Properties.ReceiveMaximum; asked > 0 {
		c.receiveMaximum = min(c.receiveMaximum, asked)
	}
	c.adaptiveWindow = pk.Properties.ReceiveMaximum == 0 && !c.isCollector && c.server.current.Load().Capabilities.InitialInflight < c.receiveMaximum
	if pk.WillFlag {
		c.will.Store(&pk.Will)
	}
}

// connect validates a CONNECT, authenticates the client and establishes the session.
func (in *inbound) connect(pk *packets.Connect) error {
	c, s := in.client, in.server
	if c.isCollector {
		return in.connectCollector(pk)
	}
	resumed, err := c.resumption()
	if err != nil {
		return err
	}
	if err := c.checkConnect(pk); err != nil {
		return err
	}
	if resumed != nil && resumed.ticket.assignedID != "" {
		c.clientID = resumed.ticket.assignedID
	}
	in.epoch = s.accessEpoch.Load()
	set := c.hooks()
	if set.onPacketRead != nil {
		changed, err := set.readPacket(c, pk)
		if err != nil {
			return err
		}
		if other, ok := changed.(*packets.Connect); ok && other != pk {
			pk = other
			c.identify(pk)
		}
	}
	if err := set.replaceClientID(c, pk); err != nil {
		return err
	}
	for _, check := range set.onConnect {
		if err := check(c, pk); err != nil {
			return err
		}
	}
	if c.username != pk.Username { // a hook may set the username, for example from the certificate
		c.username = pk.Username
		c.hookCache.Store(nil)
		set = c.hooks()
	}
	if c.authMethod != nil && resumed != nil { // a hook has changed the CONNECT
		return resume.NotEligible
	}
	if c.authMethod != nil {
		return in.beginAuth(pk)
	}
	start := s.clock.Now()
	if err = set.authenticate(c, pk); err == nil {
		err = set.custom.checkLogin(c, pk)
	}
	s.observeHooks(hookAuthenticate, start)
	s.stats.decide(decideConnect, err)
	if err != nil {
		return err
	}
	return in.establishSession(pk, nil, resumed)
}

// checkConnect runs the checks that need no hook, and assigns a ClientID if the client sent none.
func (c *Client) checkConnect(pk *packets.Connect) error {
	options := c.server.current.Load()
	capabilities, versions := &options.Capabilities, options.ListenerVersions[c.listener]
	switch {
	case len(versions) > 0 && !slices.Contains(versions, pk.Version):
		return protocolErrorf(packets.ErrUnsupportedProtocolVersion, "protocol version %d is not allowed on this listener", pk.Version)
	case byte(pk.Version) < capabilities.MinimumProtocolVersion:
		return protocolErrorf(packets.ErrUnsupportedProtocolVersion, "protocol version %d is not allowed; the minimum is %d", pk.Version, capabilities.MinimumProtocolVersion)
	case strings.HasPrefix(pk.ClientID, CollectorPrefix):
		return protocolErrorf(packets.ErrClientIdentifierNotValid, "client IDs that start with %s are reserved for the server", CollectorPrefix)
	case pk.Version == packets.V31 && (pk.ClientID == "" || len(pk.ClientID) > 23 && !capabilities.Compatibilities.LongClientIDs):
		return protocolErrorf(packets.ErrClientIdentifierNotValid, "an MQTT 3.1 client ID must be 1 to 23 bytes long, got %d", len(pk.ClientID))
	case pk.ClientID == "" && pk.Version == packets.V311 && !pk.CleanStart: // [MQTT311-3.1.3-8]
		return protocolErrorf(packets.ErrClientIdentifierNotValid, "an empty client ID requires Clean Session")
	case pk.ClientID == "" && capabilities.Compatibilities.RefuseEmptyClientIDs:
		return protocolErrorf(packets.ErrClientIdentifierNotValid, "this server does not accept an empty client ID")
	case capabilities.Compatibilities.RefuseLongKeepAlive && pk.Version < packets.V5 && c.server.current.Load().exceedsKeepAlive(pk.KeepAlive):
		return protocolErrorf(packets.ErrClientIdentifierNotValid, "Keep Alive of %d s is not allowed; use 1 to %d s", pk.KeepAlive, c.server.current.Load().ServerKeepAlive)
	}
	if pk.WillFlag {
		limits := c.server.current.Load().messageLimits(c.listener)
		will := MessageSummary{PayloadSize: uint(len(pk.Will.Payload)), QoS: pk.Will.QoS, Retain: pk.Will.Retain}
		if err := limits.check(will, "Will: "); err != nil {
			return err
		}
	}
	if c.server.memory.overloadedForAll() {
		return errLowMemory
	}
	if c.server.tenants == nil { // otherwise the full ClientID is not known yet
		if err := c.server.checkClientLimit(pk.ClientID); err != nil {
			return err
		}
	}
	if pk.ClientID == "" {
		c.clientID = capabilities.AssignedClientIDPrefix + newClientID()
	}
	return nil
}

// checkClientLimit returns an error if the server is full, unless the client would take over a connection.
func (s *Server) checkClientLimit(clientID string) error {
	if limit, full := s.atClientLimit(); full {
		if _, replaces := s.Client(clientID); !replaces {
			return protocolErrorf(packets.ErrServerBusy, "connection limit of %d reached", limit)
		}
	}
	return nil
}

// newClientID generates a unique ClientID [MQTT-3.1.3-6].
func newClientID() string {
	var b [11]byte
	_, _ = rand.Read(b[:]) // crypto/rand never fails
	return hex.EncodeToString(b[:])
}

// establishSession attaches the client to its session and accepts it. resumed is nil for a new connection.
func (in *inbound) establishSession(pk *packets.Connect, authData []byte, resumed *resumption) error {
	c, s := in.client, in.server
	if err := c.assignNamespace(); err != nil {
		return err
	}
	set := c.hooks()
	for _, notify := range set.onSessionEstablish {
		notify(c, pk)
	}
	if reason := c.endingReason(); reason != nil {
		return reason // a hook closed the connection, or the CONNECT timeout expired
	}
	c.sessionExpiry = s.sessionExpiry(c, pk)
	if c.sessionExpiry > 0 && s.options.Store != nil {
		if err := s.options.Store.Err(); err != nil {
			return storeUnavailable(err)
		}
	}
	s.limitKeepAlive(c)
	ack := s.connack(c, pk, authData)
	if err := c.checkConnackSize(ack); err != nil {
		return err
	}
	if will := c.will.Load(); will != nil {
		own := *will // copy it, so that it does not keep the whole CONNECT reachable
		c.will.Store(&own)
	}
	if will := c.will.Load(); will != nil && s.options.Store != nil {
		topic := c.ns.topicForACL(s.Prefixes().ParseName(will.Topic).Topic)
		c.willDenied = s.refuseCommandTopic(topic) != nil || set.checkACL(c, topic, true) != nil
	}
	if err := c.checkGaveUp(); err != nil {
		return err
	}
	if resumed == nil {
		c.planKeeping(pk)
	} else if err := in.prepareResume(resumed); err != nil {
		return err
	}
	s.repair.totals.beforeConnect(s, c.sessionExpiry, c.will.Load())
	var changes storeChanges
	until := time.Now().Add(inputWaitTime)
	a, err := s.attach(c, pk.CleanStart, until)
	if err != nil {
		return err
	}
	s.takeOver(c, &a, until, &changes)
	if err := s.storeSession(c, &a, &changes); err != nil {
		return err
	}
	s.pendingWills.resolve(c, !a.present && a.ended == nil, pk.ClientID == "")
	if resumed != nil {
		a.session.continueResumed(c, resumed)
	} else {
		a.session.issueTicket(c)
		ack.SessionPresent = a.present && pk.Version != packets.V31
		err = c.appendPacket(ack)
	}
	c.session.Store(a.session)
	s.storeWill(c)
	in.self = a.session
	s.markAccepted(c)
	s.stats.connect()
	c.logStart()
	if err != nil {
		set.notifyEstablished(c, pk)
		return err
	}
	in.handle, in.maximumPacketSize = (*inbound).handleConnected, int(s.current.Load().packetSize(c.listener))
	s.watchKeepAlive(c)
	if c.Ending() { // another connection took over in the meantime, maybe before c had a session
		c.sendDisconnect()
		set.notifyEstablished(c, pk)
		return nil
	}
	if a.present { // the ACL or the client's address may have changed since it subscribed
		s.recheckDeliveries(set, c)
	}
	s.recheckSince(c, in.epoch)
	a.session.startSending(c)
	c.watchAddressChanges()
	set.notifyEstablished(c, pk)
	return nil
}

// notifyEstablished calls the OnSessionEstablished hooks. They must be called for every connection that
// OnDisconnect will report.
func (set *hookSet) notifyEstablished(c *Client, pk *packets.Connect) {
	for _, notify := range set.onSessionEstablished {
		notify(c, pk)
	}
}

// checkConnackSize rejects a client whose Maximum Packet Size is too small for the CONNACK [MQTT-3.1.2-24].
// It runs before any session is touched.
func (c *Client) checkConnackSize(ack *packets.Connack) error {
	if c.maximumPacketSize == 0 {
		return nil
	}
	b, err := ack.Append(nil, c.version)
	if err == nil && c.exceeds(b) {
		err = protocolErrorf(packets.ErrPacketTooLarge, "the CONNACK of %d bytes exceeds the client's maximum packet size of %d", len(b), c.maximumPacketSize)
	}
	return err
}

// sessionExpiry returns the effective Session Expiry Interval. An MQTT 3.x persistent session gets the
// server's maximum.
func (s *Server) sessionExpiry(c *Client, pk *packets.Connect) uint32 {
	if c.isCollector {
		return expiryNever
	}
	maximum := s.maximumSessionExpiry.Load()
	if pk.Version == packets.V5 {
		return min(pk.Properties.SessionExpiryInterval, maximum)
	}
	if pk.CleanStart {
		return 0
	}
	return maximum
}

// limitKeepAlive applies the server's Keep Alive to MQTT 5.0 clients, which learn it from the CONNACK
// [MQTT-3.2.2-21].
func (s *Server) limitKeepAlive(c *Client) {
	if c.version == packets.V5 && !c.isCollector && s.current.Load().exceedsKeepAlive(c.keepAlive) {
		c.keepAlive = s.current.Load().ServerKeepAlive
	}
}

// exceedsKeepAlive reports whether a Keep Alive is longer than the server's.
func (o *Options) exceedsKeepAlive(keepAlive uint16) bool {
	limit := o.ServerKeepAlive
	return limit > 0 && (keepAlive == 0 || keepAlive > limit)
}

// watchKeepAlive replaces the CONNECT timeout with the Keep Alive timeout.
func (s *Server) watchKeepAlive(c *Client) {
	if c.keepAlive == 0 {
		s.deadlines.Stop(&c.deadline)
		return
	}
	s.deadlines.Set(&c.deadline, s.clock.Now()+c.keepAliveTimeout())
}

// connack builds the CONNACK for an accepted client. For MQTT 5.0 it announces the server's limits and
// features.
func (s *Server) connack(c *Client, pk *packets.Connect, authData []byte) *packets.Connack {
	ack := new(packets.Connack)
	if pk.Version != packets.V5 {
		return ack
	}
	capabilities := &s.current.Load().Capabilities
	p := &ack.Properties
	if pk.ClientID == "" {
		p.AssignedClientID = c.LocalID() // [MQTT-3.2.2-16]
	}
	if c.sessionExpiry != pk.Properties.SessionExpiryInterval {
		p.SessionExpiryInterval = c.sessionExpiry
		p.Set(packets.PropSessionExpiryInterval)
	}
	if c.keepAlive != pk.KeepAlive {
		p.ServerKeepAlive = c.keepAlive
	}
	p.ReceiveMaximum = capabilities.ReceiveMaximum
	if size := s.current.Load().packetSize(c.listener); size < maxPacketSize { // otherwise only the protocol's limit applies
		p.MaximumPacketSize = min(size, maximumAnnouncedSize) // [MQTT-3.2.2-15]
	}
	p.TopicAliasMaximum = capabilities.TopicAliasMaximum
	if q := s.current.Load().maximumQoS(c.listener); q < 2 {
		p.MaximumQoS = q
		p.Set(packets.PropMaximumQoS)
	}
	for _, feature := range []struct {
		availability Availability
		property     packets.PropertyID
	}{
		{capabilities.RetainAvailable, packets.PropRetainAvailable},
		{capabilities.WildcardSubAvailable, packets.PropWildcardSubscriptionAvailable},
		{capabilities.SubIDAvailable, packets.PropSubscriptionIDAvailable},
		{capabilities.SharedSubAvailable, packets.PropSharedSubscriptionAvailable},
	} {
		if feature.availability == Unavailable {
			p.Set(feature.property) // present with the value 0: not available
		}
	}
	if info := s.current.Load().ResponseInformation; info != "" && (c.responseInfo || capabilities.Compatibilities.AlwaysReturnResponseInfo) {
		p.ResponseInformation = info // [MQTT-3.1.2-28]
	}
	if s.current.Load().AnnounceDurability && s.options.Store != nil && c.sessionExpiry > 0 {
		p.User = append(p.User, packets.UserProperty{Key: "durability", Value: s.options.effectiveDurability(c.durability()).String()})
	}
	if c.authMethod != nil {
		p.AuthenticationMethod, p.AuthenticationData = *c.authMethod, authData
	}
	return ack
}

// refuseConnect sends the CONNACK for a rejected CONNECT, if the protocol version has a code for the reason,
// and returns the reason [MQTT-3.1.4-2].
func (in *inbound) refuseConnect(err error) error {
	c := in.client
	if c.Resumed() {
		c.refuseResume(err)
		return err
	}
	c.reportRefusal(err)
	code := codeFor(err)
	ack := &packets.Connack{Code: code}
	switch {
	case c.version == packets.V5:
		if c.problemInformation {
			ack.Properties.ReasonString = publicReason(err)
		}
		ack.Properties.ServerReference = c.server.current.Load().ServerReference
		if code != packets.ErrUseAnotherServer && code != packets.ErrServerMoved {
			ack.Properties.ServerReference = ""
		}
	case code == packets.ErrUnsupportedProtocolVersion: // an unknown version gets a 3.1.1 CONNACK [MQTT311-3.1.2-2]
		c.version = packets.V311
	case code == packets.ErrMalformedPacket || code == packets.ErrProtocolError || code == packets.ErrImplementationSpecific:
		return err // 3.x has no return code for it: the connection is closed
	}
	_ = c.appendPacket(ack) // the connection is closed either way
	return err
}

func (c *Client) reportRefusal(err error) {
	for _, notify := range c.hooks().onConnectRefused {
		notify(c, err)
	}
}

// publicReason returns the Reason String for a rejected client. Details of authentication and ACL failures
// are confidential and go only to the log.
func publicReason(err error) string {
	switch code := codeFor(err); code {
	case packets.ErrBadUsernameOrPassword, packets.ErrNotAuthorized, packets.ErrBanned:
		return code.Error()
	default:
		return reasonString(err)
	}
}
