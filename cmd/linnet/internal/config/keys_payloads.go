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
		{"filters", reload, Words(&p.Filters, "topic filters like sensors/#, without $share", validPlainFilter), "Topics whose payloads have this format."},
		{
			"format", reload, Choice(&p.Format, "", "cbor", "msgpack", "protobuf", "sparkplug"),
			"How they are encoded. Not given: protobuf, if there is a schema_file.",
		},
		{"schema_file", reload, File(&p.Schema, ""), "For protobuf: a .proto file, with its imports in the same directory, or a descriptor set."},
		{"message", reload, AnyText(&p.Message, "", "a name like plant.Reading"), "The type of the payloads. Not given: the only one in the schema."},
	}
}

func (v *validation) payloads() {
	for i, p := range v.c.Payloads {
		path := Element("payloads", i)
		if len(p.Filters) == 0 {
			v.add(path+".filters", "there are none: write topic filters like [sensors/#]")
		}
		switch protobuf := p.Format == "" || p.Format == "protobuf"; {
		case p.Format == "" && p.Schema == "":
			v.add(path+".format", "there is none: write cbor, msgpack or sparkplug, or name a schema_file for protobuf")
		case protobuf && p.Schema == "":
			v.add(path+".schema_file", "protobuf cannot be read without one: name a .proto file")
		case !protobuf && p.Schema+p.Message != "":
			v.add(path, "schema_file and message have no effect with %s, only with protobuf: leave them out", p.Format)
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
