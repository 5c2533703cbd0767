/*
 * Reads a range from an NBD server straight into the caller's buffer, on a connection that has negotiated structured
 * replies. The server runs a guest and is untrusted, so every offset and length of a reply is checked.
 * See https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md
 */
#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>

/* QEMU allocates fresh memory from the kernel for each larger read. */
enum { request_bytes = 256 * 1024 };
/* A longer queue would delay the guest's own requests. */
enum { max_requests_in_flight = 4 };
enum { request_magic = 0x25609513, reply_magic = 0x668e33ef, flag_done = 1 };
enum { type_none, type_data, type_hole, type_error = 0x8000 };
enum result { completed, disconnected, invalid_reply, server_error };

struct __attribute__((packed)) request {
  uint32_t magic;
  uint16_t flags, command;
  uint64_t cookie, offset;
  uint32_t length;
};

struct __attribute__((packed)) reply {
  uint32_t magic;
  uint16_t flags, type;
  uint64_t cookie;
  uint32_t length;
};

/* Sends or receives exactly `length` bytes on a non-blocking socket. */
static bool transfer(int socket, short direction, void *data, size_t length) {
  for (size_t done = 0; done < length;) {
    uint8_t *rest = (uint8_t *)data + done;
    ssize_t count =
        direction == POLLIN ? recv(socket, rest, length - done, 0) : send(socket, rest, length - done, MSG_NOSIGNAL);
    if (count > 0) done += count;
    else if (count == 0 || (errno != EAGAIN && errno != EINTR)) return false;
    else poll(&(struct pollfd){.fd = socket, .events = direction}, 1, -1);
  }
  return true;
}

/* Receives the payload of a data or hole chunk, and adds its length to `filled`. */
static enum result receive_range(int socket, int type, size_t payload, uint64_t offset, uint8_t *target, size_t length,
                                 size_t *filled) {
  struct __attribute__((packed)) {
    uint64_t offset;
    uint32_t hole_length;
  } range;
  size_t header = type == type_hole ? sizeof range : sizeof range.offset;
  if (type == type_hole ? payload != header : payload < header) return invalid_reply;
  if (!transfer(socket, POLLIN, &range, header)) return disconnected;
  uint64_t begin = be64toh(range.offset) - offset;
  size_t count = type == type_hole ? be32toh(range.hole_length) : payload - header;
  if (begin > length || count > length - begin) return invalid_reply;
  *filled += count;
  if (type == type_data) return transfer(socket, POLLIN, target + begin, count) ? completed : disconnected;
  memset(target + begin, 0, count);
  return completed;
}

/*
 * Fills `target` with the export's bytes at `offset`. After `server_error`, `error` has the payload of the error chunk.
 * The connection is unusable after any failure.
 */
int nbd_read(int socket, uint64_t offset, uint8_t *target, size_t length, uint8_t *error, size_t error_capacity) {
  size_t requested = 0, filled = 0;
  for (int in_flight = 0; requested < length || in_flight > 0;) {
    for (; requested < length && in_flight < max_requests_in_flight; in_flight++) {
      size_t count = length - requested < request_bytes ? length - requested : request_bytes;
      struct request request = {htobe32(request_magic), 0, 0, requested, htobe64(offset + requested), htobe32(count)};
      if (!transfer(socket, POLLOUT, &request, sizeof request)) return disconnected;
      requested += count;
    }
    struct reply reply;
    if (!transfer(socket, POLLIN, &reply, sizeof reply)) return disconnected;
    if (be32toh(reply.magic) != reply_magic) return invalid_reply;
    int type = be16toh(reply.type);
    size_t payload = be32toh(reply.length);
    if (type & type_error)
      return transfer(socket, POLLIN, error, payload < error_capacity ? payload : error_capacity) ? server_error
                                                                                                  : disconnected;
    if (type == type_data || type == type_hole) {
      enum result result = receive_range(socket, type, payload, offset, target, length, &filled);
      if (result != completed) return result;
    } else if (type != type_none || payload != 0) return invalid_reply;
    if (be16toh(reply.flags) & flag_done) in_flight--;
  }
  /* A range without a reply would keep the previous contents of the buffer. */
  return filled == length ? completed : invalid_reply;
}
