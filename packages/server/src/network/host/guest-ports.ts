/**
 * Devices of running guests on the node's bridges. A reload of the host's network may take them out of their bridge; what
 * they were connected to is read from the kernel before, and restored after.
 */
import { readdirSync } from 'node:fs';
import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import { bridgePorts, interfaceExists, isBridge } from '../bridge.ts';
import { connectPort, isVlanAware } from '../tap.ts';
import type { TapSettings } from '../tap-plan.ts';
import { refreshVlanBridges, vlanBridgeOf } from '../vlan-bridge.ts';

export interface GuestPort {
  readonly name: string;
  readonly up: boolean;
  readonly settings: Pick<TapSettings, 'bridge' | 'tag' | 'trunks'>;
}

/** As `bridge -json vlan show` prints them; a range has `vlanEnd`. */
interface PortVlans {
  readonly ifname: string;
  readonly vlans: readonly { readonly vlan: number; readonly vlanEnd?: number; readonly flags?: string[] }[];
}

const guestPort = /^(?:tap|veth)(\d+)i\d+$/;

/** VMIDs of guests on a bridge, those of its VLANs included. */
export function connectedGuests(bridge: string): number[] {
  const found = allGuestPorts()
    .filter(({ master }) => master === bridge || vlanBridgeOf(master)?.bridge === bridge)
    .map(({ name }) => Number(guestPort.exec(name)?.[1]));
  return [...new Set(found)].sort((a, b) => a - b);
}

function allGuestPorts(): { name: string; master: string }[] {
  return readdirSync('/sys/class/net')
    .filter(isBridge)
    .flatMap((master) =>
      bridgePorts(master)
        .filter((name) => guestPort.test(name))
        .map((name) => ({ name, master })),
    );
}

/** Every guest's device that is in a bridge now, with what it is connected to. */
export async function readGuestPorts(): Promise<GuestPort[]> {
  const found = allGuestPorts();
  if (found.length === 0) return [];
  const vlans = found.some(({ master }) => isVlanAware(master)) ? await portVlans() : new Map();
  return found.map(({ name, master }) => ({
    name,
    up: (Number(readTextIfPresent(`/sys/class/net/${name}/flags`)?.trim()) & 1) === 1,
    settings:
      vlanBridgeOf(master) ??
      (isVlanAware(master) ? { bridge: master, ...vlans.get(name) } : { bridge: master }),
  }));
}

/** Tag and trunks of each port of VLAN-aware bridges, as they stand in the guest's configuration. */
async function portVlans(): Promise<Map<string, Pick<TapSettings, 'tag' | 'trunks'>>> {
  const { stdout } = await run('bridge', ['-json', 'vlan', 'show']);
  const ports = stdout.trim() === '' ? [] : (JSON.parse(stdout) as PortVlans[]);
  return new Map(ports.map(({ ifname, vlans }) => [ifname, vlanSettings(vlans)]));
}

/** The inverse of `portVlanCommands`. */
export function vlanSettings(vlans: PortVlans['vlans']): Pick<TapSettings, 'tag' | 'trunks'> {
  const own = vlans.find(({ flags = [] }) => flags.includes('PVID'))?.vlan ?? 1;
  const tagged = vlans
    .filter(({ flags = [] }) => !flags.includes('Egress Untagged'))
    .map(({ vlan, vlanEnd = vlan }) => (vlanEnd === vlan ? String(vlan) : `${vlan}-${vlanEnd}`));
  const trunks = tagged.join(';');
  return {
    ...(own === 1 ? {} : { tag: own }),
    ...(trunks === '' || trunks === '2-4094' ? {} : { trunks }),
  };
}

/**
 * Connects the devices again that are not connected as they were, and the bridges of VLANs to the present ports. Returns
 * a line for each device that was restored or that could not be; never rejects, because the others need it too.
 */
export async function restoreGuestPorts(before: readonly GuestPort[]): Promise<AnyText[]> {
  const lines: AnyText[] = await refreshVlanBridges().catch((error: unknown) => [textOf(error)]);
  const now = new Map((await readGuestPorts()).map((port) => [port.name, JSON.stringify(port)]));
  for (const port of before) {
    if (!interfaceExists(port.name) || now.get(port.name) === JSON.stringify(port)) continue;
    try {
      await connectPort(port.name, port.settings, port.up);
      lines.push(msg('network.guestReconnected')`${port.name} connected to ${port.settings.bridge} again`);
    } catch (error) {
      lines.push(msg('network.guestNotReconnected')`${port.name} is disconnected: ${textOf(error)}`);
    }
  }
  return lines;
}
