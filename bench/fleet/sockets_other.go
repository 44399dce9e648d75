//go:build !linux

package main

import "errors"

func holdSockets(string) error { return errors.ErrUnsupported }

func socketsPerProcess() (int, error) { return 0, errors.ErrUnsupported }
