/* Writes the file of a new chunk in one call. As seven calls from Node.js, it would limit a backup on many cores. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

static int create(const char *path) { return open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644); }

/*
 * Creates `staged` in `folder` and starts its writeback, unless `path` exists. Returns false and leaves no file if
 * anything is unusual. The caller then repeats the steps one by one, which reports the cause.
 */
bool stage_chunk(const char *folder, const char *path, const char *staged, void *head, size_t head_bytes, void *body,
                 size_t body_bytes, unsigned uid, unsigned gid) {
  struct stat existing;
  if (stat(path, &existing) == 0 || errno != ENOENT)
    return false;
  int file = create(staged);
  if (file < 0 && errno == ENOENT && (mkdir(folder, 0750) == 0 || errno == EEXIST))
    file = create(staged);
  if (file < 0)
    return false;
  struct iovec parts[] = {{head, head_bytes}, {body, body_bytes}};
  bool is_written = writev(file, parts, 2) == (ssize_t)(head_bytes + body_bytes);
  /* The owner matters only to a Proxmox Backup Server that may use the datastore later. */
  (void)!fchown(file, uid, gid);
  sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE);
  if (close(file) == 0 && is_written)
    return true;
  unlink(staged);
  return false;
}
