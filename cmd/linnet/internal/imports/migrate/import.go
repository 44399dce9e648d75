package migrate

import (
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
)

// The brokers whose files Import reads.
const (
	HMQ       = "hmq"
	GMQTT     = "gmqtt"
	Comqtt    = "comqtt"
	Mosquitto = "mosquitto"
	EMQX      = "emqx"
)

// Importers lists the brokers whose files Import reads.
func Importers() []string { return []string{HMQ, GMQTT, Comqtt, Mosquitto, EMQX} }

// UnknownBroker returns the error for a broker that is not one of Importers.
func UnknownBroker(broker string) error {
	return fmt.Errorf("cannot import from %q; use %s", broker, config.Either(Importers()))
}

// Import reads a file of another broker, strictly, and returns our equivalent, with its
// notes for the user in Imported. The name is used in errors.
func Import(broker, name string, text []byte) (*config.Config, error) {
	if broker == EMQX {
		return importEMQX([]emqxFile{{name, text}}, nil, "")
	}
	im := newImporter(broker, name)
	read := map[string]func([]byte) error{HMQ: im.hmq, GMQTT: im.gmqtt, Comqtt: im.comqtt, Mosquitto: im.mosquitto}[broker]
	if read == nil {
		return nil, UnknownBroker(broker)
	}
	if broker == Mosquitto {
		text = textfile.Lines(text) // its comments may be in any encoding
	} else {
		var err error
		if text, err = textfile.Decode(name, text); err != nil {
			return nil, err
		}
	}
	if err := read(text); err != nil {
		return nil, err
	}
	return im.finish()
}

// finish returns the configuration, if it is valid.
func (im *importer) finish() (*config.Config, error) {
	im.Config.CompleteListeners()
	if err := im.Config.Validate(); err != nil {
		return nil, fmt.Errorf("the configuration imported from %s is not valid: %w", im.File, err)
	}
	return im.Config, nil
}
