/**
 * Names of physical interfaces, tied to their MAC addresses: without that, another card in the machine or another kernel may give
 * eno1 a new name, and the configuration would speak of an interface that is gone.
 */
import { existsSync } from 'node:fs';
import { readTextIfPresent } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import { systemFile, writeSystemFile } from '../../host/system-files.ts';

/** As `ip -json link` prints it: `permaddr` only where the interface has another address now, as ports of a bond have. */
export interface Link {
  readonly ifname: string;
  readonly link_type: string;
  readonly address?: string;
  readonly permaddr?: string;
}

const fileOf = (name: string): string => systemFile(`systemd/network/50-ryokan-${name}.link`);

/** systemd.link(5); the type keeps bridges and VLANs out, which have the address of their port. */
const linkFile = (
  name: string,
  mac: string,
): string => `# Written by Ryokan: keeps the name of this interface.
[Match]
MACAddress=${mac}
Type=ether

[Link]
Name=${name}
`;

/** Names with their addresses, without addresses that two interfaces share: they tell nobody apart. */
export function pinnable(links: readonly Link[]): ReadonlyMap<string, string> {
  const macs = links.map(({ permaddr, address = '' }) => permaddr ?? address);
  return new Map(
    links.flatMap(({ ifname, link_type: type }, at) => {
      const mac = macs[at] ?? '';
      return type === 'ether' && mac !== '' && macs.indexOf(mac) === macs.lastIndexOf(mac)
        ? [[ifname, mac] as const]
        : [];
    }),
  );
}

/** The kernel has made the address up, so that the next boot brings another one. */
const isRandom = (name: string): boolean =>
  readTextIfPresent(`/sys/class/net/${name}/addr_assign_type`)?.trim() === '1';

/** A part of a physical interface for a guest (SR-IOV): it comes and goes, with any address. */
const isVirtual = (name: string): boolean => existsSync(`/sys/class/net/${name}/device/physfn`);

/** Ties the names of all physical interfaces that they have now. Resolves with those that were not tied before. */
export async function pinNames(): Promise<string[]> {
  const { stdout } = await run('ip', ['-json', 'link']);
  const links = (JSON.parse(stdout) as Link[]).filter(
    ({ ifname }) => existsSync(`/sys/class/net/${ifname}/device`) && !isVirtual(ifname) && !isRandom(ifname),
  );
  const written: string[] = [];
  for (const [name, mac] of pinnable(links)) {
    const text = linkFile(name, mac);
    if (readTextIfPresent(fileOf(name)) === text) continue;
    await writeSystemFile(fileOf(name), text);
    written.push(name);
  }
  // Drivers that the initial RAM disk loads have their names from the copy in there.
  if (written.length > 0 && existsSync('/usr/sbin/update-initramfs'))
    await run('update-initramfs', ['-u'], { timeout: 600_000 });
  return written;
}
