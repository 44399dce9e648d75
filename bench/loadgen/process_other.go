//go:build !linux

package loadgen

import (
	"errors"
	"time"
)

// process is the broker's process. Its usage can be read only on Linux.
type process struct{}

func newProcess(pid int) (*process, error) {
	if pid != 0 {
		return nil, errors.New("broker process: CPU time and memory can be measured only on Linux")
	}
	return nil, nil //nolint:nilnil // no process is not an error
}

func (*process) time() time.Duration { return 0 }
func (*process) memory() int64       { return 0 }
func (*process) anonymous() int64    { return 0 }
func (*process) written() int64      { return 0 }
func (*process) peak() int64         { return 0 }

func machineTime() time.Duration { return 0 }
