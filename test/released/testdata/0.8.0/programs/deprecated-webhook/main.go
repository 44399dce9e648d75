// The hook for webhooks without a store.
package main

import "github.com/linnetmq/linnet/hooks/webhook"

func main() { _, _ = webhook.New(webhook.Options{URL: "https://example.com/"}) }
