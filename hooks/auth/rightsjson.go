package auth

import (
	"encoding/json"
	"errors"
	"strconv"
)

var errPermissions = errors.New("permissions must be a list of objects with permission, action and topic, an object with pub, sub and all, or an " +
	"object that maps filters to numbers")

// UnmarshalJSON parses permissions in one of three forms: EMQX's list of rules, its older lists of topics by
// action, or comqtt's filters with numbers.
// https://docs.emqx.com/en/emqx/latest/access-control/authn/acl.html
func (rs *Rights) UnmarshalJSON(text []byte) error {
	*rs = Rights{}
	var rules []struct {
		Permission, Action, Topic string
		Topics                    []string
		QoS, Retain, IPAddr       any
	}
	if json.Unmarshal(text, &rules) == nil {
		for _, r := range rules {
			if r.Topic != "" || r.Topics == nil {
				r.Topics = []string{r.Topic}
			}
			for _, topic := range r.Topics {
				rs.AddRule(RuleText{Permission: r.Permission, Action: r.Action, Topic: topic, Limited: r.QoS != nil || r.Retain != nil || r.IPAddr != nil})
			}
		}
		return nil
	}
	var lists map[string][]string
	if json.Unmarshal(text, &lists) == nil {
		rs.complete = true
		for name, topics := range lists {
			if name != "pub" && name != "sub" && name != "all" {
				return errPermissions
			}
			for _, topic := range topics {
				rs.AddRule(RuleText{Permission: "allow", Action: name, Topic: topic})
			}
		}
		return nil
	}
	var filters map[string]int
	if json.Unmarshal(text, &filters) != nil {
		return errPermissions
	}
	for filter, access := range filters {
		rs.AddFilter(filter, strconv.Itoa(access))
	}
	return nil
}
