// Command facilities prints a line for each facility that the system lacks. It uses only the standard library, so a
// failure cannot be Linnet's.
package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
)

func main() {
	dir, err := os.MkdirTemp("", "facilities")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	report := func(facility string, err error) {
		if err != nil {
			fmt.Printf("lacks %s: %v\n", facility, err)
		}
	}
	_, err = net.Listen("tcp", "127.0.0.1:0")
	report("TCP", err)
	_, err = net.ListenPacket("udp", "127.0.0.1:0")
	report("UDP", err)
	_, err = net.Listen("unix", filepath.Join(dir, "socket"))
	report("Unix sockets", err)
	link := filepath.Join(dir, "link")
	if err = os.Symlink(dir, link); err == nil {
		_, err = os.Readlink(link)
	}
	report("symbolic links", err)
}
