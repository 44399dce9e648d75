#include <wolfssl/options.h>
#include <wolfssl/ssl.h>

#include "device.h"

static WOLFSSL *ssl;

static int receive(WOLFSSL *unused, char *b, int n, void *context) { return socket_receive(NULL, (unsigned char *)b, n); }

static void tls_start(int ask) {
	wolfSSL_Init();
	WOLFSSL_CTX *context = wolfSSL_CTX_new(wolfTLSv1_3_client_method());
	wolfSSL_CTX_set_verify(context, WOLFSSL_VERIFY_NONE, NULL);
	wolfSSL_CTX_SetIORecv(context, receive);
	if (ask) wolfSSL_CTX_UseMaxFragment(context, WOLFSSL_MFL_2_10);
	ssl = wolfSSL_new(context);
	wolfSSL_set_fd(ssl, SOCKET);
	int result = wolfSSL_connect(ssl);
	if (result != WOLFSSL_SUCCESS) fail("handshake", wolfSSL_get_error(ssl, result));
	check_records = 1;
}

static void tls_send(const unsigned char *b, size_t n) { wolfSSL_write(ssl, b, n); }
static int tls_receive(unsigned char *b, size_t n) { return wolfSSL_read(ssl, b, n); }
