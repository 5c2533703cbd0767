/** Decides which files of a Linux system must change so that each of its clones gets its own identity. */
import { posix } from 'node:path';

export interface Entry {
  readonly name: string;
  readonly kind: 'file' | 'folder' | 'other';
}

/** Read access to a file system of a guest. */
export interface GuestFiles {
  /** Returns an empty list if the folder does not exist. */
  list(folder: string): Promise<readonly Entry[]>;
  read(file: string): Promise<string>;
}

/** `isSecret` marks a file whose content must not remain in the free space of the disk. */
export type Change =
  | { readonly action: 'empty' | 'remove'; readonly path: string; readonly isSecret?: true }
  | { readonly action: 'makeFolder' | 'removeFolder'; readonly path: string }
  | { readonly action: 'write'; readonly path: string; readonly text: string }
  | { readonly action: 'link'; readonly path: string; readonly target: string };

/** Folders below /var/lib, with the entries that belong to one machine. */
const machineState: Readonly<Record<string, RegExp>> = {
  cloud: /^(?:data|instance|instances|sem)$/,
  systemd: /^random-seed$/,
  dhcp: /\.leases?$/,
  dhcpcd: /^(?:duid|secret)$|\.lease6?$/,
  NetworkManager: /^secret_key$|\.lease$/,
};

/** Far above the state of cloud-init. A crafted file system can have a folder that contains itself. */
const maxFolders = 500;

const kindOf = async (files: GuestFiles, path: string) =>
  (await files.list(posix.dirname(path))).find(({ name }) => name === posix.basename(path))?.kind;

/** Returns the changes for a root file system, or undefined if `files` is none. */
export async function systemChanges(files: GuestFiles): Promise<Change[] | undefined> {
  if ((await kindOf(files, '/etc')) !== 'folder') return undefined;
  // An empty file, unlike a missing one, does not make systemd repeat the setup of the first boot. See machine-id(5).
  const hasMachineId = (await kindOf(files, '/etc/machine-id')) === 'file';
  return [
    ...(hasMachineId ? [{ action: 'empty', path: '/etc/machine-id' } as const] : []),
    ...(await hostKeyChanges(files)),
    ...(await stateChanges(files, '/var/lib')),
  ];
}

/** Returns the changes for a file system that the guest mounts at /var, and none for any other. */
export async function varChanges(files: GuestFiles): Promise<Change[]> {
  return (await kindOf(files, '/log')) === 'folder' ? stateChanges(files, '/lib') : [];
}

async function stateChanges(files: GuestFiles, lib: string): Promise<Change[]> {
  const changes: Change[] = [];
  let folders = 0;
  const removeIn = async (folder: string, pattern = /^/): Promise<void> => {
    if (++folders > maxFolders) throw new Error(`more than ${maxFolders} folders in ${lib}/cloud`);
    for (const { name, kind } of await files.list(folder)) {
      if (!pattern.test(name)) continue;
      const path = `${folder}/${name}`;
      if (kind === 'folder') await removeIn(path);
      changes.push({ action: kind === 'folder' ? 'removeFolder' : 'remove', path });
    }
  };
  const present = (await files.list(lib)).map(({ name }) => name);
  for (const [folder, pattern] of Object.entries(machineState))
    if (present.includes(folder)) await removeIn(`${lib}/${folder}`, pattern);
  // systemd would take the ID from this file. It is usually a link to /etc/machine-id, which must stay.
  if ((await kindOf(files, `${lib}/dbus/machine-id`)) === 'file')
    changes.push({ action: 'remove', path: `${lib}/dbus/machine-id` });
  return changes;
}

async function hostKeyChanges(files: GuestFiles): Promise<Change[]> {
  const keysIn = async (folder: string, pattern: RegExp) =>
    (await files.list(folder))
      .filter(({ name, kind }) => kind !== 'folder' && pattern.test(name))
      .map(({ name, kind }) => ({ path: `${folder}/${name}`, isFile: kind === 'file' }));
  const openSsh = await keysIn('/etc/ssh', /^ssh_host_\w*key(?:-cert)?(?:\.pub)?$/);
  const dropbear = await keysIn('/etc/dropbear', /^dropbear_\w+_host_key(?:\.pub)?$/);
  const commands = [
    ...(openSsh.length > 0 ? ['ssh-keygen -A'] : []),
    ...dropbear.flatMap(({ path }) => {
      const type = /_(rsa|ecdsa|ed25519)_host_key$/.exec(path)?.[1];
      return type ? [`test -s ${path} || dropbearkey -t ${type} -f ${path}`] : [];
    }),
  ];
  const removals = [...openSsh, ...dropbear].map(
    ({ path, isFile }): Change => ({ action: 'remove', path, ...(isFile ? { isSecret: true } : {}) }),
  );
  return [...removals, ...(commands.length > 0 ? await keyGeneration(files, commands) : [])];
}

const unitName = 'ssh-host-keys.service';
const unitText = (commands: readonly string[]) => `[Unit]
Description=Create missing SSH host keys
After=cloud-init.service cloud-init-network.service
Before=ssh.service sshd.service dropbear.service

[Service]
Type=oneshot
${commands.map((command) => `ExecStart=/bin/sh -c '${command}'`).join('\n')}

[Install]
WantedBy=multi-user.target
`;

/**
 * Makes the guest run `commands` at boot. Debian and Ubuntu create host keys only when the server is installed, whereas
 * the services of Alpine and of the Red Hat family create missing keys themselves.
 */
async function keyGeneration(files: GuestFiles, commands: readonly string[]): Promise<Change[]> {
  const has = async (path: string) => (await kindOf(files, path)) !== undefined;
  if (await has('/usr/lib/systemd/system/sshd-keygen@.service')) return [];
  const changes: Change[] = [];
  const units = '/etc/systemd/system';
  if ((await has('/etc/systemd')) && !(await has(`${units}/${unitName}`))) {
    const wants = `${units}/multi-user.target.wants`;
    for (const path of [units, wants]) if (!(await has(path))) changes.push({ action: 'makeFolder', path });
    changes.push({ action: 'write', path: `${units}/${unitName}`, text: unitText(commands) });
    if (!(await has(`${wants}/${unitName}`)))
      changes.push({ action: 'link', path: `${wants}/${unitName}`, target: `../${unitName}` });
  }
  // Debian's script for SysV init runs this file before it starts the server.
  const path = '/etc/default/ssh';
  const hasSystemd = (await has('/usr/lib/systemd/systemd')) || (await has('/lib/systemd/systemd'));
  if (!hasSystemd && (await kindOf(files, path)) === 'file') {
    const text = await files.read(path);
    if (!text.includes('ssh-keygen -A'))
      changes.push({ action: 'remove', path }, { action: 'write', path, text: `${text}\nssh-keygen -A\n` });
  }
  return changes;
}
