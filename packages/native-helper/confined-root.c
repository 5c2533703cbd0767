/*
 * Fills the root file system of a confined process (confine.c), at its start and while it runs. An entry is three words,
 * KIND PATH DETAIL. Everything has the same path inside as on the node, and a path that the node lacks is skipped.
 *
 *   read, write    binds the file or directory. With the detail "recursive", also the mounts below it
 *                  With the detail "revocable", marks the mount with nosymfollow, which has no effect on a file
 *   replace        binds the directory DETAIL at PATH
 *   hide           covers the directory with an empty one
 *   link           creates a symlink to DETAIL
 *   folder         creates a directory
 *   hugetlbfs      mounts a new instance with the options DETAIL
 *   ptmx           creates the pseudoterminal multiplexer, which does not work through a bind mount
 */
#include "helper.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

struct entry {
  const char *kind, *path, *detail;
  /* The path on the node without symlinks, and a detached mount of it. nullptr if there is nothing to bind. */
  char *real_path;
  int tree;
  struct stat status;
};

static bool is(const char *word, const char *other) { return strcmp(word, other) == 0; }

static bool clone_mount(struct entry *entry, const char *source) {
  entry->real_path = realpath(source, nullptr);
  if (!entry->real_path)
    return false;
  unsigned flags = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | (is(entry->detail, "recursive") ? AT_RECURSIVE : 0);
  entry->tree = open_tree(AT_FDCWD, entry->real_path, flags);
  /* Inside a user namespace, a mount cannot be separated from the mounts below it. */
  if (entry->tree < 0 && errno == EINVAL)
    entry->tree = open_tree(AT_FDCWD, entry->real_path, flags | AT_RECURSIVE);
  return entry->tree >= 0 && fstat(entry->tree, &entry->status) == 0;
}

static void open_source(struct entry *entry, uid_t uid) {
  const char *source = is(entry->kind, "replace") ? entry->detail : entry->path;
  bool is_open = clone_mount(entry, source);
  /* An NFS server may squash root, and still admit the user of the VMs. */
  if (!is_open && errno == EACCES) {
    setfsuid(uid);
    is_open = clone_mount(entry, source);
    setfsuid(0);
  }
  if (!is_open && errno != ENOENT && errno != ENOTDIR)
    fail("Could not open '%s'", source);
  if (!is_open) {
    entry->real_path = nullptr;
    return;
  }
  struct mount_attr attributes = {
      .attr_set = MOUNT_ATTR_NOSUID | (is(entry->kind, "read") ? MOUNT_ATTR_RDONLY : 0) |
                  (is(entry->detail, "revocable") ? MOUNT_ATTR_NOSYMFOLLOW : 0),
      /* Otherwise, a mount on top of this one would appear on the node. */
      .propagation = MS_PRIVATE,
  };
  if (mount_setattr(entry->tree, "", AT_EMPTY_PATH | AT_RECURSIVE, &attributes, sizeof attributes) != 0)
    fail("mount_setattr %s", source);
}

/* Reads the entries up to "--" or the end, and advances `*words` past them. Must run in the node's file system. */
struct entry *open_entries(char ***words, uid_t uid) {
  size_t count = 0;
  char **word = *words;
  for (; word[0] && !is(word[0], "--"); word += 3, count++)
    if (!word[1] || !word[2]) {
      errno = EINVAL;
      fail("%s", word[0]);
    }
  struct entry *entries = calloc(count + 1, sizeof *entries);
  if (!entries)
    fail("calloc");
  for (size_t i = 0; i < count; i++) {
    struct entry *entry = &entries[i];
    *entry = (struct entry){.kind = (*words)[3 * i], .path = (*words)[3 * i + 1], .detail = (*words)[3 * i + 2]};
    if (is(entry->kind, "read") || is(entry->kind, "write") || is(entry->kind, "replace"))
      open_source(entry, uid);
  }
  *words = word[0] ? word + 1 : word;
  return entries;
}

/*
 * Creates the parents of `path`, and returns true if it is in the root's own tmpfs. Nothing may be created or removed in
 * any other place, because that is a directory of the node.
 */
static bool prepare_parent(const char *path) {
  struct stat root, folder;
  if (stat("/", &root) != 0)
    fail("/");
  folder = root;
  char parent[PATH_MAX];
  snprintf(parent, sizeof parent, "%s", path);
  for (char *slash = strchr(parent + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
    *slash = '\0';
    if (folder.st_dev == root.st_dev)
      mkdir(parent, 0755);
    if (stat(parent, &folder) != 0)
      return false;
    *slash = '/';
  }
  return folder.st_dev == root.st_dev;
}

static void make_folder(const char *path) {
  if (prepare_parent(path) && mkdir(path, 0755) != 0 && errno != EEXIST)
    fail("mkdir %s", path);
}

/* A file that is open stays usable. */
static void remove_file(const char *path) {
  umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW);
  unlink(path);
}

static void make_link(const char *path, const char *destination) {
  if (!prepare_parent(path))
    return;
  remove_file(path);
  if (symlink(destination, path) != 0 && errno != EEXIST)
    fail("symlink %s", path);
}

static bool leads_to_source(const char *path, const struct entry *entry) {
  struct stat status;
  return stat(path, &status) == 0 && status.st_dev == entry->status.st_dev && status.st_ino == entry->status.st_ino;
}

static bool is_read_only(const char *path) {
  struct statvfs status;
  return statvfs(path, &status) == 0 && (status.f_flag & ST_RDONLY);
}

static void attach(const struct entry *entry, const char *path) {
  if (S_ISDIR(entry->status.st_mode))
    make_folder(path);
  else if (prepare_parent(path)) {
    /* The path may still have the file that had this name before a snapshot. */
    remove_file(path);
    if (mknod(path, S_IFREG, 0) != 0)
      fail("mknod %s", path);
  }
  if (move_mount(entry->tree, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH) != 0)
    fail("move_mount %s", path);
}

/* Symlinks stay symlinks, so that /proc/PID/fd shows the same paths as for any other process. */
static void bind_source(const struct entry *entry) {
  const char *real = entry->real_path;
  if (!leads_to_source(real, entry) || (is(entry->kind, "write") && is_read_only(real)))
    attach(entry, real);
  if (!leads_to_source(entry->path, entry))
    make_link(entry->path, real);
}

static void hide(const char *path) {
  char empty[] = "/.empty-XXXXXX";
  struct stat root, status;
  if (stat("/", &root) != 0 || stat(path, &status) != 0 || status.st_dev == root.st_dev)
    return;
  if (!mkdtemp(empty) || chmod(empty, 0755) != 0 || mount(empty, path, nullptr, MS_BIND, nullptr) != 0)
    fail("hiding %s", path);
}

/* Must run in the confined file system, with the umask 022. */
void attach_entries(const struct entry *entry) {
  for (; entry->kind; entry++) {
    const char *kind = entry->kind, *path = entry->path;
    if (entry->real_path && is(kind, "replace"))
      attach(entry, path);
    else if (entry->real_path)
      bind_source(entry);
    else if (is(kind, "hide"))
      hide(path);
    else if (is(kind, "link"))
      make_link(path, entry->detail);
    else if (is(kind, "folder"))
      make_folder(path);
    else if (is(kind, "hugetlbfs")) {
      make_folder(path);
      if (mount("confined", path, "hugetlbfs", MS_NOSUID | MS_NODEV, entry->detail) != 0)
        fail("mounting %s", path);
    } else if (is(kind, "ptmx") && prepare_parent(path) && (mknod(path, S_IFCHR, makedev(5, 2)) != 0 || chmod(path, 0666) != 0))
      fail("mknod %s", path);
  }
}

/* Refuses a process that is not confined, because the PID may have been reused. */
static void enter_root_of(const char *pid) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%s/root", pid);
  int root = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (root < 0)
    fail("the VM has stopped");
  int mounts = open_namespace(pid, "mnt");
  if (is_own_namespace(mounts, "mnt") || !is_own_namespace(open_namespace(pid, "user"), "user")) {
    errno = ESRCH;
    fail("the VM has stopped");
  }
  enter_mount_namespace(mounts);
  /* If the node runs in a chroot, the root of the namespace is not that of the process. */
  if (fchdir(root) != 0 || chroot(".") != 0)
    fail("chroot");
}

int add_to_confined(const char *pid, const char *uid, char **words) {
  struct entry *entries = open_entries(&words, atol(uid));
  enter_root_of(pid);
  umask(022);
  attach_entries(entries);
  return 0;
}

/* Removes those of the files that the process does not have open. The kernel refuses to unmount the others. */
int remove_unused_from_confined(const char *pid, char **paths) {
  enter_root_of(pid);
  for (; *paths; paths++)
    if (umount2(*paths, UMOUNT_NOFOLLOW) == 0 && prepare_parent(*paths))
      unlink(*paths);
  return 0;
}
