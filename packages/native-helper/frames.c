/*
 * Broadcasts and receives the Ethernet frames that probe a VNet. A line "DEVICE SIZE TEXT" on stdin sends a frame, and each
 * received frame is printed in the same form. An empty line is echoed after the frames that have arrived before it.
 */
#include "helper.h"

#include <arpa/inet.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define TEXT_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-./"
enum { max_text = 99, max_payload = 65535, max_batch = 20000, lifetime_seconds = 120 };

/* A frame that cannot be sent is not an error here: the other nodes report that it is missing. */
static void send_frame(int sock, unsigned long long source, const char *line) {
  static unsigned char frame[ETH_HLEN + max_payload];
  char device[IF_NAMESIZE];
  unsigned size;
  memset(frame, 0, ETH_HLEN + max_text + 1);
  if (sscanf(line, "%15s %u %99s", device, &size, (char *)frame + ETH_HLEN) != 3 || size > max_payload)
    return;
  struct sockaddr_ll to = {
      .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_802_EX1), .sll_ifindex = (int)if_nametoindex(device)};
  memset(frame, 0xff, ETH_ALEN);
  for (int i = 0; i < ETH_ALEN; i++)
    frame[ETH_ALEN + i] = (unsigned char)(source >> 8 * (ETH_ALEN - 1 - i));
  memcpy(frame + 2 * ETH_ALEN, &to.sll_protocol, 2);
  sendto(sock, frame, ETH_HLEN + size, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof to);
}

/* Guests can send these frames too, so only harmless characters are printed. */
static void print_frames(int sock) {
  for (int count = 0; count < max_batch; count++) {
    char frame[ETH_HLEN + max_text + 1] = {0}, device[IF_NAMESIZE];
    struct sockaddr_ll from = {0};
    socklen_t length = sizeof from;
    ssize_t size = recvfrom(sock, frame, sizeof frame - 1, MSG_DONTWAIT | MSG_TRUNC, (struct sockaddr *)&from, &length);
    if (size < 0)
      return;
    const char *text = frame + ETH_HLEN;
    if (if_indextoname((unsigned)from.sll_ifindex, device))
      printf("%s %zd %.*s\n", device, size - ETH_HLEN, (int)strspn(text, TEXT_CHARACTERS), text);
  }
}

int exchange_frames(const char *source_mac) {
  int sock = socket(AF_PACKET, SOCK_RAW, htons(ETH_P_802_EX1));
  if (sock < 0)
    fail("socket");
  /* All nodes send into all VNets at the same time. */
  int buffer_bytes = 16 << 20;
  setsockopt(sock, SOL_SOCKET, SO_RCVBUFFORCE, &buffer_bytes, sizeof buffer_bytes);
  setsockopt(sock, SOL_SOCKET, SO_SNDBUFFORCE, &buffer_bytes, sizeof buffer_bytes);
  /* poll(2) does not see buffered lines. */
  setvbuf(stdin, nullptr, _IONBF, 0);
  alarm(lifetime_seconds);
  struct pollfd inputs[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = sock, .events = POLLIN}};
  while (poll(inputs, 2, -1) > 0) {
    char line[256];
    print_frames(sock);
    if (inputs[0].revents) {
      if (!fgets(line, sizeof line, stdin))
        return 0;
      if (line[0] == '\n')
        putchar('\n');
      else
        send_frame(sock, strtoull(source_mac, nullptr, 16), line);
    }
    fflush(stdout);
  }
  fail("poll");
}
