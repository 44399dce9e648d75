package listeners

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"
)

// The PROXY protocol as HAProxy describes it. Version 1 is a line of text,
// version 2 is binary; both are longer than proxyMinLen, so that number of
// bytes may be read before the version is known.
const (
	proxyMinLen = len("PROXY UNKNOWN\r\n")
	proxyV1Max  = 107
	proxyV2Head = 16
)

var (
	proxyV1Start = []byte("PROXY ")
	proxyV2Start = []byte("\r\n\r\n\x00\r\nQUIT\n")
)

// proxyHeader is a parsed PROXY header.
type proxyHeader struct {
	// The client's address and the address it connected to; zero if the header has none.
	source, destination netip.AddrPort
	// local marks the proxy's own connection, such as a health check (the LOCAL command).
	local bool
	// commonName is the common name of the client's certificate, if the proxy verified one.
	commonName string
}

// readProxyHeader reads a PROXY header of either version from r and not one byte
// more. The error is io.EOF when r ends before the first byte.
func readProxyHeader(r io.Reader) (proxyHeader, error) {
	var head [proxyV1Max]byte
	if n, err := io.ReadFull(r, head[:proxyMinLen]); err != nil {
		if n > 0 && !couldBeProxy(head[:n]) {
			return proxyHeader{}, malformed("it starts with %q", head[:n])
		}
		return proxyHeader{}, unfinished(err)
	}
	switch {
	case bytes.HasPrefix(head[:proxyMinLen], proxyV1Start):
		return readProxyV1(r, head[:])
	case bytes.HasPrefix(head[:proxyMinLen], proxyV2Start):
		return readProxyV2(r, head[:proxyV2Head])
	}
	return proxyHeader{}, malformed("it starts with %q", head[:proxyMinLen])
}

// couldBeProxy reports whether b may be the start of a header.
func couldBeProxy(b []byte) bool {
	return common(b, proxyV1Start) || common(b, proxyV2Start)
}

// common reports whether the shorter of a and b is a prefix of the other.
func common(a, b []byte) bool {
	n := min(len(a), len(b))
	return bytes.Equal(a[:n], b[:n])
}

// unfinished wraps the error of a truncated header. io.EOF, which means that no byte arrived, is returned
// unchanged.
func unfinished(err error) error {
	if errors.Is(err, io.EOF) {
		return err
	}
	return fmt.Errorf("header not received: %w", err)
}

// readProxyV1 reads the rest of a version 1 line, of which line already holds
// proxyMinLen bytes. It never asks for more than the line must still have: two
// bytes, or one after a carriage return.
func readProxyV1(r io.Reader, line []byte) (proxyHeader, error) {
	n := proxyMinLen
	for !bytes.HasSuffix(line[:n], []byte("\r\n")) {
		if line[n-1] == '\n' {
			return proxyHeader{}, malformed("a line feed without carriage return")
		}
		step := 2
		if line[n-1] == '\r' {
			step = 1
		}
		if n+step > len(line) {
			return proxyHeader{}, malformed("no line ending within %d bytes", proxyV1Max)
		}
		if _, err := io.ReadFull(r, line[n:n+step]); err != nil {
			return proxyHeader{}, fmt.Errorf("header not received: %w", noEOF(err))
		}
		if step == 2 && line[n] == '\n' {
			return proxyHeader{}, malformed("a line feed without carriage return")
		}
		n += step
	}
	return parseProxyV1(string(line[:n-2]))
}

// parseProxyV1 parses a version 1 line without its line end.
func parseProxyV1(line string) (proxyHeader, error) {
	if strings.ContainsAny(line, "\r\n") {
		return proxyHeader{}, malformed("a line break inside the line")
	}
	words := strings.Split(line, " ")
	if words[1] == "UNKNOWN" {
		return proxyHeader{}, nil // whatever follows is to be ignored
	}
	if words[1] != "TCP4" && words[1] != "TCP6" {
		return proxyHeader{}, malformed("unknown family %q", words[1])
	}
	if len(words) != 6 {
		return proxyHeader{}, malformed("expected 6 fields, got %d", len(words))
	}
	source, err := parseProxyAddr(words[1], words[2], words[4])
	if err != nil {
		return proxyHeader{}, err
	}
	destination, err := parseProxyAddr(words[1], words[3], words[5])
	if err != nil {
		return proxyHeader{}, err
	}
	return proxyHeader{source: source, destination: destination}, nil
}

func parseProxyAddr(family, host, port string) (netip.AddrPort, error) {
	addr, err := netip.ParseAddr(host)
	if err != nil || addr.Zone() != "" || addr.Is4() != (family == "TCP4") {
		return netip.AddrPort{}, malformed("%q is not a valid %s address", host, family)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || strconv.FormatUint(number, 10) != port {
		return netip.AddrPort{}, malformed("%q is not a valid port", port)
	}
	return netip.AddrPortFrom(addr.Unmap(), uint16(number)), nil
}

// readProxyV2 reads the rest of a version 2 header; head already holds proxyMinLen bytes.
func readProxyV2(r io.Reader, head []byte) (proxyHeader, error) {
	if _, err := io.ReadFull(r, head[proxyMinLen:]); err != nil {
		return proxyHeader{}, fmt.Errorf("header not received: %w", noEOF(err))
	}
	version, command := head[12]>>4, head[12]&0xf
	family, transport := head[13]>>4, head[13]&0xf
	left := int(binary.BigEndian.Uint16(head[14:]))
	switch {
	case version != 2:
		return proxyHeader{}, malformed("version %d", version)
	case command > 1:
		return proxyHeader{}, malformed("command %d", command)
	case command == 0: // LOCAL: the rest is to be ignored
		return proxyHeader{local: true}, discard(r, left)
	case family > 3 || transport > 2:
		return proxyHeader{}, malformed("family %d, transport %d", family, transport)
	case family == 0 || transport == 0: // unspecified: likewise, but for a client
		return proxyHeader{}, discard(r, left)
	}
	return readProxyV2Addrs(r, family, transport, left)
}

// readProxyV2Addrs reads the address block and the TLVs behind it. Only TCP
// over IPv4 and IPv6 names a source.
func readProxyV2Addrs(r io.Reader, family, transport byte, left int) (proxyHeader, error) {
	sizes := [...]int{1: 12, 2: 36, 3: 216}
	var block [216]byte
	size := sizes[family]
	if left < size {
		return proxyHeader{}, malformed("%d bytes of addresses, family %d needs %d", left, family, size)
	}
	if _, err := io.ReadFull(r, block[:size]); err != nil {
		return proxyHeader{}, fmt.Errorf("header not received: %w", noEOF(err))
	}
	name, err := readTLVs(r, left-size)
	if err != nil {
		return proxyHeader{}, err
	}
	if family == 3 || transport != 1 {
		return proxyHeader{commonName: name}, nil
	}
	ip := (size - 4) / 2
	end := func(addr, port []byte) netip.AddrPort {
		ip, _ := netip.AddrFromSlice(addr) // 4 or 16 bytes: cannot fail
		return netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(port))
	}
	return proxyHeader{source: end(block[:ip], block[2*ip:]), destination: end(block[ip:2*ip], block[2*ip+2:]), commonName: name}, nil
}

// readTLVs reads left bytes and checks that they are whole type-length-value triples. It returns the
// common name of a verified client certificate, "" if they have none.
func readTLVs(r io.Reader, left int) (commonName string, err error) {
	var head [3]byte
	for left > 0 {
		if left < len(head) {
			return "", malformed("truncated TLV (%d bytes remain)", left)
		}
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return "", fmt.Errorf("header not received: %w", noEOF(err))
		}
		left -= len(head)
		size := int(binary.BigEndian.Uint16(head[1:]))
		if size > left {
			return "", malformed("a TLV of %d bytes exceeds the remaining %d", size, left)
		}
		left -= size
		if head[0] != tlvSSL || size > maxSSLTLV {
			if err := discard(r, size); err != nil {
				return "", err
			}
			continue
		}
		value := make([]byte, size)
		if _, err := io.ReadFull(r, value); err != nil {
			return "", fmt.Errorf("header not received: %w", noEOF(err))
		}
		commonName = verifiedName(value)
	}
	return commonName, nil
}

// See section 2.2.6 of HAProxy's proxy-protocol.txt.
const (
	tlvSSL        = 0x20 // PP2_TYPE_SSL: a byte of flags, four with the result of the verification, then TLVs
	tlvCommonName = 0x22 // PP2_SUBTYPE_SSL_CN, nested in tlvSSL

	flagSSL         = 0x01
	flagCertificate = 0x02 | 0x04 // it was presented on this connection, or earlier in its TLS session

	maxSSLTLV = 8 << 10 // bytes; a larger one is skipped
)

// verifiedName returns the common name in the value of a tlvSSL, "" unless the client has presented a
// certificate that the proxy has verified.
func verifiedName(value []byte) string {
	if len(value) < 5 || value[0]&flagSSL == 0 || value[0]&flagCertificate == 0 || binary.BigEndian.Uint32(value[1:]) != 0 {
		return ""
	}
	for rest := value[5:]; len(rest) >= 3; {
		end := 3 + int(binary.BigEndian.Uint16(rest[1:]))
		if end > len(rest) {
			break
		}
		if rest[0] == tlvCommonName {
			return string(rest[3:end])
		}
		rest = rest[end:]
	}
	return ""
}

// discard reads exactly n bytes and forgets them.
func discard(r io.Reader, n int) error {
	if _, err := io.CopyN(io.Discard, r, int64(n)); err != nil {
		return fmt.Errorf("header not received: %w", noEOF(err))
	}
	return nil
}

// noEOF turns io.EOF in the middle of something into io.ErrUnexpectedEOF.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
