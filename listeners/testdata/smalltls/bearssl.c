#include <bearssl.h>

#include "device.h"

static br_ssl_client_context client;
static br_x509_minimal_context x509;
static br_x509_class trusting;
static br_sslio_context io;
static unsigned char in[LIMIT + 325], out[LIMIT + 85];

static unsigned end_chain(const br_x509_class **context) {
	unsigned err = br_x509_minimal_vtable.end_chain(context);
	return err == BR_ERR_X509_NOT_TRUSTED ? 0 : err;
}

static void tls_start(int ask) {
	br_ssl_client_init_full(&client, &x509, NULL, 0);
	trusting = br_x509_minimal_vtable;
	trusting.end_chain = end_chain;
	x509.vtable = &trusting;
	br_ssl_engine_set_buffers_bidi(&client.eng, in, sizeof in, out, sizeof out);
	if (!ask) client.eng.log_max_frag_len = 14;
	br_ssl_client_reset(&client, NULL, 0);
	br_sslio_init(&io, &client.eng, socket_receive, NULL, socket_send, NULL);
}

static void tls_send(const unsigned char *b, size_t n) {
	if (br_sslio_write_all(&io, b, n) || br_sslio_flush(&io)) fail("send", br_ssl_engine_last_error(&client.eng));
}

static int tls_receive(unsigned char *b, size_t size) {
	int n = br_sslio_read(&io, b, size);
	if (n < 0 && br_ssl_engine_last_error(&client.eng) == BR_ERR_TOO_LARGE) fail("record too large", n);
	return n;
}
