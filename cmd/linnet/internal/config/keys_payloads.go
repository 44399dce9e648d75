package config

import (
	"fmt"

	"github.com/linnetmq/linnet/internal/payload"
)

// Payload says how the payloads of some topics are encoded.
type Payload struct {
	Filters []string
	Format  string
	Schema  string // file
	Message string
}

func (p *Payload) keys() Keys {
	return Keys{
		{"filters", Words(&p.Filters, "topic filters such as sensors/#, without $share", validPlainFilter), "Topic filters that select the messages with this format."},
		{
			"format", Choice(&p.Format, "", "cbor", "msgpack", "protobuf", "sparkplug"),
			"Payload encoding. Default: protobuf if schema_file is set.",
		},
		{"schema_file", File(&p.Schema, ""), "Protobuf schema: a .proto file, with its imports in the same or a parent directory, or a descriptor set."},
		{"message", AnyText(&p.Message, "", "a name such as plant.Reading"), "Protobuf message type of the payloads. Default: the only type in the schema."},
	}
}

func (v *validation) payloads() {
	for i, p := range v.c.Payloads {
		path := Element("payloads", i)
		if len(p.Filters) == 0 {
			v.add(path+".filters", "at least one topic filter is required, for example [sensors/#]")
		}
		switch protobuf := p.Format == "" || p.Format == "protobuf"; {
		case p.Format == "" && p.Schema == "":
			v.add(path+".format", "a format is required; use cbor, msgpack or sparkplug, or set schema_file for protobuf")
		case protobuf && p.Schema == "":
			v.add(path+".schema_file", "protobuf requires a schema; specify a .proto file")
		case !protobuf && p.Schema+p.Message != "":
			v.add(path, "schema_file and message apply only to protobuf, not to %s; remove them", p.Format)
		}
	}
}

// PayloadChoices reads the schemas, and returns what a payload.Decoder needs to know.
func (c *Config) PayloadChoices() ([]payload.Choice, error) {
	choices := make([]payload.Choice, len(c.Payloads))
	for i, p := range c.Payloads {
		choices[i] = payload.Choice{Filters: p.Filters, Format: payload.Format(p.Format)}
		if p.Schema == "" {
			continue
		}
		schema, err := payload.LoadSchema(p.Schema, p.Message)
		if err != nil {
			return nil, fmt.Errorf("%s.schema_file: %w", Element("payloads", i), err)
		}
		choices[i].Format, choices[i].Schema = payload.FormatProtobuf, schema
	}
	return choices, nil
}
