package manage

import (
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestChangesNameDynamicSecurityCommands(t *testing.T) {
	t.Parallel()
	cells := changeCells(&apitypes.Change{Method: "PUBLISH", Operation: "disableClient", Details: map[string]string{"username": "ann"}})
	if got := cells[len(cells)-1]; got != "command=disableClient username=ann" {
		t.Errorf("details: %s", got)
	}
}
