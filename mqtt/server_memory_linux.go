package mqtt

import "syscall"

// hostMemory returns the size of the host's memory, or 0 if that is unknown.
func hostMemory() int64 {
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}
