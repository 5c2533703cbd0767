#define _GNU_SOURCE
#include "libssl.h"

#include <stdbool.h>

/* main.c */
/* Prints the step that failed to stderr, with OpenSSL's reason or else the description of errno. */
void report(const char *step);

/* tls.c */
/* Reads the key from stdin. Returns false on failure. */
bool set_up_tls(bool is_server, const char *cipher_suites);
/* Performs the handshake on a blocking socket. Returns NULL unless the peer has the key. */
SSL *open_session(int network);

/* relay.c */
/* Bytes that are read, encrypted and sent at once. The buffers of one direction still fit into a core's cache. */
#define BATCH_BYTES (256 * 1024)
/* Copies data in both directions until both have ended, or until either socket fails. Returns false then. */
bool relay(SSL *session, int network, int local);

/* drain.c */
/* Makes `end_tunnel` leave a process that drains the connections of this listener. */
void drain_on_exit(int listener);
int accept_local(int listener);
_Noreturn void end_tunnel(int status);
