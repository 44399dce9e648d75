// Package emqxsql evaluates the SQL of EMQX's rules, and the templates of their actions, with the results
// that EMQX 5.8 and 6 give. The EMQX import uses it to check a rule, and the rule engine to run it.
//
// EMQX's rules compute with Erlang terms: a missing value differs from JSON's null, strings are converted
// when they are compared with numbers, and all types are ordered. Linnet's own expressions cannot express
// that, so the SQL is interpreted. A construct that is not supported is an error of Parse or NewAction, never
// an approximation.
//
// The behavior is that of emqx_rule_runtime.erl, emqx_rule_maps.erl, emqx_rule_funcs.erl and
// emqx_rule_actions.erl in apps/emqx_rule_engine, and of emqx_template.erl and emqx_placeholder.erl in
// apps/emqx_utils, at https://github.com/emqx/emqx.
package emqxsql
