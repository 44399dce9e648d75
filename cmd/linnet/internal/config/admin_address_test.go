package config

import "testing"

func TestAdminSharesASocketInAnySpelling(t *testing.T) {
	for address, shared := range map[string]bool{":8083": true, "0.0.0.0:8083": true, "[::]:8083": true, "127.0.0.1:8083": false, ":8084": false} {
		c := Config{Listeners: []Listener{NewListener("ws", WebSocket, ":8083")}, Admin: Admin{Address: address}}
		if got := c.AdminAt() != nil; got != shared {
			t.Errorf("%s shares the port: %t", address, got)
		}
	}
}
