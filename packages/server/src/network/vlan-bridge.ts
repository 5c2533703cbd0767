/**
 * Provides guest VLANs on bridges that are not VLAN-aware. Each VLAN gets its own bridge (such as `vmbr0v5`),
 * which is connected to VLAN devices on the physical ports or to an Open vSwitch port. With Open vSwitch,
 * VLAN 0 is used for untagged guests. A VLAN bridge is created when the first guest interface joins the VLAN,
 * and removed when the last interface leaves.
 */
import { readdirSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../host/process/exec.ts';
import { bridgePorts, deviceAttribute, deviceMtu, interfaceExists, interfaces, isBridge } from './bridge.ts';
import { connectToSwitch, isOvsBridge, leaveSwitch, switchPort } from './open-vswitch.ts';
import { vlanBridgeAlias, vlanBridgeCommands, vlanBridgeName, vlanDevice } from './tap-plan.ts';

/**
 * Returns the name of the bridge for a VLAN, creating the bridge if it does not exist. Rejects with
 * RyokanError 'unsupported' or 'failed'.
 */
export async function ensureVlanBridge(bridge: string, tag: number): Promise<string> {
  const name = vlanBridgeName(bridge, tag);
  if (name === undefined) {
    throw new RyokanError(
      'unsupported',
      msg`[network.vlanNameTooLong] tag=${tag}: the name of bridge '${bridge}' is too long to create a bridge for this VLAN. Make the bridge VLAN-aware (bridge-vlan-aware yes)`,
    );
  }
  if (isBridge(name)) return name;
  if (isOvsBridge(bridge)) return createOnSwitch(name, { bridge, tag });
  const uplinks = bridgePorts(bridge).filter(isUplink);
  if (uplinks.length === 0) {
    throw new RyokanError(
      'unsupported',
      msg`[network.vlanNoPort] tag=${tag}: bridge '${bridge}' has no physical port to send VLAN ${tag} through and is not VLAN-aware. Make it VLAN-aware (bridge-vlan-aware yes), or remove the VLAN tag`,
      { context: { bridge, tag } },
    );
  }
  // A VLAN device on an uplink takes the frames before they reach one on the bridge.
  const own = (await interfaces()).find(
    ({ vlan, master, addresses }) =>
      vlan?.parent === bridge &&
      vlan.tag === tag &&
      vlan.protocol === '802.1q' &&
      (master !== undefined || addresses.some(({ scope }) => scope === 'global')),
  );
  if (own)
    throw new RyokanError(
      'state',
      msg`[network.vlanOfNode] tag=${tag}: the node's interface ${own.name} is in VLAN ${tag} of bridge '${bridge}', and a guest in that VLAN would disconnect it. Make the bridge VLAN-aware (bridge-vlan-aware yes)`,
      { context: { bridge, tag } },
    );
  const options = { uplinks, mtu: deviceMtu(bridge), alias: vlanBridgeAlias(bridge, tag) };
  try {
    await run('ip', ['-batch', '-'], { input: `${vlanBridgeCommands(bridge, tag, options).join('\n')}\n` });
  } catch (cause) {
    // Another guest that is starting concurrently may have created the bridge first.
    if (isBridge(name) && bridgePorts(name).length === uplinks.length) return name;
    await removeVlanDevices(name, { bridge, tag });
    throw vlanError(bridge, tag, cause);
  }
  return name;
}

async function createOnSwitch(name: string, vlan: VlanOfBridge): Promise<string> {
  const { bridge, tag } = vlan;
  const options = { uplinks: [], mtu: deviceMtu(bridge), alias: vlanBridgeAlias(bridge, tag) };
  try {
    await run('ip', ['-batch', '-'], { input: `${vlanBridgeCommands(bridge, tag, options).join('\n')}\n` });
    await connectToSwitch(bridge, tag, name);
  } catch (cause) {
    if (isBridge(name) && bridgePorts(name).length > 0) return name;
    await removeVlanDevices(name, vlan).catch(() => {});
    throw vlanError(bridge, tag, cause);
  }
  return name;
}

/** Removes VLAN bridges that are no longer used by any guest. */
export async function removeUnusedVlanBridges(): Promise<void> {
  for (const name of readdirSync('/sys/class/net')) {
    const vlan = vlanBridgeOf(name);
    if (!vlan || bridgePorts(name).some((port) => !isUplink(port))) continue;
    await removeVlanDevices(name, vlan);
  }
}

interface VlanOfBridge {
  readonly bridge: string;
  readonly tag: number;
}

/**
 * Returns the parent bridge and VLAN tag of a bridge created by `ensureVlanBridge`, or undefined for any
 * other device.
 */
export function vlanBridgeOf(name: string): VlanOfBridge | undefined {
  const [, tag, bridge] = /^ryokan vlan (\d+) of (\S+)$/.exec(deviceAttribute(name, 'ifalias') ?? '') ?? [];
  return tag === undefined || bridge === undefined ? undefined : { bridge, tag: Number(tag) };
}

/**
 * Reconnects the VLAN bridges after the ports of their parent bridges have changed. Returns one message per
 * updated VLAN bridge.
 */
export async function refreshVlanBridges(): Promise<AnyText[]> {
  const changed: AnyText[] = [];
  for (const name of readdirSync('/sys/class/net')) {
    const vlan = vlanBridgeOf(name);
    if (vlan && isOvsBridge(vlan.bridge)) {
      const port = switchPort(vlan.bridge, vlan.tag);
      if (bridgePorts(name).includes(port)) continue;
      await connectToSwitch(vlan.bridge, vlan.tag, name);
      changed.push(reconnected(vlan, [port]));
    }
    if (!vlan || !isBridge(vlan.bridge)) continue;
    const uplinks = bridgePorts(vlan.bridge).filter(isUplink);
    const wanted = new Map(uplinks.map((uplink) => [vlanDevice(uplink, vlan.tag), uplink]));
    const present = bridgePorts(name).filter(isUplink);
    const lines = [
      ...present.filter((port) => !wanted.has(port)).map((port) => `link delete dev ${port}`),
      ...[...wanted]
        .filter(([device]) => !present.includes(device))
        .flatMap(([device, uplink]) => [
          ...(interfaceExists(device)
            ? []
            : [`link add link ${uplink} name ${device} type vlan id ${vlan.tag}`]),
          `link set dev ${device} master ${name} up`,
        ]),
    ];
    if (lines.length === 0) continue;
    await run('ip', ['-batch', '-'], { input: `${lines.join('\n')}\n` });
    changed.push(reconnected(vlan, uplinks));
  }
  return changed;
}

const reconnected = ({ bridge, tag }: VlanOfBridge, ports: readonly string[]): AnyText =>
  msg`[network.vlanReconnected] VLAN ${tag} of ${bridge} connected to ${ports.join(' ')}`;

async function removeVlanDevices(name: string, { bridge, tag }: VlanOfBridge): Promise<void> {
  if (isOvsBridge(bridge)) await leaveSwitch(bridge, tag);
  const uplinks = bridgePorts(bridge).filter(isUplink);
  // A VLAN device outside the VLAN bridge belongs to the host, and may carry its management address.
  const ports = isBridge(name) ? bridgePorts(name) : [];
  const devices = uplinks.map((uplink) => vlanDevice(uplink, tag)).filter((device) => ports.includes(device));
  for (const device of [...devices, name]) {
    if (interfaceExists(device)) await run('ip', ['link', 'delete', 'dev', device], { okCodes: [0, 1] });
  }
}

function vlanError(bridge: string, tag: number, cause: unknown): RyokanError {
  const reason = cause instanceof ExecError ? cause.stderr.trim().split('\n')[0] : String(cause);
  const missing = /Unknown device type|Operation not supported/.test(reason ?? '');
  return missing
    ? new RyokanError(
        'unsupported',
        msg`[network.vlanUnsupported] tag=${tag}: this kernel has no VLAN devices (module 8021q). Bridge '${bridge}' needs them because it is not VLAN-aware`,
        { context: { bridge, tag }, cause },
      )
    : new RyokanError(
        'failed',
        msg`[network.vlanBridgeFailed] the bridge for VLAN ${tag} of '${bridge}' could not be created: ${reason ?? ''}`,
        {
          context: { bridge, tag },
          cause,
        },
      );
}

/** Returns true if the port connects to the outside network rather than to a guest or a VNet. */
export function isUplink(port: string): boolean {
  return !/^(tap|veth|fwpr|fwln|ifb)\d|^pr_/.test(port);
}
