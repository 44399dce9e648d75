package dynsec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Limits of one message.
const (
	maximumCommands = 10_000
	maximumRequest  = 16 << 20
	maximumResponse = 16 << 20
)

// operation is a type of command. It has either write or read.
type operation struct {
	name  string
	names []*kind // the names that it requires, in the order in which they are checked
	// write must leave the transaction unchanged if it refuses the command, unless alone is set.
	write    func(*change) error
	read     func(*query) (fields, error)
	alone    bool // it needs a transaction of its own
	password bool // it accepts a password
}

var operations = []operation{
	{name: "createClient", names: []*kind{clients}, write: createClient, password: true},
	{name: "modifyClient", names: []*kind{clients}, write: modifyClient, password: true},
	{name: "setClientPassword", names: []*kind{clients}, write: setClientPassword, password: true},
	{name: "setClientId", names: []*kind{clients}, write: setClientID},
	{name: "enableClient", names: []*kind{clients}, write: enableClient},
	{name: "disableClient", names: []*kind{clients}, write: disableClient},
	{name: "addClientRole", names: []*kind{clients, roles}, write: addClientRole},
	{name: "removeClientRole", names: []*kind{clients, roles}, write: removeClientRole},
	{name: "deleteClient", write: deleteClient},
	{name: "getClient", names: []*kind{clients}, read: getClient},
	{name: "listClients", read: listClients},

	{name: "createGroup", names: []*kind{groups}, write: createGroup},
	{name: "modifyGroup", names: []*kind{groups}, write: modifyGroup, alone: true},
	{name: "addGroupClient", names: []*kind{clients, groups}, write: addGroupClient},
	{name: "removeGroupClient", names: []*kind{clients, groups}, write: removeGroupClient},
	{name: "addGroupRole", names: []*kind{groups, roles}, write: addGroupRole},
	{name: "removeGroupRole", names: []*kind{groups, roles}, write: removeGroupRole},
	{name: "deleteGroup", names: []*kind{groups}, write: deleteGroup},
	{name: "getGroup", names: []*kind{groups}, read: getGroup},
	{name: "listGroups", read: listGroups},

	{name: "createRole", names: []*kind{roles}, write: createRole},
	{name: "modifyRole", names: []*kind{roles}, write: modifyRole},
	{name: "addRoleACL", names: []*kind{roles}, write: addRoleACL},
	{name: "removeRoleACL", names: []*kind{roles}, write: removeRoleACL},
	{name: "deleteRole", names: []*kind{roles}, write: deleteRole},
	{name: "getRole", names: []*kind{roles}, read: getRole},
	{name: "listRoles", read: listRoles},

	{name: "setAnonymousGroup", names: []*kind{groups}, write: setAnonymousGroup},
	{name: "getAnonymousGroup", read: getAnonymousGroup},
	{name: "setDefaultACLAccess", write: setDefaultACLAccess},
	{name: "getDefaultACLAccess", read: getDefaultACLAccess},
	{name: "getDetails", read: getDetails},
}

// command is one element of a request, and its result.
type command struct {
	object
	op       operation // the zero value if it is unknown
	hash     string    // of its password
	err      error     // once it is set, the command is not run
	response response
}

// response is the result of a command, as it is sent.
type response struct {
	Command     string          `json:"command"`
	Data        json.RawMessage `json:"data,omitempty"`
	Error       string          `json:"error,omitempty"`
	Correlation json.RawMessage `json:"correlationData,omitempty"`
}

const unknownCommand = "Unknown command"

func (c *command) nameOf(k *kind) string {
	name, _ := c.text(k.key)
	return name
}

// parseRequest returns the commands of a message. If it is malformed, the last one has the error.
func parseRequest(payload []byte) (commands []*command) {
	fail := func(why string) []*command {
		return append(commands, &command{err: refusal(why), response: response{Command: unknownCommand}})
	}
	if len(payload) > maximumRequest {
		return fail(fmt.Sprintf("The request is larger than %d bytes; split it", maximumRequest))
	}
	var raw json.RawMessage // like Mosquitto, ignore what follows it, such as the terminator of a C string
	if json.NewDecoder(bytes.NewReader(textfile.ToUTF8(payload))).Decode(&raw) != nil || !utf8.Valid(raw) {
		return fail("Payload not valid JSON")
	}
	elements, ok := parseObject(raw).array("commands")
	switch {
	case !ok:
		return fail("Invalid/missing commands")
	case len(elements) > maximumCommands:
		return fail(fmt.Sprintf("The request has more than %d commands; split it", maximumCommands))
	}
	for _, element := range elements {
		c := &command{object: parseObject(element)}
		if c.object == nil {
			return fail("Command not an object")
		}
		if c.response.Command, ok = c.text("command"); !ok {
			return fail("Missing command")
		}
		commands = append(commands, c)
		if c.checkOptional("correlationdata", "") != nil {
			c.err = refusal("Invalid correlationData data type.")
			break
		}
		c.response.Correlation, c.err = c.object["correlationdata"], c.resolve()
	}
	return commands
}

// resolve looks up the command's operation, and checks the names that it requires.
func (c *command) resolve() error {
	i := slices.IndexFunc(operations, func(op operation) bool { return strings.EqualFold(op.name, c.response.Command) })
	if i < 0 {
		return refusal(unknownCommand)
	}
	c.op = operations[i]
	for _, k := range c.op.names {
		if _, err := c.required(k.key, k.title); err != nil {
			return err
		}
	}
	return nil
}
