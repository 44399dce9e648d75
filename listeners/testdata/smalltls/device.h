// A TLS client with the buffer of a microcontroller. Usage: device ask|silent
//
// File descriptor 3 is a connected socket. The client sends its standard input, and copies the response to its
// standard output. With "ask", it requests records of LIMIT bytes. It does not verify the server's certificate.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SOCKET = 3, LIMIT = 1024, OVERHEAD = 85 };

static void tls_start(int ask);
static void tls_send(const unsigned char *b, size_t n);
static int tls_receive(unsigned char *b, size_t n);

static void fail(const char *what, int code) {
	fprintf(stderr, "%s: %d\n", what, code);
	exit(1);
}

// Debian builds Mbed TLS and wolfSSL with large buffers, so they set check_records after the handshake.
static int check_records;

static int socket_receive(void *unused, unsigned char *b, size_t size) {
	static int header, length, left;
	int n = read(SOCKET, b, size);
	for (int i = 0; i < n; i++) {
		if (left > 0) {
			left--;
			continue;
		}
		length = (length << 8 | b[i]) & 0xffff;
		if (++header == 5) {
			header = 0, left = length;
			if (check_records && length > LIMIT + OVERHEAD) fail("record too large", length);
		}
	}
	return n > 0 ? n : -1;
}

static int socket_send(void *unused, const unsigned char *b, size_t n) { return write(SOCKET, b, n); }

int main(int argc, char **argv) {
	unsigned char b[512];
	tls_start(strcmp(argv[1], "ask") == 0);
	tls_send(b, fread(b, 1, sizeof b, stdin));
	for (;;) {
		int n = tls_receive(b, sizeof b);
		if (n <= 0) fail("receive", n);
		fwrite(b, 1, n, stdout);
		fflush(stdout);
	}
}
