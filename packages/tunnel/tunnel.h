#define _GNU_SOURCE
#include "tls.h"

/* main.c */
/* Prints the step that failed to stderr, with OpenSSL's reason or else the description of errno. */
void report(const char *step);

/* relay.c */
/* Copies data in both directions until both have ended, or until either socket fails. Returns false then. */
bool relay(SSL *session, int network, int local);

/* drain.c */
/* Makes `end_tunnel` leave a process that drains the connections of this listener. */
void drain_on_exit(int listener);
int accept_local(int listener);
[[noreturn]] void end_tunnel(int status);
