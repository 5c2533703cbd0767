/*
 * Carries the connections of a Unix socket to another node over TLS, with one thread per connection.
 * docs/decisions/0019-migration-tunnel.md explains why QEMU does not encrypt them itself.
 *
 * ryokan-tunnel server ADDRESS PORT SOCKET CIPHER-SUITES UID GID ID ROOT: listens on the TCP port and connects to the socket
 * ryokan-tunnel client ADDRESS PORT SOCKET CIPHER-SUITES UID GID ID ROOT: listens on the socket and connects to the TCP port
 * ryokan-tunnel memory-client ...: a client for the memory of a VM, which ends at the first failure; see drain.c
 *
 * Once it listens, it runs as the user and group ID, and sees only the directory ROOT, where it accesses files as UID and
 * GID. A server looks for its socket directly in ROOT.
 *
 * The program reads a key of 32 bytes from stdin. It prints "listening" once it listens, and "lost" whenever an
 * authenticated connection fails. It exits when stdin is closed, so it never outlives its task. A client also exits if it
 * cannot establish a connection, because QEMU would regard a short stream as sent while it still waits in the socket.
 */
#include "tunnel.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

/* Limits connecting and each step of the handshake. The task decides when an established connection is dead. */
static const struct timeval setup_timeout = {.tv_sec = 60};

enum { status_port_in_use = 3, socket_queue_bytes = 512 * 1024 };

static bool is_server, is_for_memory;
static unsigned char key[KEY_BYTES];
static const char *cipher_suites;
static struct addrinfo *tcp_address;
static struct sockaddr_un socket_address = {.sun_family = AF_UNIX};

void report(const char *step) {
  int error = errno;
  const char *reason = ERR_reason_error_string(ERR_peek_error());
  fprintf(stderr, "%s: %s\n", step, reason != nullptr ? reason : strerror(error));
}

static void print_event(const char *event) {
  puts(event);
  fflush(stdout);
}

static void set_option(int socket, int level, int name, int value) {
  setsockopt(socket, level, name, &value, sizeof value);
}

static void tune_network(int network) {
  setsockopt(network, SOL_SOCKET, SO_RCVTIMEO, &setup_timeout, sizeof setup_timeout);
  setsockopt(network, SOL_SOCKET, SO_SNDTIMEO, &setup_timeout, sizeof setup_timeout);
  set_option(network, IPPROTO_TCP, TCP_NODELAY, 1);
  /* A receiver would otherwise wait forever for a peer that is gone. The kernel's defaults outlast a switch's reboot. */
  set_option(network, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(network, IPPROTO_TCP, TCP_KEEPIDLE, 60);
  /* QEMU counts queued data as sent, so a long queue would add to the guest's pause. */
  set_option(network, IPPROTO_TCP, TCP_NOTSENT_LOWAT, socket_queue_bytes);
}

static int new_socket(bool is_tcp) { return socket(is_tcp ? tcp_address->ai_family : AF_UNIX, SOCK_STREAM, 0); }

/* Returns a socket that is connected to the TCP port or to the Unix socket, or -1. */
static int connect_to(bool is_tcp) {
  int connection = new_socket(is_tcp);
  if (is_tcp)
    tune_network(connection);
  if (connection >= 0 && (is_tcp ? connect(connection, tcp_address->ai_addr, tcp_address->ai_addrlen)
                                 : connect(connection, (struct sockaddr *)&socket_address, sizeof socket_address)) == 0)
    return connection;
  report(is_tcp ? "connecting to the other node" : "connecting to the local socket");
  close(connection);
  return -1;
}

static void *serve(void *argument) {
  int accepted = (int)(intptr_t)argument;
  if (is_server)
    tune_network(accepted);
  int network = is_server ? accepted : connect_to(true);
  SSL *session = network < 0 ? nullptr : tls_open(network, is_server, key, cipher_suites);
  if (session == nullptr && network >= 0)
    report("TLS handshake");
  if (session == nullptr && !is_server)
    end_tunnel(1);
  /* The server's local socket never sees a peer that lacks the key. */
  int local = !is_server ? accepted : session == nullptr ? -1 : connect_to(false);
  if (session != nullptr && local >= 0) {
    set_option(local, SOL_SOCKET, SO_SNDBUF, socket_queue_bytes);
    if (!relay(session, network, local)) {
      if (is_for_memory)
        end_tunnel(0);
      print_event("lost");
    }
  }
  SSL_free(session);
  close(network);
  /* drain.c still has the descriptor. */
  if (!is_for_memory)
    close(local);
  return nullptr;
}

static int start_listening(void) {
  int listener = new_socket(is_server);
  set_option(listener, SOL_SOCKET, SO_REUSEADDR, 1);
  int bound = is_server ? bind(listener, tcp_address->ai_addr, tcp_address->ai_addrlen)
                        : bind(listener, (struct sockaddr *)&socket_address, sizeof socket_address);
  return bound == 0 && listen(listener, SOMAXCONN) == 0 ? listener : -1;
}

static void accept_until_stdin_closes(int listener) {
  struct pollfd files[] = {{STDIN_FILENO, POLLIN, 0}, {listener, POLLIN, 0}};
  while (files[0].revents == 0) {
    if (poll(files, 2, -1) <= 0 || files[1].revents == 0)
      continue;
    int accepted = accept_local(listener);
    pthread_t thread;
    if (accepted >= 0 && (errno = pthread_create(&thread, nullptr, serve, (void *)(intptr_t)accepted)) == 0) {
      pthread_detach(thread);
      continue;
    }
    report("accepting a connection");
    close(accepted);
    /* Descriptors or threads have run out, until a handshake times out. */
    sleep(1);
  }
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

static int fail(const char *step) {
  report(step);
  return 1;
}

static bool set_capabilities(uint32_t mask) {
  struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
  struct __user_cap_data_struct sets[2] = {{.effective = mask, .permitted = mask}};
  return syscall(SYS_capset, &header, sets) == 0;
}

/* These calls report no errors. An invalid ID changes nothing and returns the current one. */
static bool access_files_as(uid_t uid, gid_t gid) {
  setfsgid(gid);
  setfsuid(uid);
  return (gid_t)setfsgid(-1) == gid && (uid_t)setfsuid(-1) == uid;
}

/*
 * All QEMUs share a user, so a process of that user could signal and trace them. The kernel checks the real and effective
 * IDs for that, and the file system IDs for sockets. Unlike a PID namespace, this lets drain.c outlive the process.
 */
static bool confine(const char *root, uid_t id, uid_t uid, gid_t gid) {
  return access_files_as(0, 0) && OPENSSL_init_ssl(OPENSSL_INIT_LOAD_CONFIG, nullptr) == 1 && chroot(root) == 0 &&
         chdir("/") == 0 && prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) == 0 && setresgid(id, id, id) == 0 &&
         setresuid(id, id, id) == 0 && set_capabilities(1 << CAP_SETUID | 1 << CAP_SETGID) && access_files_as(uid, gid) &&
         set_capabilities(0) && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
}

int main(int argc, char **argv) {
  const char *role = argc == 10 ? argv[1] : "";
  is_server = strcmp(role, "server") == 0;
  is_for_memory = strcmp(role, "memory-client") == 0;
  if (!is_server && !is_for_memory && strcmp(role, "client") != 0) {
    fputs("ryokan-tunnel: started by Ryokan's tasks; see packages/tunnel/main.c\n", stderr);
    return 2;
  }
  signal(SIGPIPE, SIG_IGN);
  int problem = getaddrinfo(argv[2], argv[3], &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &tcp_address);
  if (problem != 0) {
    fprintf(stderr, "%s: %s\n", argv[2], gai_strerror(problem));
    return 1;
  }
  errno = ENAMETOOLONG;
  if (strlen(argv[4]) >= sizeof socket_address.sun_path)
    return fail(argv[4]);
  strcpy(socket_address.sun_path, is_server ? basename(argv[4]) : argv[4]);
  cipher_suites = argv[5];
  if (!read_key())
    return fail("reading the key");
  uid_t uid = atol(argv[6]);
  gid_t gid = atol(argv[7]);
  if (setgroups(0, nullptr) != 0 || !access_files_as(uid, gid))
    return fail("dropping privileges");
  int listener = start_listening();
  if (listener < 0)
    return is_server && errno == EADDRINUSE ? status_port_in_use : fail("listening");
  if (!confine(argv[9], atol(argv[8]), uid, gid))
    return fail("dropping privileges");
  if (is_for_memory)
    drain_on_exit(listener);
  print_event("listening");
  accept_until_stdin_closes(listener);
  end_tunnel(0);
}
