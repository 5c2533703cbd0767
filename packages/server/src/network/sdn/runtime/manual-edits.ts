/**
 * Detects unapplied edits of the host's interfaces files that could disconnect the node. A full reload would load
 * them, and so would its revert. `ifquery --check` is unsuitable, because it misses gateways and removed stanzas.
 */
import { parseIp } from '@ryokan/api/ip-address.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { interfaces } from '../../bridge.ts';
import { interfacesPath } from '../../host/draft.ts';
import { includedFiles } from '../../host/included-files.ts';
import { readOnlyReason } from '../../host/manager.ts';
import { InterfacesFile } from '../../interfaces-file.ts';
import { hostInterfaceNames } from './host-facts.ts';

export type Setting = readonly [device: string, key: string, value: string];

const portKeys = ['bridge-ports', 'bond-slaves'];
const linkKeys = ['netmask', 'mtu', 'bond-mode', 'vlan-id', 'vlan-raw-device', 'bridge-vids', 'bridge-pvid'];

export const settingsIn = (file: InterfacesFile): Setting[] =>
  file.ifaces().flatMap((stanza) =>
    ['address', 'gateway', ...portKeys, ...linkKeys].flatMap((key) =>
      file
        .values(stanza, key)
        .flatMap((value) => value.split(/\s+/))
        .map((word): Setting => [stanza.name, portKeys.includes(key) ? 'port' : key, word]),
    ),
  );

/** An address has no prefix length if its stanza uses `netmask`. */
function isSameValue(a: string, b: string): boolean {
  const [first = '', firstPrefix] = a.split('/');
  const [second = '', secondPrefix] = b.split('/');
  if (firstPrefix && secondPrefix && firstPrefix !== secondPrefix) return false;
  return (parseIp(first)?.value ?? first) === (parseIp(second)?.value ?? second);
}

const valuesOf = (settings: readonly Setting[], [device, key]: Setting): string[] =>
  settings.flatMap((other) => (other[0] === device && other[1] === key ? [other[2]] : []));

const contains = (settings: readonly Setting[], setting: Setting): boolean =>
  valuesOf(settings, setting).some((value) => isSameValue(value, setting[2]));

/**
 * `saved` is what ifupdown2 last loaded. It can be outdated or missing, so addresses, gateways and ports count only
 * if the kernel confirms them. Settings that other programs have added to the kernel are not edits.
 */
export function editedDevices(
  configured: readonly Setting[],
  saved: readonly Setting[],
  kernel: readonly Setting[],
): string[] {
  const removed = saved
    .filter((setting) => !contains(configured, setting))
    .filter((setting) =>
      linkKeys.includes(setting[1]) ? valuesOf(configured, setting).length > 0 : contains(kernel, setting),
    );
  const ipv4 = (settings: readonly Setting[]) =>
    settings.filter(([, key, value]) => key === 'address' && /^[\d.]+(?:\/\d+)?$/.test(value));
  const replaced = ipv4(configured).filter((setting) => {
    const current = ipv4(kernel).filter(([device]) => device === setting[0]);
    return (
      !contains(saved, setting) && current.length > 0 && !current.some((own) => contains(configured, own))
    );
  });
  return [...new Set([...removed, ...replaced].map(([device]) => device))];
}

async function kernelSettings(): Promise<Setting[]> {
  const settings: Setting[] = [];
  for (const { name, master, addresses } of await interfaces()) {
    if (master) settings.push([master, 'port', name]);
    for (const { address, prefix } of addresses) settings.push([name, 'address', `${address}/${prefix}`]);
  }
  for (const family of ['-4', '-6']) {
    const { stdout } = await run('ip', [family, '-json', 'route', 'show', 'default'], { okCodes: [0, 2] });
    for (const { dev, gateway } of JSON.parse(stdout.trim() || '[]') as { dev?: string; gateway?: string }[])
      if (dev && gateway) settings.push([dev, 'gateway', gateway]);
  }
  return settings;
}

/** ifquery exits with 1 for a line that it does not support, such as `source-directory`. */
const query = async (...args: string[]): Promise<Setting[]> =>
  settingsIn(InterfacesFile.parse((await run('ifquery', ['-a', ...args], { okCodes: [0, 1] })).stdout));

/** Returns the host's interfaces with unapplied edits. An apply overwrites the stanzas of `sdnDevices` anyway. */
export async function manuallyEditedInterfaces(sdnDevices: readonly { name: string }[]): Promise<string[]> {
  if (readOnlyReason()) return [];
  const main = InterfacesFile.parse(readTextIfPresent(interfacesPath()) ?? '');
  const configured = [main, ...includedFiles(main).values()].flatMap(settingsIn);
  const [saved, kernel] = await Promise.all([query('--print-savedstate'), kernelSettings()]);
  if (editedDevices(configured, saved, kernel).length === 0) return [];
  const own = hostInterfaceNames();
  // Only ifupdown2 can expand templates, ranges and aliases.
  return editedDevices([...configured, ...(await query())], saved, kernel).filter(
    (device) => own.includes(device) || !sdnDevices.some(({ name }) => name === device),
  );
}
