#define _GNU_SOURCE
#include <sys/types.h>

/* main.c */
/* Prints the message and the description of errno to stderr, and exits with errno as the status. */
[[noreturn]] void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* namespaces.c */
int open_namespace(const char *pid, const char *kind);
bool is_own_namespace(int namespace, const char *kind);
void enter_mount_namespace(int namespace);
void become_root_of(int user_namespace);

/* mounts.c */
int move_into_container(const char *from_pid, const char *source, const char *to_pid, const char *target);
int unmount_in_container(const char *pid, const char *path);
int idmap_mount(const char *pid, const char *path);

/* confine.c */
int confine(char **words);

/* confined-root.c */
struct entry;
struct entry *open_entries(char ***words, uid_t uid);
void attach_entries(const struct entry *entries);
int add_to_confined(const char *pid, const char *uid, char **words);
int remove_unused_from_confined(const char *pid, char **paths);

/* dhcp-lease.c */
int apply_dhcp_lease(const char *event);

/* crypt.c */
int print_crypt_hash(void);

/* frames.c */
int exchange_frames(const char *source_mac);

/* host.c */
int print_clock_error(void);
int send_magic_packet(const char *mac, const char *address, const char *interface);
