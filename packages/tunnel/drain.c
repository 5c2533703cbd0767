/*
 * Ends a tunnel for QEMU's memory without breaking its multifd channels. If a write fails on one channel, QEMU 10.0 lets
 * the other channels exit without waking the migration thread, which may then wait forever, even with the guest paused.
 * Only the main connection, which is the first, is therefore closed. That fails the migration, and a remaining process
 * discards what the channels still send until QEMU closes them.
 */
#include "tunnel.h"

#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

/* QEMU has at most 255 channels. */
enum { max_sockets = 257 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
/* The listener, followed by the channels. */
static struct pollfd sockets[max_sockets];
static int socket_count;
static bool has_main_connection;

static void add_connection(int connection) {
  if (connection >= 0 && has_main_connection && socket_count < max_sockets)
    sockets[socket_count++] = (struct pollfd){connection, POLLIN, 0};
  has_main_connection = true;
}

void drain_on_exit(int listener) { sockets[socket_count++] = (struct pollfd){listener, POLLIN, 0}; }

int accept_local(int listener) {
  pthread_mutex_lock(&lock);
  int connection = accept(listener, nullptr, nullptr);
  if (connection >= 0 && socket_count > 0)
    add_connection(connection);
  pthread_mutex_unlock(&lock);
  return connection;
}

static void close_all_except(int kept) {
  int highest = kept;
  for (int index = 0; index < socket_count; index++)
    highest = sockets[index].fd > highest ? sockets[index].fd : highest;
  for (int file = 0; file < highest + 2 * max_sockets; file++) {
    bool is_needed = file == kept;
    for (int index = 0; index < socket_count; index++)
      is_needed |= sockets[index].fd == file;
    if (!is_needed)
      close(file);
  }
}

static void drain(void) {
  static char ignored[BATCH_BYTES];
  /* Without open channels, only a connection that is already waiting is served. */
  while (poll(sockets, (nfds_t)socket_count, socket_count > 1 ? -1 : 0) != 0) {
    for (int index = socket_count - 1; index > 0; index--)
      if (sockets[index].revents != 0 && recv(sockets[index].fd, ignored, sizeof ignored, 0) <= 0) {
        close(sockets[index].fd);
        sockets[index] = sockets[--socket_count];
      }
    if (sockets[0].revents == 0)
      continue;
    int connection = accept(sockets[0].fd, nullptr, nullptr);
    if (connection < 0)
      return;
    if (!has_main_connection)
      close(connection);
    add_connection(connection);
  }
}

void end_tunnel(int status) {
  pthread_mutex_lock(&lock);
  int parent[2];
  if (socket_count > 0 && pipe(parent) == 0 && fork() == 0) {
    close_all_except(parent[0]);
    /* The threads of the parent must have ended, or they would forward a stream with gaps. */
    char none;
    if (read(parent[0], &none, 1) == 0)
      drain();
  }
  /* exit(3) would let OpenSSL free its state under the running threads. */
  _exit(status);
}
