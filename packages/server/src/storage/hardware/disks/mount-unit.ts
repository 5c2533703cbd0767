/** systemd mount units for storage file systems, named `mnt-pve-<name>.mount` as in Proxmox VE. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

export const unitFolder = '/etc/systemd/system';

export interface MountUnit {
  readonly unitfile: string;
  /** Mount point. */
  readonly path: string;
  readonly device: string;
  readonly type: string;
  readonly options: string;
}

/** Converts a mount point to a unit name, escaping special characters as described in systemd.unit(5). */
export const mountUnitName = (path: string): string =>
  `${path
    .replace(/^\//, '')
    .replace(/[^A-Za-z0-9:_./]/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`)
    .replaceAll('/', '-')}.mount`;

export function mountUnitText(
  storage: string,
  { path, device, type, options }: Omit<MountUnit, 'unitfile'>,
): string {
  return `[Unit]
Description=Mount storage '${storage}' under /mnt/pve

[Mount]
What=${device}
Where=${path}
Type=${type}
Options=${options}

[Install]
WantedBy=multi-user.target
`;
}

export async function readMountUnits(folder = unitFolder): Promise<MountUnit[]> {
  const names = (await readdir(folder).catch(() => [])).filter((name) => /^mnt-pve-.+\.mount$/.test(name));
  return Promise.all(
    names.sort().map(async (name) => {
      const unitfile = join(folder, name);
      const text = await readFile(unitfile, 'utf8');
      const value = (key: string) => new RegExp(`^${key}=(.*)$`, 'm').exec(text)?.[1] ?? '';
      return {
        unitfile,
        path: value('Where'),
        device: value('What'),
        type: value('Type'),
        options: value('Options'),
      };
    }),
  );
}
