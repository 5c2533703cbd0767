/* Reads lines from the heartbeat process and from clients, without blocking. */
#define _GNU_SOURCE
#include "state.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

/* Reads the available input. Returns false on end of file, on a read error, or if the buffer is full. */
bool receive(struct stream *stream) {
  ssize_t length = read(stream->fd, stream->text + stream->length, sizeof stream->text - 1 - stream->length);
  if (length < 0)
    return errno == EAGAIN || errno == EINTR;
  stream->length += (size_t)length;
  return length > 0 && stream->length < sizeof stream->text - 1;
}

/* Moves the next complete line from the buffer to `line`. Returns nullptr if there is no complete line. */
char *next_line(struct stream *stream, char *line) {
  char *end = memchr(stream->text, '\n', stream->length);
  if (!end)
    return nullptr;
  size_t length = (size_t)(end - stream->text);
  memcpy(line, stream->text, length);
  line[length] = '\0';
  stream->length -= length + 1;
  memmove(stream->text, end + 1, stream->length);
  return line;
}
