/*
 * Blocking calls on a TLS session, for the thread pool of a worker. Each leaves OpenSSL's error queue empty, because the
 * queue belongs to the thread, and Node.js may use the same library.
 */
#include "tls.h"

/* Without this, a signal for the process would fail the call of whichever thread handles it. */
static bool was_interrupted(SSL *session, int result) {
  int error = SSL_get_error(session, result);
  return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
}

static bool finish(bool is_complete) {
  ERR_clear_error();
  return is_complete;
}

/* Returns NULL if the handshake fails. */
SSL *tls_begin(int socket, bool is_server, const unsigned char *key, const char *cipher_suites) {
  SSL *session = tls_open(socket, is_server, key, cipher_suites);
  ERR_clear_error();
  return session;
}

bool tls_send(SSL *session, const uint8_t *data, int length) {
  ERR_clear_error();
  if (!tls_limit_key_use(session, (size_t)length))
    return finish(false);
  for (int result; (result = SSL_write(session, data, length)) <= 0;)
    if (!was_interrupted(session, result))
      return finish(false);
  BIO *buffer = SSL_get_wbio(session);
  while (BIO_flush(buffer) <= 0)
    if (!BIO_should_retry(buffer))
      return finish(false);
  return true;
}

/* Fills `data`. Returns false if the connection ends before that. */
bool tls_receive(SSL *session, uint8_t *data, int length) {
  ERR_clear_error();
  for (int done = 0; done < length;) {
    int count = SSL_read(session, data + done, length - done);
    if (count > 0)
      done += count;
    else if (!was_interrupted(session, count))
      return finish(false);
  }
  return true;
}

void tls_end(SSL *session) { SSL_free(session); }
