/*
 * Copies data between a TLS session and a local socket. One thread serves both directions without blocking, because a
 * session must not be used by two threads.
 */
#include "tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum step { FAILED, WAITING, ADVANCED };

struct connection {
  SSL *session;
  int local;
  /* The poll(2) events that the waiting steps need. */
  short network_events, local_events;
  /* From the local socket to the network. */
  enum { READING, ENCRYPTING, FLUSHING, CLOSING, FLUSHING_CLOSE, CLOSED } sending;
  int outgoing_bytes;
  char outgoing[BATCH_BYTES];
  /* From the network to the local socket. */
  bool has_peer_closed, has_received_all;
  int incoming_begin, incoming_end;
  char incoming[BATCH_BYTES];
};

static enum step wait_for(short *events, short event) {
  *events |= event;
  return WAITING;
}

static enum step failed(const char *step) {
  report(step);
  return FAILED;
}

static enum step after_tls_error(struct connection *c, int result, const char *step) {
  int error = SSL_get_error(c->session, result);
  if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE)
    return failed(step);
  return wait_for(&c->network_events, error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT);
}

static enum step read_local(struct connection *c) {
  ssize_t count = read(c->local, c->outgoing, sizeof c->outgoing);
  if (count < 0)
    return errno == EAGAIN ? wait_for(&c->local_events, POLLIN) : failed("reading from the local socket");
  c->outgoing_bytes = (int)count;
  c->sending = count == 0 ? CLOSING : ENCRYPTING;
  return count == 0 || tls_limit_key_use(c->session, (size_t)count) ? ADVANCED : failed("renewing the key");
}

static enum step send_some(struct connection *c) {
  BIO *buffer = SSL_get_wbio(c->session);
  int result;
  switch (c->sending) {
  case READING:
    return read_local(c);
  case ENCRYPTING:
    if ((result = SSL_write(c->session, c->outgoing, c->outgoing_bytes)) <= 0)
      return after_tls_error(c, result, "sending");
    c->sending = FLUSHING;
    return ADVANCED;
  case CLOSING:
    if ((result = SSL_shutdown(c->session)) < 0)
      return after_tls_error(c, result, "sending");
    c->sending = FLUSHING_CLOSE;
    return ADVANCED;
  case FLUSHING:
  case FLUSHING_CLOSE:
    if (BIO_flush(buffer) <= 0)
      return BIO_should_retry(buffer) ? wait_for(&c->network_events, POLLOUT) : failed("sending");
    c->sending = c->sending == FLUSHING ? READING : CLOSED;
    return ADVANCED;
  default:
    return WAITING;
  }
}

/* Decrypts the records that have arrived, up to one batch. */
static enum step read_network(struct connection *c) {
  c->incoming_begin = c->incoming_end = 0;
  while (c->incoming_end < BATCH_BYTES) {
    int count = SSL_read(c->session, c->incoming + c->incoming_end, BATCH_BYTES - c->incoming_end);
    if (count > 0) {
      c->incoming_end += count;
      continue;
    }
    c->has_peer_closed = SSL_get_error(c->session, count) == SSL_ERROR_ZERO_RETURN;
    if (c->has_peer_closed)
      break;
    enum step step = after_tls_error(c, count, "receiving");
    return step == WAITING && c->incoming_end > 0 ? ADVANCED : step;
  }
  return ADVANCED;
}

static enum step receive_some(struct connection *c) {
  if (c->has_received_all)
    return WAITING;
  if (c->incoming_begin < c->incoming_end) {
    ssize_t count = write(c->local, c->incoming + c->incoming_begin, (size_t)(c->incoming_end - c->incoming_begin));
    if (count < 0)
      return errno == EAGAIN ? wait_for(&c->local_events, POLLOUT) : failed("writing to the local socket");
    c->incoming_begin += (int)count;
    return ADVANCED;
  }
  if (!c->has_peer_closed)
    return read_network(c);
  shutdown(c->local, SHUT_WR);
  c->has_received_all = true;
  return ADVANCED;
}

static bool run(struct connection *c, int network) {
  while (c->sending != CLOSED || !c->has_received_all) {
    c->network_events = c->local_events = 0;
    enum step sent, received;
    if ((sent = send_some(c)) == FAILED || (received = receive_some(c)) == FAILED)
      return false;
    if (sent == ADVANCED || received == ADVANCED)
      continue;
    /* A socket that no step waits for is left out, because poll(2) would keep reporting its hangup. */
    struct pollfd sockets[] = {{c->network_events ? network : -1, c->network_events, 0},
                               {c->local_events ? c->local : -1, c->local_events, 0}};
    if (poll(sockets, 2, -1) < 0 && errno != EINTR) {
      report("waiting for data");
      return false;
    }
  }
  return true;
}

bool relay(SSL *session, int network, int local) {
  struct connection *c = calloc(1, sizeof *c);
  bool is_complete = false;
  if (c == nullptr || fcntl(network, F_SETFL, O_NONBLOCK) < 0 || fcntl(local, F_SETFL, O_NONBLOCK) < 0) {
    report("preparing a connection");
  } else {
    c->session = session;
    c->local = local;
    is_complete = run(c, network);
  }
  free(c);
  return is_complete;
}
