/*
 * Mount operations that no Debian 12 tool offers. mount(8) needs a source path, which does not exist in the container's
 * namespace, and cannot ID-map a mount. umount(8) looks for its own process in the container's /proc.
 */
#include "helper.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

enum { USER_NAMESPACE_FD = 3 };
static const unsigned clone_tree = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE;

/* Creates a directory and its missing parents. */
static void make_directories(const char *target) {
  char path[PATH_MAX] = "";
  size_t length = 0;
  for (const char *name = target; *(name += strspn(name, "/")) != '\0';) {
    size_t name_length = strcspn(name, "/");
    if (length + 1 + name_length >= sizeof path) {
      errno = ENAMETOOLONG;
      fail("the folder %s cannot be made", target);
    }
    path[length++] = '/';
    memcpy(path + length, name, name_length);
    length += name_length;
    name += name_length;
    struct stat status;
    bool is_directory = stat(path, &status) == 0 && S_ISDIR(status.st_mode);
    if (!is_directory && mkdir(path, 0777) != 0)
      fail("the folder %s cannot be made", path);
  }
}

/*
 * Attaches a clone of the mount that `from_pid` sees at `source` to `target` in the mount namespace of `to_pid`.
 *
 * The mount namespace is unshared first, because the kernel locks mount restrictions (read-only, nodev, nosuid) only when
 * mounts are copied into a namespace owned by another user namespace. Otherwise, the container's root could lift them (see
 * mount_namespaces(7)). Directories are created as the container's root, so a symlink in the tree cannot reach anything that
 * this user could not already modify.
 */
int move_into_container(const char *from_pid, const char *source, const char *to_pid, const char *target) {
  int source_mounts = open_namespace(from_pid, "mnt");
  int container_mounts = open_namespace(to_pid, "mnt");
  int container_users = open_namespace(to_pid, "user");
  bool is_privileged = is_own_namespace(container_users, "user");
  enter_mount_namespace(source_mounts);
  if (!is_privileged) {
    become_root_of(container_users);
    if (unshare(CLONE_NEWNS) != 0)
      fail("unshare");
  }
  int tree = open_tree(AT_FDCWD, source, clone_tree);
  if (tree < 0)
    fail("open_tree %s", source);
  enter_mount_namespace(container_mounts);
  umask(022);
  make_directories(target);
  if (move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) != 0)
    fail("move_mount %s", target);
  return 0;
}

/* Does not follow a symlink in the last path component. Exits with EBUSY if the mount is in use. */
int unmount_in_container(const char *pid, const char *path) {
  enter_mount_namespace(open_namespace(pid, "mnt"));
  if (umount2(path, UMOUNT_NOFOLLOW) != 0)
    fail("umount %s", path);
  return 0;
}

/*
 * Replaces a mount with an ID-mapped clone, because the kernel can only ID-map a mount that is not attached yet. File
 * descriptor 3 is the user namespace that defines the mapping.
 */
int idmap_mount(const char *pid, const char *path) {
  enter_mount_namespace(open_namespace(pid, "mnt"));
  int tree = open_tree(AT_FDCWD, path, clone_tree);
  if (tree < 0)
    fail("open_tree");
  struct mount_attr attributes = {.attr_set = MOUNT_ATTR_IDMAP, .userns_fd = USER_NAMESPACE_FD};
  if (mount_setattr(tree, "", AT_EMPTY_PATH | AT_RECURSIVE, &attributes, sizeof attributes) != 0)
    fail("mount_setattr");
  if (umount2(path, MNT_DETACH) != 0)
    fail("umount");
  if (move_mount(tree, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH) != 0)
    fail("move_mount");
  return 0;
}
