/* Declarations shared by the source files of the guard. See docs/decisions/0017-guard-process.md for the design. */
#ifndef RYOKAN_GUARD_H
#define RYOKAN_GUARD_H

#include <stddef.h>
#include <stdint.h>

#define MILLISECOND 1000000LL
#define SECOND 1000000000LL

/* Returns CLOCK_BOOTTIME in nanoseconds. This clock keeps counting while the machine is suspended. */
int64_t now(void);
/* Returns the total time in nanoseconds that the machine has been suspended since boot. */
int64_t time_asleep(void);

/* groups.c: the cgroups of guests, located under the directories passed to `add_group_parent`. */
bool add_group_parent(const char *folder);
/* Kills all processes of the guest. Returns true if none remain. */
bool kill_guest(unsigned vmid);
/* Returns false only if the kernel confirms that the guest has no processes. */
bool guest_has_processes(unsigned vmid);
/* Returns true if no thread of the guest can return to user or guest mode, and a container is off the network. */
bool freeze_guest(unsigned vmid);
void thaw_guest(unsigned vmid);
/* Takes down the network devices of a VM or container, and thaws it. Returns false if it stays frozen. */
bool thaw_unplugged(unsigned vmid);
/* Returns whether this or an earlier guard has frozen the guest. */
bool guest_is_frozen(unsigned vmid);

/* network.c */
/* Takes down the host ends of a guest's network devices, or restores them. `kind` is veth or tap. Returns true on success. */
bool plug_guest(const char *kind, unsigned vmid, bool plugged);
/* Blocks or unblocks the node's NFS traffic, without waiting. Call it until it returns true. */
bool hold_nfs(bool wanted);
/* Returns whether an earlier guard has left NFS blocked. Waits for nft, so it is only for the startup. */
bool is_nfs_held(void);
/* Creates the part of the hold that outlives the guard again. Waits for nft, so it is only for the exit. */
void renew_hold(void);

/* flush.c */
enum flush { FLUSH_NONE, FLUSH_RUNNING, FLUSH_DONE };
/* Starts writing out the page cache, without waiting. No other flush may be running. */
void begin_flush(void);
/* Returns FLUSH_DONE once for each flush that has succeeded. */
enum flush poll_flush(void);

/* watchdog.c */
struct watchdog {
  int fd;
  /* True for the socket that `./ryokan lab` provides in place of a device. It resets a lab node, never the host. */
  bool emulated;
  bool open;
  /* Timeout in seconds, as confirmed by the device. */
  int timeout;
  /* Whether this watchdog caused the last reboot. */
  bool caused_boot;
  char identity[33];
};
/* Arms the watchdog with the given timeout in seconds. Returns nullptr on success, or an error message. */
const char *open_watchdog(struct watchdog *watchdog, const char *path, int timeout);
void feed_watchdog(struct watchdog *watchdog);
/* Disarms the watchdog, so that the machine keeps running without being reset. */
bool close_watchdog(struct watchdog *watchdog);
/* Immediately resets the machine, or the lab node if the watchdog is emulated. */
void reset_now(const struct watchdog *watchdog);

/* enter.c: the subcommand that starts a guest under the control of the guard. */
int enter(int argc, char **argv);

#endif
