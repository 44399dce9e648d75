package certs

import (
	"context"

	"github.com/spf13/pflag"
)

// noBroker is for the tests of a CA's directory. The scripts of package serve test the commands with a broker.
type noBroker struct{ Broker }

func (noBroker) Exists() bool                        { return false }
func (noBroker) HasCA(context.Context) (bool, error) { return false, nil }

func withoutBroker(*pflag.FlagSet) Broker { return noBroker{} }
