/**
 * Pairs of virtual network interfaces: the host's end is a port of the bridge, as a tap is (tap.ts changes and removes
 * it); the other end becomes the container's.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../host/process/exec.ts';
import { makePort, type PortOptions } from './tap.ts';

/** Longest interface name: IFNAMSIZ less its closing zero. */
const nameLimit = 15;

/** `veth100i0` is the host's end of net0 of container 100. */
export function vethName(vmid: number, index: number): string {
  const name = `veth${vmid}i${index}`;
  if (name.length > nameLimit) {
    throw new RyokanError(
      'parameter',
      msg(
        'network.vmidTooLong',
      )`VMID ${vmid} is too long for the network device net${index}: '${name}' has more than 15 characters.`,
    );
  }
  return name;
}

/** Makes a pair; returns the name of the container's end, still on the host. Rejects as makePort does. */
export async function createVeth(name: string, options: Omit<PortOptions, 'make'>): Promise<string> {
  const peer = name.replace(/^veth/, 'vetp');
  await makePort(name, {
    ...options,
    make: [`link add dev ${name} mtu ${options.mtu} type veth peer name ${peer} mtu ${options.mtu}`],
  });
  return peer;
}

/** Gives the container's end to the network of a process, under the name that it has there, and takes it up. */
export async function moveIntoContainer(
  device: string,
  pid: number,
  netDevice: { readonly name: string; readonly hwaddr?: string | undefined },
): Promise<void> {
  const address = netDevice.hwaddr === undefined ? [] : ['address', netDevice.hwaddr];
  await run('ip', ['link', 'set', 'dev', device, ...address]);
  await run('ip', ['link', 'set', 'dev', device, 'netns', String(pid), 'name', netDevice.name]);
  await run('nsenter', ['--target', String(pid), '--net', 'ip', 'link', 'set', 'dev', netDevice.name, 'up']);
}
