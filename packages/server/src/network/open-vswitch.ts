/**
 * Connects guests to Open vSwitch bridges. Guests are not attached directly, because the firewall would not
 * see their packets. They join a Linux bridge for their VLAN (vlan-bridge.ts), which has one port on the
 * switch.
 */
import { existsSync } from 'node:fs';
import { run } from '../host/process/exec.ts';
import { deviceMtu, interfaceExists, isBridge } from './bridge.ts';

/**
 * Returns true if the interface appears to be an Open vSwitch bridge, without spawning a process. That is
 * assumed if Open vSwitch is active and the interface is neither a Linux bridge nor physical.
 */
export const isOvsBridge = (name: string): boolean =>
  interfaceExists('ovs-system') &&
  interfaceExists(name) &&
  !isBridge(name) &&
  !existsSync(`/sys/class/net/${name}/device`);

/**
 * Returns the name of the switch port for a VLAN. The `tap` prefix makes ifupdown2 keep the port on reload,
 * like a guest device.
 */
export const switchPort = (bridge: string, tag: number): string => `tapv${tag}${bridge}`.slice(0, 15);

/** Connects a Linux bridge to a VLAN of the switch. A `tag` of 0 trunks all VLANs. */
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
