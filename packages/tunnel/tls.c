/* TLS 1.3 sessions that are authenticated by a pre-shared key, with an ephemeral key exchange. */
#include "tls.h"

#include <string.h>

/* An AES-GCM key may protect 2^24.5 records (RFC 8446, section 5.5). Renewing it much earlier costs nothing. */
#define RECORDS_PER_KEY (1 << 14)

static const char identity[] = "tunnel";
/* A handshake blocks its thread, so its callbacks find the key here. */
static _Thread_local const unsigned char *handshake_key;

static unsigned int server_key(SSL *session, const char *name, unsigned char *psk, unsigned int max_psk) {
  (void)session;
  if (handshake_key == nullptr || name == nullptr || strcmp(name, identity) != 0 || max_psk < KEY_BYTES)
    return 0;
  memcpy(psk, handshake_key, KEY_BYTES);
  return KEY_BYTES;
}

static unsigned int client_key(SSL *session, const char *hint, char *name, unsigned int max_name, unsigned char *psk,
                               unsigned int max_psk) {
  (void)hint;
  if (max_name < sizeof identity)
    return 0;
  memcpy(name, identity, sizeof identity);
  return server_key(session, identity, psk, max_psk);
}

static SSL *new_session(bool is_server, const char *cipher_suites) {
  SSL_CTX *context = SSL_CTX_new(is_server ? TLS_server_method() : TLS_client_method());
  if (context == nullptr)
    return nullptr;
  if (is_server) {
    SSL_CTX_set_psk_server_callback(context, server_key);
    /* ChaCha20 is used if either node lists it first. */
    SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    SSL_CTX_set_num_tickets(context, 0);
  } else {
    SSL_CTX_set_psk_client_callback(context, client_key);
    /* No authority is trusted, so a server cannot present a certificate in place of the key. */
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  }
  SSL_CTX_set_read_ahead(context, 1);
  SSL_CTX_set_default_read_buffer_len(context, BATCH_BYTES);
  bool is_set_up = SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) && SSL_CTX_set_ciphersuites(context, cipher_suites);
  SSL *session = is_set_up ? SSL_new(context) : nullptr;
  /* The session keeps a reference. */
  SSL_CTX_free(context);
  return session;
}

/* Collects the records of a batch, which OpenSSL would otherwise send with one system call per 16 KiB. */
static bool attach_socket(SSL *session, int socket) {
  BIO *buffer = BIO_new(BIO_f_buffer());
  if (buffer == nullptr)
    return false;
  SSL_set0_wbio(session, buffer);
  SSL_set0_rbio(session, BIO_new_socket(socket, BIO_NOCLOSE));
  BIO_push(buffer, BIO_new_socket(socket, BIO_NOCLOSE));
  return SSL_get_rbio(session) != nullptr && BIO_next(buffer) != nullptr &&
         BIO_set_buffer_size(buffer, BATCH_BYTES + BATCH_BYTES / 64) > 0;
}

SSL *tls_open(int socket, bool is_server, const unsigned char key[KEY_BYTES], const char *cipher_suites) {
  SSL *session = new_session(is_server, cipher_suites);
  handshake_key = key;
  bool is_open = session != nullptr && attach_socket(session, socket) &&
                 (is_server ? SSL_accept(session) : SSL_connect(session)) == 1 &&
                 /* OpenSSL reports a handshake with a pre-shared key as a reused session. */
                 SSL_session_reused(session);
  handshake_key = nullptr;
  if (is_open)
    return session;
  SSL_free(session);
  return nullptr;
}

bool tls_limit_key_use(SSL *session, size_t bytes) {
  /* The slot for application data holds the number of records under the current key. */
  uintptr_t records = (uintptr_t)SSL_get_ex_data(session, 0) + bytes / SSL3_RT_MAX_PLAIN_LENGTH + 1;
  if (records < RECORDS_PER_KEY)
    return SSL_set_ex_data(session, 0, (void *)records);
  return SSL_set_ex_data(session, 0, nullptr) && SSL_key_update(session, SSL_KEY_UPDATE_NOT_REQUESTED);
}
