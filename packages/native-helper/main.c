/*
 * Makes the native calls that need a process of their own. setns(2) into a mount or user namespace fails in a
 * multi-threaded process such as Node.js, and a call of crypt(3) can only be cancelled by killing its process.
 *
 * ryokan-helper move-mount FROM-PID SOURCE TO-PID TARGET
 * ryokan-helper unmount PID PATH
 * ryokan-helper idmap-mount PID PATH
 * ryokan-helper confine UID GID VM-GROUP REPORT-FD ENTRY... -- PROGRAM ARGUMENT...
 * ryokan-helper add-to-confined PID UID ENTRY...
 * ryokan-helper remove-unused-from-confined PID PATH...
 * ryokan-helper crypt
 * ryokan-helper clock-error
 * ryokan-helper wake MAC ADDRESS INTERFACE
 * ryokan-helper frames SOURCE-MAC
 * dhcp-lease EVENT: udhcpc passes only the event to its script, so the program name selects this command
 *
 * The program enters file systems that a guest controls. It must not call anything that loads a library or a data file at
 * run time, such as getpwnam(3), iconv(3) or setlocale(3).
 */
#include "helper.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void fail(const char *format, ...) {
  int error = errno;
  va_list values;
  va_start(values, format);
  vfprintf(stderr, format, values);
  va_end(values);
  fprintf(stderr, ": %s\n", strerror(error));
  exit(error == 0 ? 1 : error);
}

int main(int argc, char **argv) {
  if (argc == 2 && strcmp(basename(argv[0]), "dhcp-lease") == 0)
    return apply_dhcp_lease(argv[1]);
  if (argc == 6 && strcmp(argv[1], "move-mount") == 0)
    return move_into_container(argv[2], argv[3], argv[4], argv[5]);
  if (argc == 4 && strcmp(argv[1], "unmount") == 0)
    return unmount_in_container(argv[2], argv[3]);
  if (argc == 4 && strcmp(argv[1], "idmap-mount") == 0)
    return idmap_mount(argv[2], argv[3]);
  if (argc >= 8 && strcmp(argv[1], "confine") == 0)
    return confine(argv + 2);
  if (argc >= 4 && strcmp(argv[1], "add-to-confined") == 0)
    return add_to_confined(argv[2], argv[3], argv + 4);
  if (argc >= 3 && strcmp(argv[1], "remove-unused-from-confined") == 0)
    return remove_unused_from_confined(argv[2], argv + 3);
  if (argc == 2 && strcmp(argv[1], "crypt") == 0)
    return print_crypt_hash();
  if (argc == 2 && strcmp(argv[1], "clock-error") == 0)
    return print_clock_error();
  if (argc == 5 && strcmp(argv[1], "wake") == 0)
    return send_magic_packet(argv[2], argv[3], argv[4]);
  if (argc == 3 && strcmp(argv[1], "frames") == 0)
    return exchange_frames(argv[2]);
  fputs("ryokan-helper: started by the Ryokan daemon; see packages/native-helper/main.c\n", stderr);
  return 2;
}
