//go:build unix

package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
)

// gauge reads a figure of a running process.
type gauge func(pid int) (float64, error)

// growth returns by how much a gauge of each node rises during work, divided by n.
func (g *group) growth(read gauge, n int, work func() error) (all []float64, err error) {
	all = make([]float64, len(g.nodes))
	for i, m := range g.nodes {
		if all[i], err = read(m.Process.Process.Pid); err != nil {
			return nil, err
		}
	}
	if err := work(); err != nil {
		return nil, err
	}
	for i, m := range g.nodes {
		after, err := read(m.Process.Process.Pid)
		if err != nil {
			return nil, err
		}
		all[i] = (after - all[i]) / float64(n)
	}
	return all, nil
}

// cpuTime is the gauge of user and system time, in microseconds. Linux counts them in hundredths of a second.
func cpuTime(pid int) (float64, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]) // the name may contain spaces
	var user, system float64
	_, err = fmt.Sscan(string(bytes.Join(fields[11:13], []byte(" "))), &user, &system)
	return (user + system) * 10_000, err
}

// residentMemory is the gauge of resident bytes, without mapped files. It includes garbage that has not been collected.
func residentMemory(pid int) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, line, _ := bytes.Cut(status, []byte("RssAnon:"))
	number, _, _ := bytes.Cut(line, []byte("kB"))
	kilobytes, err := strconv.ParseFloat(string(bytes.TrimSpace(number)), 64)
	return kilobytes * 1024, err
}
