package listeners

import "github.com/linnetmq/linnet/mqtt"

// The package does not import mqtt, so its guards are here.
var _ mqtt.PortAdvisor = (*acceptor)(nil)
