// The hook that separates only the topics of tenants.
package main

import "github.com/linnetmq/linnet/hooks/tenants"

func main() { _, _ = tenants.New(tenants.Options{}) }
