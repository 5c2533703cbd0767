/**
 * Bridges of Open vSwitch. Guests are not ports of them: the firewall would not see their packets. They are on a Linux bridge for
 * their VLAN (vlan-bridge.ts), and that has one port in the switch.
 */
import { existsSync } from 'node:fs';
import { run } from '../host/process/exec.ts';
import { deviceMtu, interfaceExists, isBridge } from './bridge.ts';

/** Whether it can be one, as far as the kernel tells without a process: neither a Linux bridge nor hardware, and the switch is there. */
export const isSwitch = (name: string): boolean =>
  interfaceExists('ovs-system') &&
  interfaceExists(name) &&
  !isBridge(name) &&
  !existsSync(`/sys/class/net/${name}/device`);

/** Begins as the devices of guests do, which stay when ifupdown2 loads the network of the host. */
export const switchPort = (bridge: string, tag: number): string => `tapv${tag}${bridge}`.slice(0, 15);

/** Joins a Linux bridge to a VLAN of the switch; 0: to all of them, with their tags. */
export async function connectToSwitch(bridge: string, tag: number, linuxBridge: string): Promise<void> {
  const port = switchPort(bridge, tag);
  const settings = ['type=internal', `mtu_request=${deviceMtu(bridge)}`];
  const vlan = tag === 0 ? [] : [`tag=${tag}`];
  await ovs('--may-exist', 'add-port', bridge, port, ...vlan, '--', 'set', 'Interface', port, ...settings);
  await run('ip', ['link', 'set', 'dev', port, 'master', linuxBridge, 'up']);
}

export const leaveSwitch = (bridge: string, tag: number): Promise<void> =>
  ovs('--if-exists', 'del-port', bridge, switchPort(bridge, tag));

async function ovs(...command: string[]): Promise<void> {
  await run('ovs-vsctl', ['--timeout=10', ...command]);
}
