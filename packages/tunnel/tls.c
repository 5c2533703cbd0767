/* TLS 1.3 sessions that are authenticated by a pre-shared key, with an ephemeral key exchange. */
#include "tunnel.h"

#include <string.h>
#include <unistd.h>

static const char identity[] = "tunnel";
static unsigned char key[32];
static SSL_CTX *context;

static unsigned int server_key(SSL *session, const char *name, unsigned char *psk, unsigned int max_psk) {
  (void)session;
  if (name == NULL || strcmp(name, identity) != 0 || max_psk < sizeof key)
    return 0;
  memcpy(psk, key, sizeof key);
  return sizeof key;
}

static unsigned int client_key(SSL *session, const char *hint, char *name, unsigned int max_name, unsigned char *psk,
                               unsigned int max_psk) {
  (void)hint;
  if (max_name < sizeof identity)
    return 0;
  memcpy(name, identity, sizeof identity);
  return server_key(session, identity, psk, max_psk);
}

static bool read_key(void) {
  for (size_t done = 0; done < sizeof key;) {
    ssize_t count = read(STDIN_FILENO, key + done, sizeof key - done);
    if (count <= 0)
      return false;
    done += (size_t)count;
  }
  return true;
}

bool set_up_tls(bool is_server, const char *cipher_suites) {
  context = SSL_CTX_new(is_server ? TLS_server_method() : TLS_client_method());
  if (context == NULL || !read_key())
    return false;
  if (is_server) {
    SSL_CTX_set_psk_server_callback(context, server_key);
    /* ChaCha20 is used if either node lists it first. */
    SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    SSL_CTX_set_num_tickets(context, 0);
  } else {
    SSL_CTX_set_psk_client_callback(context, client_key);
    /* No authority is trusted, so a server cannot present a certificate in place of the key. */
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
  }
  SSL_CTX_ctrl(context, SSL_CTRL_SET_READ_AHEAD, 1, NULL);
  SSL_CTX_set_default_read_buffer_len(context, BATCH_BYTES);
  return SSL_CTX_ctrl(context, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_3_VERSION, NULL) &&
         SSL_CTX_set_ciphersuites(context, cipher_suites);
}

/* Collects the records of a batch, which OpenSSL would otherwise send with one system call per 16 KiB. */
static bool attach_socket(SSL *session, int network) {
  BIO *buffer = BIO_new(BIO_f_buffer());
  if (buffer == NULL)
    return false;
  SSL_set0_wbio(session, buffer);
  SSL_set0_rbio(session, BIO_new_socket(network, BIO_NOCLOSE));
  BIO_push(buffer, BIO_new_socket(network, BIO_NOCLOSE));
  return SSL_get_rbio(session) != NULL && BIO_next(buffer) != NULL &&
         BIO_ctrl(buffer, BIO_C_SET_BUFF_SIZE, BATCH_BYTES + BATCH_BYTES / 64, NULL) > 0;
}

SSL *open_session(int network) {
  SSL *session = SSL_new(context);
  if (session != NULL && attach_socket(session, network) &&
      (SSL_is_server(session) ? SSL_accept(session) : SSL_connect(session)) == 1 &&
      /* OpenSSL reports a handshake with a pre-shared key as a reused session. */
      SSL_session_reused(session))
    return session;
  report("TLS handshake");
  SSL_free(session);
  return NULL;
}
