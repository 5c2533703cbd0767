/**
 * Creates veth pairs for containers. The host end is a bridge port like a tap, and tap.ts changes and removes
 * it. The other end is moved into the container.
 */
import { run } from '../host/process/exec.ts';
import { createBridgePort, type PortOptions, portName } from './tap.ts';

/** Returns the name of the host end, such as `veth100i0` for net0 of container 100. */
export const vethName = (vmid: number, index: number): string => portName('veth', vmid, index);

/**
 * Creates a veth pair and returns the name of the container end, which is still in the host's namespace.
 * Rejects like `createBridgePort`.
 */
export async function createVeth(name: string, options: Omit<PortOptions, 'make'>): Promise<string> {
  const peer = name.replace(/^veth/, 'vetp');
  await createBridgePort(name, {
    ...options,
    make: [`link add dev ${name} mtu ${options.mtu} type veth peer name ${peer} mtu ${options.mtu}`],
  });
  return peer;
}

/** Moves the container end into the network namespace of a process, renames it and brings it up. */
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
