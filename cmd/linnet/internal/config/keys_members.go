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

const memberNameWant = "at most 32 small letters, digits and hyphens"

var (
	memberName    = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)
	errMemberName = errors.New("not the name of a member")
)

func validMemberName(text string) error {
	if !memberName.MatchString(text) {
		return errMemberName
	}
	return nil
}

func (m *Members) keys() Keys {
	return Keys{
		{"name", restart, Checked(&m.Name, "", memberNameWant, validMemberName), "What this member is called, the same on all machines of its cluster. Not given: this broker is no member."},
		{"address", restart, Checked(&m.Address, "", "host:port", validHostPort), "Host and port at which other members reach this machine. Not given: this member's address in others, if it has only one."},
		{"listen", restart, Checked(&m.Listen, "", "host:port", validHostPort), "Where this machine listens for other members. Not given: at address, or at its port on all addresses of this machine if that is a name."},
		{"others", reload, ListOf("member", &m.Others, (*Member).keys, func() []Member { return nil }), "All other members. This one may be listed, too, so that the list is the same everywhere. What waits for a member that a reload takes out is dropped."},
		{
			"cert_file", restart, File(&m.CertFile, ""),
			"File with this machine's certificate, which names the host of its address, made by \"linnet certs --machine\". Without it only loopback addresses work.",
		},
		{"key_file", restart, File(&m.KeyFile, ""), "File with the certificate's private key."},
		{"ca_file", restart, File(&m.CAFile, ""), "File with the authority that has signed the certificates of all members."},
		{
			"refuse_while_away", reload, Boolean(&m.RefuseWhileAway, false),
			"Whether a client is refused that asks for a durable session which a member that is away may have. Else it gets a new one, which is merged later, and a QoS 2 message may then come twice.",
		},
		{"queue", restart, Group(Keys{
			{"maximum_messages", restart, Number(&m.MaximumMessages, 10_000_000, 1, math.MaxInt32), "Messages that may wait."},
			{"maximum_bytes", restart, Size(&m.MaximumBytes, 10<<30, 1<<10, math.MaxInt64), "Their size."},
		}), "Bounds of what waits for each member that is away or slow. Together they also get at most half of the free disk, but each at least 16 MiB of it. Then messages are dropped and counted, first those that the member had no subscriber for."},
	}
}

func (m *Member) keys() Keys {
	return Keys{
		{"name", reload, Checked(&m.Name, "", memberNameWant, validMemberName), "Its members.name."},
		{"addresses", reload, Words(&m.Addresses, "addresses like b.example:7402", validHostPort), "The members.address of each of its machines."},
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
			v.add("members.name", "there is none: say which member this broker is, here or by --member")
		}
		return
	}
	if m.OwnAddress() == "" {
		v.add("members.address", "there is none: write the host and port at which other members reach this machine, like a.example:7402")
	}
	if m.OwnAddress() != "" && m.OwnAddress() == v.c.Cluster.Address {
		v.add("members.address", "the cluster has this port: give the members another one")
	}
	if m.HasCertificates() && (m.CertFile == "" || m.KeyFile == "" || m.CAFile == "") {
		v.add("members", "certificates need cert_file, key_file and ca_file: name all three")
	}
	if v.c.Store.Engine == None {
		v.add("store.engine", "members keep messages for each other in the store: use another engine")
	}
	if i := slices.IndexFunc(v.c.Listeners, func(l Listener) bool { return l.ID == MembersID }); i >= 0 {
		v.add(Element("listeners", i)+".id", "%s is the name of the listener for other members: give this one another", MembersID)
	}
	v.memberAddresses("members.address", m.Address)
	v.memberAddresses("members.listen", m.Listen)
	v.otherMembers()
	v.bridgesOfMembers()
}

func (v *validation) otherMembers() {
	m := &v.c.Members
	if !slices.ContainsFunc(m.Others, func(o Member) bool { return o.Name != m.Name }) {
		v.add("members.others", "there is no other member: name them here or by --member-peers, or leave the section out")
	}
	if len(m.Others) > mqtt.MaximumMembers {
		v.add("members.others", "%d members: there can be at most %d", len(m.Others), mqtt.MaximumMembers)
	}
	names, owners := map[string]bool{}, map[string]string{m.Address: m.Name}
	for i, o := range m.Others {
		path := Element("members.others", i)
		switch {
		case o.Name == "":
			v.add(path+".name", "there is none: write the member's name")
		case names[o.Name]:
			v.add(path+".name", "%s is listed already: write all its addresses there", o.Name)
		case len(o.Addresses) == 0:
			v.add(path+".addresses", "there is none: write addresses like [b.example:7402]")
		}
		names[o.Name] = true
		for _, a := range o.Addresses {
			if owner, taken := owners[a]; taken && owner != o.Name {
				v.add(path+".addresses", "%s is an address of member %s: give each one its own", a, owner)
			}
			owners[a] = o.Name
			if err := validHostPort(a); err != nil {
				v.add(path+".addresses", "%q is not allowed: use host:port", a)
			}
		}
		v.memberAddresses(path+".addresses", o.Addresses...)
	}
}

// memberAddresses rejects addresses at which anyone could pose as a member.
func (v *validation) memberAddresses(path string, addresses ...string) {
	for _, a := range addresses {
		if host, _, err := net.SplitHostPort(a); err == nil && !loopback.Host(host) && !v.c.Members.HasCertificates() {
			v.add(path, "%s is no loopback address, and there are no certificates by which members know each other: "+
				"make some with \"linnet certs --machine\", or use 127.0.0.1 to try members on one machine", a)
		}
	}
}

func (v *validation) bridgesOfMembers() {
	for i := range v.c.Bridges {
		m, path := &v.c.Bridges[i].MQTT, Element("bridges", i)+".mqtt"
		if j := slices.IndexFunc(m.Topics, func(t BridgeTopic) bool { return t.Direction == "both" }); j >= 0 {
			v.add(Element(path+".topics", j)+".direction", "with members, what one sends would come back to another: use in and out, for different topics")
		}
		if len(m.directed("in")) > 0 && m.ClientID == "" {
			v.add(path+".client_id", "there is none, and a member that takes over must find the same session there: write one, the same on all members")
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
