package apitypes

// ConfigField describes a setting or a section that the API can change.
type ConfigField struct {
	Name        string        `json:"name"`
	Kind        string        `json:"kind" enum:"scalar,secret,strings,section,sections" doc:"strings is a list of strings, and sections is a list of sections."`
	Description string        `json:"description"`
	Allowed     string        `json:"allowed,omitempty" doc:"A description of the valid values."`
	Default     string        `json:"default,omitempty"`
	Choices     []string      `json:"choices,omitempty" nullable:"false" doc:"The only valid values."`
	Fields      []ConfigField `json:"fields,omitempty" nullable:"false" doc:"The contents of a section, in the order of the documentation."`
}

// NamedValue is a part of a preview.
type NamedValue struct {
	Name    string `json:"name"`
	Value   string `json:"value" doc:"As text, or in hexadecimal with the prefix 0x if it is not UTF-8. Truncated to 16 KiB."`
	Missing bool   `json:"missing,omitempty" doc:"Whether the message has no value for this placeholder."`
}

// BridgeOutput is what a bridge would send for a message.
type BridgeOutput struct {
	Parts        []NamedValue `json:"parts" nullable:"false" doc:"The parts of the row, request or record, without credentials."`
	Placeholders []NamedValue `json:"placeholders" nullable:"false" doc:"The value of each placeholder in the bridge's settings."`
	Error        string       `json:"error,omitempty" doc:"Why the message would not be sent."`
}
