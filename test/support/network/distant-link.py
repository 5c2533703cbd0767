"""Creates the device far0. Packets for 192.0.2.80 return after 150 ms with their addresses swapped, so the servers on
192.0.2.1 answer for that address with a round trip of 300 ms. Other packets vanish, as behind a firewall."""
import asyncio
import fcntl
import os
import socket
import struct

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
FAR = socket.inet_aton('192.0.2.80')

tun = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(tun, TUNSETIFF, struct.pack('16sH', b'far0', IFF_TUN | IFF_NO_PI))
loop = asyncio.new_event_loop()


def reflect():
    packet = bytearray(os.read(tun, 65536))
    if packet[0] >> 4 == 4 and packet[16:20] == FAR:
        packet[12:16], packet[16:20] = FAR, packet[12:16]
        loop.call_later(0.15, os.write, tun, packet)


loop.add_reader(tun, reflect)
print('ready', flush=True)
loop.run_forever()
