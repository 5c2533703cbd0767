/*
 * The part of the stable ABI of libssl.so.3 and libcrypto.so.3 that Ryokan uses. Every node has these libraries, but
 * a node that builds Ryokan from a checkout need not have their headers.
 */
#include <stddef.h>
#include <stdint.h>

typedef struct ssl_st SSL;
typedef struct ssl_ctx_st SSL_CTX;
typedef struct ssl_method_st SSL_METHOD;
typedef struct bio_st BIO;
typedef struct bio_method_st BIO_METHOD;

enum {
  TLS1_3_VERSION = 0x0304,
  SSL3_RT_MAX_PLAIN_LENGTH = 16384,
  SSL_VERIFY_PEER = 1,
  SSL_KEY_UPDATE_NOT_REQUESTED = 0,
  SSL_OP_PRIORITIZE_CHACHA = 1 << 21,
  SSL_OP_CIPHER_SERVER_PREFERENCE = 1 << 22,
  SSL_CTRL_SET_READ_AHEAD = 41,
  SSL_CTRL_SET_MIN_PROTO_VERSION = 123,
  SSL_ERROR_WANT_READ = 2,
  SSL_ERROR_WANT_WRITE = 3,
  SSL_ERROR_ZERO_RETURN = 6,
  BIO_NOCLOSE = 0,
  BIO_FLAGS_SHOULD_RETRY = 8,
  BIO_CTRL_FLUSH = 11,
  BIO_C_SET_BUFF_SIZE = 117,
};

const SSL_METHOD *TLS_server_method(void);
const SSL_METHOD *TLS_client_method(void);
SSL_CTX *SSL_CTX_new(const SSL_METHOD *method);
void SSL_CTX_free(SSL_CTX *context);
long SSL_CTX_ctrl(SSL_CTX *context, int command, long value, void *pointer);
uint64_t SSL_CTX_set_options(SSL_CTX *context, uint64_t options);
int SSL_CTX_set_ciphersuites(SSL_CTX *context, const char *names);
int SSL_CTX_set_num_tickets(SSL_CTX *context, size_t count);
void SSL_CTX_set_default_read_buffer_len(SSL_CTX *context, size_t bytes);
void SSL_CTX_set_verify(SSL_CTX *context, int mode, void *callback);
void SSL_CTX_set_psk_server_callback(SSL_CTX *context, unsigned (*callback)(SSL *, const char *, unsigned char *, unsigned));
void SSL_CTX_set_psk_client_callback(SSL_CTX *context,
                                     unsigned (*callback)(SSL *, const char *, char *, unsigned, unsigned char *, unsigned));

SSL *SSL_new(SSL_CTX *context);
void SSL_free(SSL *session);
void SSL_set0_rbio(SSL *session, BIO *bio);
void SSL_set0_wbio(SSL *session, BIO *bio);
BIO *SSL_get_rbio(const SSL *session);
BIO *SSL_get_wbio(const SSL *session);
void *SSL_get_ex_data(const SSL *session, int index);
int SSL_set_ex_data(SSL *session, int index, void *data);
int SSL_accept(SSL *session);
int SSL_connect(SSL *session);
int SSL_session_reused(const SSL *session);
int SSL_read(SSL *session, void *data, int bytes);
int SSL_write(SSL *session, const void *data, int bytes);
int SSL_key_update(SSL *session, int kind);
int SSL_shutdown(SSL *session);
int SSL_get_error(const SSL *session, int result);

const BIO_METHOD *BIO_f_buffer(void);
BIO *BIO_new(const BIO_METHOD *method);
BIO *BIO_new_socket(int socket, int closes);
BIO *BIO_push(BIO *filter, BIO *next);
BIO *BIO_next(BIO *filter);
long BIO_ctrl(BIO *bio, int command, long value, void *pointer);
int BIO_test_flags(const BIO *bio, int flags);

void ERR_clear_error(void);
unsigned long ERR_peek_error(void);
const char *ERR_reason_error_string(unsigned long error);
