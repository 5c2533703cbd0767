/** Carries pings over UDP, with one socket for each link of this node. */
import { createSocket, type Socket } from 'node:dgram';
import { isIpv6 } from '@ryokan/api/ip-syntax.ts';
import { pingPort } from './keys.ts';
import { pingingNode } from './pings.ts';

/** A lost packet needs no handling: the next ping follows in a second, and etcd carries heartbeats too. */
const ignore = (): void => {};

export class PingSockets {
  readonly #sockets = new Map<string, Socket>();
  #addresses: Readonly<Record<string, readonly string[]>> = {};

  /** `receive` returns the response to a packet, if there is one. */
  constructor(
    private readonly node: string,
    private readonly receive: (packet: string) => string | undefined,
  ) {}

  /** Sets the addresses of all nodes. Call it regularly, because a link may get its address late. */
  update(addresses: Readonly<Record<string, readonly string[]>>): void {
    this.#addresses = addresses;
    const own = addresses[this.node] ?? [];
    for (const address of this.#sockets.keys()) if (!own.includes(address)) this.#close(address);
    for (const address of own) if (!this.#sockets.has(address)) this.#open(address);
  }

  send(peer: string, packet: string): void {
    for (const [link, address] of (this.#addresses[peer] ?? []).entries())
      this.#sockets.get(this.#addresses[this.node]?.[link] ?? '')?.send(packet, pingPort, address, ignore);
  }

  #open(address: string): void {
    const socket = createSocket(isIpv6(address) ? 'udp6' : 'udp4');
    this.#sockets.set(address, socket);
    socket.on('error', () => this.#close(address));
    socket.on('message', (packet, sender) => {
      // A node that was removed from the cluster still knows its secret.
      if (!Object.hasOwn(this.#addresses, pingingNode(packet.toString()))) return;
      const response = this.receive(packet.toString());
      if (response !== undefined) socket.send(response, pingPort, sender.address, ignore);
    });
    socket.bind(pingPort, address);
  }

  #close(address: string): void {
    this.#sockets.get(address)?.close();
    this.#sockets.delete(address);
  }
}
