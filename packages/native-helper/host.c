/* Calls on the host for which Node.js has no interface. */
#include "helper.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/timex.h>

/* Prints the upper bound of the clock's error in microseconds. With no mode set, adjtimex(2) changes nothing. */
int print_clock_error(void) {
  struct timex clock = {0};
  if (adjtimex(&clock) < 0)
    fail("adjtimex");
  printf("%ld\n", (long)clock.maxerror);
  return 0;
}

/* Sends six bytes 0xff and 16 copies of the MAC address to the discard port. `interface` may be empty. */
int send_magic_packet(const char *mac, const char *address, const char *interface) {
  unsigned char packet[17][6];
  unsigned char *first = packet[1];
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(9)};
  errno = EINVAL;
  if (sscanf(mac, "%hhx:%hhx:%hhx:%hhx:%hhx:%hhx", first, first + 1, first + 2, first + 3, first + 4, first + 5) != 6)
    fail("%s", mac);
  if (inet_pton(AF_INET, address, &to.sin_addr) != 1)
    fail("%s", address);
  memset(packet[0], 0xff, 6);
  for (int copy = 2; copy < 17; copy++)
    memcpy(packet[copy], first, 6);

  int on = 1;
  int sender = socket(AF_INET, SOCK_DGRAM, 0);
  if (sender < 0 || setsockopt(sender, SOL_SOCKET, SO_BROADCAST, &on, sizeof on) < 0)
    fail("socket");
  if (*interface && setsockopt(sender, SOL_SOCKET, SO_BINDTODEVICE, interface, strlen(interface) + 1) < 0)
    fail("%s", interface);
  if (sendto(sender, packet, sizeof packet, 0, (struct sockaddr *)&to, sizeof to) < 0)
    fail("%s", address);
  return 0;
}
