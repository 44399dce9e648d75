// Command access is a broker with users and access rules: ann may do
// everything, and each sensor may publish only under its own name.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// rules is the text of an ACL file; auth.OpenACLFile reads a real one and watches it for
// changes.
const rules = `
allow  username  ann  3  #
allow  username  *    1  sensors/%u/#
`

func main() {
	addr := flag.String("addr", ":1883", "address to listen on")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	acl, err := auth.ParseACL("rules", []byte(rules))
	if err != nil {
		log.Fatal(err)
	}
	access, err := auth.New(auth.Options{
		Sources: []auth.Source{acl}, // consulted before the ledger
		Ledger: &auth.Ledger{Users: auth.Users{
			"ann": {Password: "correct horse"},
			"t1":  {Password: "battery staple"},
		}},
	})
	if err != nil {
		log.Fatal(err)
	}
	server := mqtt.New(nil)
	tcp := listeners.NewTCP("t1", *addr, nil)
	if err := errors.Join(server.AddHook(access, nil), server.AddListener(tcp)); err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening on", tcp.Address())
	if err := server.Run(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("stopped")
}
