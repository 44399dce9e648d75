package rules

import (
	"errors"
	"slices"

	"github.com/expr-lang/expr/ast"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/emqxsql"
)

const emqxExample = "emqx(`SELECT * FROM \"a/#\" WHERE payload.t > 30`, {action: \"republish\", topic: \"hot/${topic}\"})"

var errEMQXArguments = errors.New("the SQL and the action arguments must be string literals, for example " + emqxExample)

// prepareEMQX builds the function that runs an EMQX rule: emqx(sql, action, ...). That function returns an
// envelope for each action, or none if the SQL does not select the message.
func prepareEMQX(_ *compiler, arguments []ast.Node) (function, error) {
	sql, ok := arguments[0].(*ast.StringNode)
	if !ok {
		return nil, errEMQXArguments
	}
	query, err := emqxsql.Parse(sql.Value)
	if err != nil {
		return nil, err
	}
	actions := make([]*emqxsql.Action, len(arguments)-1)
	for i := range actions {
		given, ok := constantStrings(arguments[i+1])
		if !ok {
			return nil, errEMQXArguments
		}
		if actions[i], err = emqxsql.NewAction(query, given); err != nil {
			return nil, err
		}
	}
	return func(r *evalContext, _ []any) (any, error) { return runEMQX(r, query, actions) }, nil
}

// constantStrings returns the contents of an object literal whose names and values are all string literals.
func constantStrings(node ast.Node) (map[string]string, bool) {
	object, ok := node.(*ast.MapNode)
	if !ok {
		return nil, false
	}
	all := map[string]string{}
	for _, node := range object.Pairs {
		pair, _ := node.(*ast.PairNode) // an object contains only pairs
		key, ok1 := pair.Key.(*ast.StringNode)
		text, ok2 := pair.Value.(*ast.StringNode)
		if !ok1 || !ok2 {
			return nil, false
		}
		all[key.Value] = text.Value
	}
	return all, true
}

func runEMQX(r *evalContext, query *emqxsql.Query, actions []*emqxsql.Action) (any, error) {
	payload, err := r.payload()
	if err != nil {
		return nil, err
	}
	m := &r.message
	in := emqxsql.Message{
		Topic: m.Topic, Payload: payload, QoS: m.QoS, Retain: m.Retain, Properties: m.Properties, ClientID: m.ClientID, Username: m.Username, At: m.At,
	}
	in.Properties.User = slices.DeleteFunc(slices.Clone(m.Properties.User), isRoute)
	made, steps, err := query.Run(&in, actions, r.stepsLeft)
	if r.stepsLeft -= steps; err != nil {
		return nil, err
	}
	envelopes := make([]any, len(made))
	for i := range made {
		out := &made[i]
		text, err := wrap(&bridge.Message{Topic: out.Topic, Payload: out.Payload, QoS: out.QoS, Retain: out.Retain, Properties: out.Properties})
		if err != nil {
			return nil, err
		}
		envelopes[i] = string(text)
	}
	return envelopes, nil
}
