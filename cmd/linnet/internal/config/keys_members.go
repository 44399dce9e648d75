package config

import (
	"errors"
	"math"
	"net"
	"regexp"
	"slices"

	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/mqtt"
)

// Members configures the brokers that this one shares the load with. Without a Name it is standalone.
type Members struct {
	Name    string
	Address string // host:port at which the others reach this machine; "": that of its entry in Others
	Listen  string
	Others  []Member // this one may be among them

	CertFile, KeyFile, CAFile string

	RefuseWhileAway bool

	MaximumMessages int // queued for each peer
	MaximumBytes    int64
}

// Member is one of the brokers that share the load: a single node, or a cluster.
type Member struct {
	Name      string
	Addresses []string
}

// MembersID is the name of the listener for other members.
const MembersID = "members"

const memberNameWant = "at most 32 lowercase letters, digits and hyphens"

var (
	memberName    = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)
	errMemberName = errors.New("invalid member name")
)

func validMemberName(text string) error {
	if !memberName.MatchString(text) {
		return errMemberName
	}
	return nil
}

func (m *Members) keys() Keys {
	return Keys{
		{"name", with(restart, Checked(&m.Name, "", memberNameWant, validMemberName)), "Name of this member. If the member is a cluster, use the same name on all " +
			"of its nodes. Default: this broker is not a member."},
		{"address", with(restart|valuePerNode, Checked(&m.Address, "", "host:port", validHostPort)), "Host and port at which other members reach this node. Default: this " +
			"member's address in others, if it has exactly one."},
		{"listen", with(restart|valuePerNode, Checked(&m.Listen, "", "host:port", validHostPort)), "Address on which this node listens for other members. Default: the value " +
			"of address, or its port on all interfaces if it contains a host name."},
		{"others", ListOf("member", &m.Others, (*Member).keys, func() []Member { return nil }), "The other members. The list can include this member, so " +
			"that all members can use the same list. When a reload removes a member, the messages queued for it are dropped."},
		{
			"cert_file", with(restart, File(&m.CertFile, "")),
			`Certificate file of this node, created by "linnet certs --machine". It must be valid for the host in address. Without a certificate, only loopback addresses are allowed.`,
		},
		{"key_file", with(restart, File(&m.KeyFile, "")), "Private key file for the certificate."},
		{"ca_file", with(restart, File(&m.CAFile, "")), "Certificate file of the CA that signed the certificates of all members. It is reloaded automatically, together with cert_file and key_file."},
		{
			"refuse_while_away", Boolean(&m.RefuseWhileAway, false),
			"Refuse a client that requests a durable session if an unreachable member might hold that session. If false, the client gets a new session that is " +
				"merged later, and a QoS 2 message might be delivered twice.",
		},
		{"queue", Group(Keys{
			{"maximum_messages", Number(&m.MaximumMessages, 10_000_000, 1, math.MaxInt32), "Maximum number of queued messages."},
			{"maximum_bytes", Size(&m.MaximumBytes, 10<<30, 1<<10, math.MaxInt64), "Maximum total size of the queued messages."},
		}), "Limits on the messages queued for each slow or unreachable member. Together, these queues use at most half of the free disk space, but each is " +
			"allowed at least 16 MiB. Above the limits, messages are dropped and counted, starting with those for which the member had no subscriber."},
	}
}

func (m *Member) keys() Keys {
	return Keys{
		{"name", Checked(&m.Name, "", memberNameWant, validMemberName), "The members.name of that member."},
		{"addresses", Words(&m.Addresses, "addresses such as b.example:7402", validHostPort), "The members.address of each node of that member."},
	}
}

// OwnAddress is where other members reach this machine, "" if the configuration does not say.
func (m *Members) OwnAddress() string {
	for _, o := range m.Others {
		if m.Address == "" && o.Name == m.Name && len(o.Addresses) == 1 {
			return o.Addresses[0]
		}
	}
	return m.Address
}

// HasCertificates reports whether members know each other by certificates.
func (m *Members) HasCertificates() bool {
	return m.CertFile != "" || m.KeyFile != "" || m.CAFile != ""
}

// members validates the members, and rejects settings that are incompatible with them.
func (v *validation) members() {
	m := &v.c.Members
	if m.Name == "" {
		if !isDefault(Group(m.keys())) {
			v.add("members.name", "the name of this member is required; set it here or with --member")
		}
		return
	}
	if m.OwnAddress() == "" {
		v.add("members.address", "the host and port at which other members reach this node are required, for example a.example:7402")
	}
	if m.OwnAddress() != "" && m.OwnAddress() == v.c.Cluster.Address {
		v.add("members.address", "this address is already used by cluster.address; choose another port")
	}
	if m.HasCertificates() && (m.CertFile == "" || m.KeyFile == "" || m.CAFile == "") {
		v.add("members", "cert_file, key_file and ca_file must be set together")
	}
	if v.c.Store.Engine == None {
		v.add("store.engine", "members require a store to queue messages for each other; use an engine other than none")
	}
	if i := slices.IndexFunc(v.c.Listeners, func(l Listener) bool { return l.ID == MembersID }); i >= 0 {
		v.add(Element("listeners", i)+".id", "the name %s is reserved for the member listener; choose another name", MembersID)
	}
	v.memberAddresses("members.address", m.Address)
	v.memberAddresses("members.listen", m.Listen)
	v.otherMembers()
	v.bridgesOfMembers()
	v.rulesOfMembers()
}

func (v *validation) otherMembers() {
	m := &v.c.Members
	if !slices.ContainsFunc(m.Others, func(o Member) bool { return o.Name != m.Name }) {
		v.add("members.others", "at least one other member is required; list the members here or with --member-peers, or remove the members section")
	}
	if len(m.Others) > mqtt.MaximumMembers {
		v.add("members.others", "%d members are listed; the maximum is %d", len(m.Others), mqtt.MaximumMembers)
	}
	names, owners := map[string]bool{}, map[string]string{m.Address: m.Name}
	for i, o := range m.Others {
		path := Element("members.others", i)
		switch {
		case o.Name == "":
			v.add(path+".name", "a name is required")
		case names[o.Name]:
			v.add(path+".name", "%s is listed twice; put all of its addresses in one entry", o.Name)
		case len(o.Addresses) == 0:
			v.add(path+".addresses", "at least one address is required, for example [b.example:7402]")
		}
		names[o.Name] = true
		for _, a := range o.Addresses {
			if owner, taken := owners[a]; taken && owner != o.Name {
				v.add(path+".addresses", "%s is already used by member %s; each member needs its own address", a, owner)
			}
			owners[a] = o.Name
			if err := validHostPort(a); err != nil {
				v.add(path+".addresses", "%q is not valid; use host:port", a)
			}
		}
		v.memberAddresses(path+".addresses", o.Addresses...)
	}
}

// memberAddresses rejects addresses at which anyone could pose as a member.
func (v *validation) memberAddresses(path string, addresses ...string) {
	for _, a := range addresses {
		if host, _, err := net.SplitHostPort(a); err == nil && !loopback.Host(host) && !v.c.Members.HasCertificates() {
			v.add(path, `%s is not a loopback address, so members need certificates to authenticate each other; create them with "linnet certs --machine", or `+
				"use 127.0.0.1 to try members on a single host", a)
		}
	}
}

func (v *validation) bridgesOfMembers() {
	for i := range v.c.Bridges {
		m, path := &v.c.Bridges[i].MQTT, Element("bridges", i)+".mqtt"
		if j := slices.IndexFunc(m.Topics, func(t BridgeTopic) bool { return t.Direction == "both" }); j >= 0 {
			v.add(Element(path+".topics", j)+".direction", "direction both is not supported with members, because a message sent by one member would return "+
				"through another; use in and out with different topics")
		}
		if len(m.directed("in")) > 0 && m.ClientID == "" {
			v.add(path+".client_id", "client_id is required so that another member can resume the remote session on failover; use the same value on all members")
		}
	}
}

// directed returns the topics that go in one direction.
func (m *BridgeMQTT) directed(direction string) []BridgeTopic {
	return slices.DeleteFunc(slices.Clone(m.Topics), func(t BridgeTopic) bool { return t.Direction != direction })
}

// HasIngest reports whether there is inbound data that only the ingest leader may fetch: Kafka records, or
// messages from another broker.
func (c *Config) HasIngest() bool {
	return slices.ContainsFunc(c.Sources, isFetched) || slices.ContainsFunc(c.Bridges, func(b Bridge) bool { return len(b.MQTT.directed("in")) > 0 })
}

func isFetched(s Source) bool { return s.Kind() == "kafka" }

// AtMember returns the configuration with the bridges and sources that this member runs. Outbound bridges run
// on every member, and inbound ones only on the ingest leader. A bridge that does both is split into NAME and
// NAME.in.
func (c *Config) AtMember(ingestLeader bool) *Config {
	if c.Members.Name == "" {
		return c
	}
	own := *c
	if !ingestLeader {
		own.Sources = slices.DeleteFunc(slices.Clone(c.Sources), isFetched)
	}
	own.Bridges = nil
	for _, b := range c.Bridges {
		in, out := b, b
		in.MQTT.Topics = b.MQTT.directed("in")
		if len(b.MQTT.Topics) > 0 {
			out.MQTT.Topics, out.MQTT.Member = b.MQTT.directed("out"), c.Members.Name
		}
		if b.Target() == "http" {
			out.HTTP.Member = c.Members.Name
		}
		if len(in.MQTT.Topics) == 0 || len(out.MQTT.Topics) > 0 {
			own.Bridges = append(own.Bridges, out)
			in.Name, in.MQTT.State, in.MQTT.StateTopic = b.Name+".in", "off", ""
		}
		if ingestLeader && len(in.MQTT.Topics) > 0 {
			own.Bridges = append(own.Bridges, in)
		}
	}
	return &own
}
