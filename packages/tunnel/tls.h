/* TLS sessions between nodes. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdint.h>

/* Bytes that are encrypted and sent at once. With larger batches, the buffers no longer stay in the cache. */
#define BATCH_BYTES (64 * 1024)
#define KEY_BYTES 32

/* Performs the handshake on a blocking socket. Returns nullptr unless the peer has the key. */
SSL *tls_open(int socket, bool is_server, const unsigned char key[KEY_BYTES], const char *cipher_suites);
/* Call this before `bytes` are written. Renews the sending key if it has been used for long. */
bool tls_limit_key_use(SSL *session, size_t bytes);
