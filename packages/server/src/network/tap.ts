/**
 * Manages tap devices, the host side of guest network devices. They are owned by the guest user, so QEMU can
 * open them without privileges.
 */
import { chmodSync, existsSync, readFileSync, statSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../host/process/exec.ts';
import { deviceMtu, interfaceExists, isBridge } from './bridge.ts';
import { isOvsBridge } from './open-vswitch.ts';
import { isolatesPorts, isolationCommand, isVnet } from './sdn/runtime/vnet-group.ts';
import { assertDeviceNotForeign, isOwnDevice, ownerAlias, portMac } from './tap-owner.ts';
import {
  portVlanCommands,
  shapeCommands,
  shaperName,
  type TapSettings,
  unshapeCommands,
} from './tap-plan.ts';
import { ensureVlanBridge, removeUnusedVlanBridges } from './vlan-bridge.ts';

export type { TapSettings };

/** Maximum interface name length, which is IFNAMSIZ minus the terminating NUL. */
const maxNameLength = 15;

/** The user or group that may open the device. Anyone who can open a multi-queue tap receives a share of its packets. */
type TapOwner = { readonly uid: number } | { readonly gid: number };

export interface TapOptions extends TapSettings {
  /** Data directory of the owning node. See tap-owner.ts. */
  readonly dataDir: string;
  /** If omitted or 1, the bridge's MTU is used. */
  readonly mtu?: number | undefined;
  /** Create a multi-queue tap, which QEMU opens once per queue. */
  readonly multiQueue?: boolean | undefined;
}

/** Returns the tap name for a network device, such as `tap100i0` for net0 of guest 100. */
export const tapName = (vmid: number, index: number): string => portName('tap', vmid, index);

/** Returns the name of the host side of a network device. Throws if the name is too long for the kernel. */
export function portName(kind: 'tap' | 'veth', vmid: number, index: number): string {
  const name = `${kind}${vmid}i${index}`;
  if (name.length > maxNameLength) {
    throw new RyokanError(
      'parameter',
      msg`[network.vmidTooLong] VMID ${vmid} is too long for the network device net${index}: '${name}' has more than 15 characters`,
    );
  }
  return name;
}

/**
 * Creates a tap, attaches it to its bridge and VLAN, applies its rate limit and brings it up. A leftover tap
 * with the same name is replaced. Its firewall rules must already be loaded. Rejects like `createBridgePort`.
 */
export async function createTap(name: string, options: TapOptions & TapOwner): Promise<void> {
  const { bridge } = options;
  const owner = 'uid' in options ? `user ${options.uid}` : `group ${options.gid}`;
  assertBridgeExists(bridge);
  const mtu = options.mtu === undefined || options.mtu === 1 ? deviceMtu(bridge) : options.mtu;
  const make = [`tuntap add dev ${name} mode tap ${owner}${options.multiQueue ? ' multi_queue' : ''}`];
  ensureTunAccessible();
  await createBridgePort(name, { ...options, mtu, make });
}

export interface PortOptions extends TapSettings {
  /** Data directory of the owning node. See tap-owner.ts. */
  readonly dataDir: string;
  readonly mtu: number;
  /** `ip -batch` commands that create the device. */
  readonly make: readonly string[];
  /** Leave the device down, like an unplugged cable. */
  readonly down?: boolean;
}

/**
 * Creates the host side of a network device and attaches it to its bridge. Without a VLAN or rate limit, this
 * takes a single `ip` process. Nothing is left behind on failure. Rejects with RyokanError:
 * - 'not-found' if the bridge does not exist.
 * - 'state' if another node's guest uses a device with that name.
 * - 'unsupported' if the kernel lacks a feature.
 * - 'failed' otherwise.
 */
export async function createBridgePort(name: string, options: PortOptions): Promise<void> {
  const { bridge, dataDir, mtu } = options;
  assertBridgeExists(bridge);
  assertDeviceNotForeign(name, dataDir);
  const port = await portOf(options);
  const isolation = isolationCommands(name, bridge);
  const simple = !port.vlanAware && !options.rate && isolation.length === 0;
  const up = options.down ? '' : ' up';
  const lines = [
    ...[name, shaperName(name)].filter(interfaceExists).map((device) => `link delete dev ${device}`),
    ...options.make,
    `link set dev ${name} alias ${JSON.stringify(ownerAlias(dataDir))}`,
    `link set dev ${name} address ${portMac(dataDir)}`,
    `link set dev ${name} mtu ${mtu} master ${port.bridge}${simple ? up : ''}`,
    ...isolation,
  ];
  try {
    await batch('ip', lines);
    if (port.vlanAware) await batch('bridge', portVlanCommands(name, options));
    if (options.rate) await shape(name, options.rate);
    if (!simple && !options.down) await run('ip', ['link', 'set', 'dev', name, 'up']);
  } catch (cause) {
    await removeTap(name, dataDir);
    if (cause instanceof RyokanError) throw cause;
    throw new RyokanError(
      'failed',
      msg`[network.portFailed] the network device ${name} could not be created on bridge '${bridge}': ${firstLine(cause)}`,
      {
        context: { bridge, tap: name },
        cause,
      },
    );
  }
}

/**
 * Changes the bridge, VLANs and rate limit of a tap in use, transparently to the guest. Omitted settings are
 * reset to no tag and no limit. Rejects like `createTap`, in which case the change may be partially applied.
 */
export async function configureTap(name: string, settings: TapSettings): Promise<void> {
  assertBridgeExists(settings.bridge);
  if (!interfaceExists(name))
    throw new RyokanError('not-found', msg`[network.noPort] network device ${name} does not exist`);
  try {
    await connectPort(name, settings, true);
    await unshape(name);
    if (settings.rate) await shape(name, settings.rate);
  } catch (cause) {
    if (cause instanceof RyokanError) throw cause;
    throw new RyokanError(
      'failed',
      msg`[network.portNotChanged] the network device ${name} could not be changed: ${firstLine(cause)}`,
      {
        context: { bridge: settings.bridge, tap: name },
        cause,
      },
    );
  }
  await removeUnusedVlanBridges();
}

/** Attaches a device to a bridge and its VLANs. Rejects with iproute2's error, or like `ensureVlanBridge`. */
export async function connectPort(
  name: string,
  settings: Omit<TapSettings, 'rate'>,
  up: boolean,
): Promise<void> {
  const port = await portOf(settings);
  // Keep the device down during the change. A new bridge port starts in VLAN 1, so packets could otherwise
  // leak into the wrong VLAN.
  await batch('ip', [
    `link set dev ${name} down`,
    `link set dev ${name} master ${port.bridge}`,
    ...isolationCommands(name, settings.bridge),
  ]);
  if (port.vlanAware) await batch('bridge', portVlanCommands(name, settings));
  if (up) await setTapLink(name, true);
}

const isolationCommands = (port: string, bridge: string): string[] =>
  isolatesPorts(bridge) ? [isolationCommand(port, true)] : [];

/** Sets the host side up or down. The guest's packets are dropped while it is down. */
export async function setTapLink(name: string, up: boolean): Promise<void> {
  await run('ip', ['link', 'set', 'dev', name, up ? 'up' : 'down']);
}

/** Removes a tap and its helper devices. Does nothing if it does not exist or belongs to another node. */
export async function removeTap(name: string, dataDir: string): Promise<void> {
  const devices = [name, shaperName(name)].filter(interfaceExists);
  if (devices.length === 0 || !isOwnDevice(name, dataDir)) return;
  for (const device of devices) {
    try {
      await run('ip', ['link', 'delete', 'dev', device]);
    } catch (error) {
      // Ignore the error if the device has disappeared in the meantime because QEMU exited.
      if (interfaceExists(device)) throw error;
    }
  }
  await removeUnusedVlanBridges();
}

/** Throws RyokanError 'not-found' if the bridge does not exist on this node. */
export function assertBridgeExists(bridge: string): void {
  if (isBridge(bridge) || isOvsBridge(bridge)) return;
  const text = interfaceExists(bridge)
    ? msg`[network.notBridge] '${bridge}' is not a bridge on this node. Choose another bridge`
    : msg`[network.noBridge] bridge '${bridge}' does not exist on this node. Create it, or choose another bridge`;
  throw new RyokanError('not-found', text, { context: { bridge } });
}

/** Returns the bridge to attach the tap to and whether the port needs VLAN settings there. */
async function portOf(settings: TapSettings): Promise<{ bridge: string; vlanAware: boolean }> {
  const { bridge, tag, trunks } = settings;
  if (isVlanAware(bridge)) return { bridge, vlanAware: true };
  if ((tag || trunks) && isVnet(bridge))
    throw new RyokanError(
      'unsupported',
      msg`[sdnNode.notVlanAware] VNet '${bridge}' is not VLAN-aware. Remove the VLAN tag and trunks from the network device`,
      { context: { bridge } },
    );
  const onSwitch = isOvsBridge(bridge);
  if (trunks && onSwitch)
    throw new RyokanError(
      'unsupported',
      msg`[network.trunksOnSwitch] trunks=${trunks}: on the Open vSwitch bridge '${bridge}', a guest is in one VLAN (tag) or in all of them. Remove the trunks`,
      { context: { bridge } },
    );
  if (trunks) {
    throw new RyokanError(
      'unsupported',
      msg`[network.trunksNeedVlanAware] trunks=${trunks}: bridge '${bridge}' is not VLAN-aware. Make it VLAN-aware (bridge-vlan-aware yes), or remove the trunks`,
      { context: { bridge } },
    );
  }
  return {
    bridge: tag || onSwitch ? await ensureVlanBridge(bridge, tag ?? 0) : bridge,
    vlanAware: false,
  };
}

/**
 * Returns true if VLAN filtering is enabled on the bridge, and false if it is off or the kernel does not
 * support it.
 */
export function isVlanAware(bridge: string): boolean {
  const file = `/sys/class/net/${bridge}/bridge/vlan_filtering`;
  return existsSync(file) && readFileSync(file, 'utf8').trim() === '1';
}

async function shape(name: string, rate: number): Promise<void> {
  const shaper = shaperName(name);
  try {
    if (!interfaceExists(shaper)) await run('ip', ['link', 'add', 'name', shaper, 'type', 'ifb']);
    await run('ip', ['link', 'set', 'dev', shaper, 'up']);
    await batch('tc', shapeCommands(name, rate));
  } catch (cause) {
    throw new RyokanError(
      'unsupported',
      msg`[network.rateUnsupported] rate=${rate}: the rate limit of ${name} could not be set. The kernel needs the modules ifb, sch_tbf, sch_ingress, cls_u32 and act_mirred: ${firstLine(cause)}`,
      { context: { tap: name }, cause },
    );
  }
}

async function unshape(name: string): Promise<void> {
  const shaper = shaperName(name);
  if (!interfaceExists(shaper)) return;
  for (const line of unshapeCommands(name)) await run('tc', line.split(' '), { okCodes: [0, 1, 2] });
  await run('ip', ['link', 'delete', 'dev', shaper]);
}

async function batch(program: 'ip' | 'bridge' | 'tc', lines: readonly string[]): Promise<void> {
  await run(program, ['-batch', '-'], { input: `${lines.join('\n')}\n` });
}

function firstLine(cause: unknown): string {
  return (cause instanceof ExecError ? cause.stderr.trim().split('\n')[0] : undefined) ?? String(cause);
}

const tunDevice = '/dev/net/tun';

/**
 * Sets /dev/net/tun to mode 0666, as udev does on Debian. Without udev only root can open it, and QEMU does
 * not run as root. This is safe because the kernel lets a process attach only to interfaces that it owns.
 */
function ensureTunAccessible(): void {
  const { mode } = statSync(tunDevice);
  if ((mode & 0o006) !== 0o006) chmodSync(tunDevice, 0o666);
}
