package kafka

import "github.com/twmb/franz-go/pkg/kgo"

// AddOptions gives the clients of a target that is not yet open more options.
func (t *Target) AddOptions(options ...kgo.Opt) { t.options = append(t.options, options...) }
