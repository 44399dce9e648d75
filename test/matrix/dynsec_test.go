package matrix

import (
	"fmt"
	"net"
	"strings"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// writeDynamicSecurity writes the users and the rules of writeACL in Mosquitto's format. Receiving is allowed by
// default, as it usually is there.
func (b *broker) writeDynamicSecurity() {
	role := func(name string, filters ...string) string {
		const acl = `{"acltype":%q,"topic":%q,"allow":true}`
		var acls []string
		for _, f := range filters {
			acls = append(acls, fmt.Sprintf(acl, "publishClientSend", f), fmt.Sprintf(acl, "subscribePattern", f), fmt.Sprintf(acl, "subscribePattern", "$share/+/"+f))
		}
		return fmt.Sprintf(`{"rolename":%q,"acls":[%s]}`, name, strings.Join(acls, ","))
	}
	const client = `{"username":%q,"encoded_password":%q,"roles":[{"rolename":%q},{"rolename":"common"}]}`
	clients := []string{fmt.Sprintf(client, root, passwordHash, root)}
	for _, c := range b.cells {
		clients = append(clients, fmt.Sprintf(client, c.user, passwordHash, "own"))
	}
	b.write("dynsec.json", fmt.Sprintf(`{"defaultACLAccess":{"publishClientReceive":true,"unsubscribe":true},"clients":[%s],"roles":[%s,%s,%s]}`, strings.Join(clients, ","),
		role(root, "#", "$CONTROL/#"), role("common", endTopic, "$sparkplug/#"), role("own", "m/%u/#", "moved/%u/#", "spBv1.0/%u/#")))
}

func deleteRoleByCommand(b *broker) {
	conn, err := new(net.Dialer).DialContext(b.t.Context(), "tcp", strings.TrimPrefix(b.urls["mqtt"], "mqtt://"))
	if err != nil {
		b.t.Fatal(err)
	}
	defer conn.Close()
	c, login := mqtttest.NewClient(b.t, conn, packets.V5), mqtttest.Login("commands", root, password)
	login.Version = packets.V5
	c.Send(login)
	mqtttest.ExpectWithin[*packets.Connack](c, timeout)
	c.Send(&packets.Publish{Topic: "$CONTROL/dynamic-security/v1", QoS: 1, PacketID: 1, Payload: []byte(`{"commands":[{"command":"deleteRole","rolename":"own"}]}`)})
	if code := mqtttest.ExpectWithin[*packets.Puback](c, timeout).Code; code.Failed() {
		b.t.Fatal(code)
	}
}
