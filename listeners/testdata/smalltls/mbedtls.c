#include <mbedtls/ssl.h>
#include <sys/random.h>

#include "device.h"

static mbedtls_ssl_context ssl;
static mbedtls_ssl_config config;

static int fill_random(void *unused, unsigned char *b, size_t n) { return getrandom(b, n, 0) != (ssize_t)n; }

static void tls_start(int ask) {
	mbedtls_ssl_init(&ssl);
	mbedtls_ssl_config_init(&config);
	mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM, MBEDTLS_SSL_PRESET_DEFAULT);
	mbedtls_ssl_conf_authmode(&config, MBEDTLS_SSL_VERIFY_NONE);
	mbedtls_ssl_conf_rng(&config, fill_random, NULL);
	if (ask) mbedtls_ssl_conf_max_frag_len(&config, MBEDTLS_SSL_MAX_FRAG_LEN_1024);
	mbedtls_ssl_setup(&ssl, &config);
	mbedtls_ssl_set_bio(&ssl, NULL, socket_send, socket_receive, NULL);
	int err = mbedtls_ssl_handshake(&ssl);
	if (err) fail("handshake", err);
	check_records = 1;
}

static void tls_send(const unsigned char *b, size_t n) { mbedtls_ssl_write(&ssl, b, n); }
static int tls_receive(unsigned char *b, size_t n) { return mbedtls_ssl_read(&ssl, b, n); }
