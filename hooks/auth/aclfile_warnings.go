package auth

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/internal/topictemplate"
)

// literalName returns a warning for a client ID or username that looks like unsupported syntax, or "". Such
// a name is legal, so the line is not rejected.
func literalName(name string) string {
	var advice string
	switch {
	case name == "*" || name == `""`:
		return ""
	case topictemplate.IsQuoted(name):
		advice = "remove the quotes"
	case strings.Contains(name, "*"):
		advice = "* is a wildcard only on its own; use one line per name"
	case strings.Contains(name, ",") && !strings.Contains(name, "="): // a certificate's subject has commas
		advice = "use one line per name"
	default:
		return ""
	}
	return fmt.Sprintf("applies only to the literal name %s: %s", name, advice)
}

// literalWarning returns the first warning about a rule's name or topics, "" if there is none.
func (a *aclRule) literalWarning() string {
	if a.emqx != nil {
		return a.emqx.literalWarning()
	}
	if warning := literalName(a.value); warning != "" && a.kind != byIP {
		return warning
	}
	placeholders := topictemplate.UsePercent
	if a.mosquitto {
		placeholders += ", in a pattern line"
	}
	for _, p := range a.topics {
		if warning := p.template().Warning(placeholders); warning != "" {
			return warning
		}
	}
	return ""
}

func (e *emqxRule) literalWarning() string {
	for _, t := range e.topics {
		if warning := topictemplate.New(t.filter, topictemplate.Braces).Warning("use ${username} and ${clientid}"); warning != "" && !t.exact {
			return warning
		}
	}
	return ""
}

var _ Warner = (*LedgerSource)(nil)

// Warnings lists the rules that may not do what was intended.
func (s *LedgerSource) Warnings() (all []string) {
	for _, rule := range s.rules.Load().acl.all {
		for _, f := range rule.filters {
			if warning := f.template().Warning("a ledger has no placeholders"); warning != "" {
				all = append(all, rule.where+": "+warning)
			}
		}
	}
	return all
}
