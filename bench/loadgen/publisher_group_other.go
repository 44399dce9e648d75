//go:build !linux

package loadgen

func (b *bench) publishTogether() bool { return false }
