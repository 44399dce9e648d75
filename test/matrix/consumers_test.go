package matrix

import (
	"fmt"
	"net/http"
)

func init() {
	readWays = append(readWays,
		readWay{name: "consumer group", filters: []string{"$share/USER/m/USER/#"}, before: declareGroup, live: subscribe},
		readWay{name: "consumer group, without workers", filters: []string{"$share/USER/m/USER/#"}, before: declareGroup, after: subscribe},
	)
}

// declareGroup declares the shared subscription that the cell's subscription results in. A group does not follow queues.policy.
func declareGroup(c *cell, _ *readWay) {
	filter := c.topic("#")
	if c.b.ctl.read == moves {
		filter = c.expand("moved/USER/#")
	}
	if c.b.ctl.mountPoint {
		filter = home + "/" + filter
	}
	c.b.mustCall(http.MethodPost, "/config/consumers", map[string]string{"text": fmt.Sprintf("name: %s\nfilter: %q\ntenant: %q\nqueue: {policy: reject_publish}\n", c.user, filter, c.b.ctl.tenant)})
}
