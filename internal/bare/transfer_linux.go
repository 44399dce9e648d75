package bare

// Transfer is one write to a socket or one read from it, and its result.
type Transfer struct {
	FD  int
	B   []byte // must not be empty, or be used elsewhere during the transfer
	N   int    // number of bytes written or read
	Err error  // as from Send and Receive
}

// transferEach makes one system call per transfer.
func transferEach(all []Transfer, single func(fd int, b []byte) (int, error)) {
	for i := range all {
		t := &all[i]
		t.N, t.Err = single(t.FD, t.B)
	}
}

func receive(fd int, b []byte) (int, error) {
	n, _, err := Receive(fd, b)
	return n, err
}
