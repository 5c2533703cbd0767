/* The state of `ryokan-guard serve`, and the functions that change it. The guard has a single thread. */
#ifndef RYOKAN_GUARD_STATE_H
#define RYOKAN_GUARD_STATE_H

#include "guard.h"

#include <sys/types.h>

#define MAX_GUESTS 8192
#define LINE 131072
#define MAX_CLIENTS 8
#define FEED_INTERVAL SECOND

/*
 * WAITING: no heartbeat has succeeded yet, and the watchdog is not armed.
 * ALIVE: heartbeats are succeeding, and HA guests may run.
 * FROZEN: the deadline has passed. The next heartbeat decides for each HA guest whether it continues or is killed.
 * KILLING: an HA guest may still have processes.
 * IDLE: no HA guest has processes, and none may start until the next successful heartbeat.
 * STOPPING: the machine shuts down without its cluster. Only self-contained guests run, without a network.
 */
enum phase { WAITING, ALIVE, FROZEN, KILLING, IDLE, STOPPING };
static const char *const phase_names[] = {"waiting", "alive", "frozen", "killing", "idle", "stopping"};

/* What happens to a guest at the deadline. HOLD is FREEZE with the node's NFS traffic blocked. */
enum method { KILL = 0, RESET = '!', FREEZE = '*', HOLD = '~' };

/* Why this node starts no HA guest any more. The later cause replaces the earlier one. */
enum resignation { NOT_RESIGNED, DISK_FAILED, FENCE_ORDERED };
static const char *const resignation_names[] = {"", "disk", "fenced"};

/* Whether the page cache may hold writes of a guest to a shared storage. */
enum cache { CLEAN, DIRTY, FLUSHING };

struct guest {
  unsigned vmid;
  enum method method;
  /* Whether it can affect nothing outside this node once its network devices are down. */
  bool is_self_contained;
  /* Whether it ran at the last heartbeat. If it has exited since, its writes may still be queued. */
  bool may_have_writes;
  enum cache cache;
  bool frozen;
  /* In phase FROZEN: its processes or held writes may continue only if no other node has owned it since the freeze. */
  bool needs_proof;
  bool listed;
  /* The next list may have been computed before the announcement, so it does not change this guest. */
  bool announced;
  bool kill_pending;
};

struct stream {
  int fd;
  size_t length;
  char text[LINE];
};

extern enum phase phase;
extern struct guest guests[MAX_GUESTS];
extern size_t guest_count;
/* Whether the daemon has sent the list of HA guests. */
extern bool has_guest_list;
extern struct watchdog watchdog;
extern const char *watchdog_path;
extern const char *watchdog_problem;
extern int watchdog_timeout;
/* Applies to heartbeats that state no deadline. */
extern int64_t default_deadline;
/* HA guests may run until this time. */
extern int64_t expires_at;
/* Send time of the last successful heartbeat. */
extern int64_t last_sent;
/* Heartbeats sent before this time are ignored, because HA guests have since been killed or the machine was suspended. */
extern int64_t not_before;
extern int64_t last_fed;
/* The machine is reset at this time if an HA guest is still running. */
extern int64_t reset_at;
/* In phase FROZEN: the time by which the guests that were taken over must have exited, or 0. */
extern int64_t exit_by;
/* In phase FROZEN: no guest continues, so the phase ends when the killed guests have exited. */
extern bool is_fenced_after_exit;
/* Set when the host may still hold pending writes of a killed guest. Only a reset discards them. */
extern bool must_reset;
/* Set while NFS traffic must be blocked. Only a thaw or a reset ends that. */
extern bool must_hold;
/* In phase FROZEN: whether all kills and the hold have taken effect. */
extern bool is_contained;
/* Beginning and end of the last freeze, for the status. While it lasts, its end is the present. */
extern int64_t frozen_at;
extern int64_t frozen_until;
extern enum resignation resignation;
extern bool is_shutting_down;
extern bool is_realtime;
extern bool is_locked;
extern char **heartbeat_command;
extern pid_t heartbeat;
extern int to_heartbeat;
extern struct stream from_heartbeat;
extern struct stream clients[MAX_CLIENTS];
/* State of a pending `end` request: the waiting client and the deadline. */
extern int ending_client;
extern bool is_ending;
extern int64_t ending_until;

/* streams.c */
bool receive(struct stream *stream);
char *next_line(struct stream *stream, char *line);

/* heartbeat.c */
void kill_heartbeat(void);
void send_to_heartbeat(const char *line, size_t length);
__attribute__((format(printf, 1, 2))) void log_line(const char *format, ...);
void send_guest_list(void);
void start_heartbeat(void);
void watch_heartbeat(void);

/* guests.c */
struct guest *find_guest(unsigned vmid);
struct guest *add_guest(unsigned vmid);
void for_each_vmid(char *list, void (*visit)(unsigned vmid, const char *suffix));
void announce_guest(unsigned vmid, const char *suffix);
void mark_for_kill(unsigned vmid, const char *suffix);
bool any_kill_pending(void);
bool any_running(void);
bool queues_writes(const struct guest *guest);
bool can_freeze(const struct guest *guest);
bool is_active(const struct guest *guest);
void set_guests(char *list);

/* fencing.c */
void begin_killing(const char *reason, int64_t latest);
void advance_reset(void);
void continue_killing(void);
void freeze_guests(void);
void expire(const char *reason, int64_t latest);
void adopt_frozen_guests(void);
void kill_all(const char *reason);
void abandon(void);
bool arm_watchdog(void);
void become_alive(void);

/* shutdown.c */
void begin_stopping(void);
void continue_stopping(void);

/* resignation.c */
void resign(enum resignation cause);
void release_guests(long long revision);

/* messages.c */
void handle_heartbeat_line(char *line);
void apply_unread_limits(void);

/* requests.c */
void close_client(struct stream *client);
void finish_end(bool confirmed);
void handle_request(struct stream *client, char *line);
void accept_client(int listener);

#endif
