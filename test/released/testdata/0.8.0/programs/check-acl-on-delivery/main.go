// The option that asks an ACL hook about each delivery.
package main

import "github.com/linnetmq/linnet/mqtt"

func main() { _ = mqtt.Options{CheckACLOnDelivery: true} }
