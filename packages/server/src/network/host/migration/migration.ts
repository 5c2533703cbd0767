/**
 * Migrates a host from NetworkManager, netplan or systemd-networkd to ifupdown2, and back. Both directions
 * start as a draft and are then applied as a trial (trial/process.ts). During the trial, services are only
 * stopped and started, so a reboot reverts them. They are enabled or disabled only when the trial is
 * confirmed.
 */

import { lstatSync, readlinkSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { hasProgram } from '../../../host/process/tools.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';
import { systemFile, writeSystemFile } from '../../../host/system-files.ts';
import { interfaceExists } from '../../bridge.ts';
import { convertedText } from '../conversion.ts';
import { discardDraft, draftPath, interfacesPath } from '../draft.ts';
import { type NetworkManager, otherManager } from '../manager.ts';
import { configurationOf, type KernelLink, type KernelRoute } from './configuration.ts';

/** Migration record, stored next to the interfaces file from the first draft on. */
interface Migration {
  readonly manager: NetworkManager;
  /** The manager's systemd units that were active. */
  readonly services: readonly string[];
  /** Original text of /etc/network/interfaces, or undefined if it did not exist. */
  readonly before?: string;
  /** Original symlink target of /etc/resolv.conf. */
  readonly resolvLink?: string;
  /** Set if the draft migrates back to the original manager. */
  readonly returning?: true;
}

const recordPath = (): string => `${interfacesPath()}.migration`;

const recordFile = defineStateFile<Migration, void>({
  path: recordPath,
  schema: Type.Object({}),
  onDamage: 'refuse',
});

export function readMigration(): Migration | undefined {
  return recordFile.read();
}

const writeMigration = (migration: Migration): Promise<void> =>
  writeSystemFile(recordPath(), `${JSON.stringify(migration, null, 2)}\n`);

/** Drafts an ifupdown2 config equivalent to the state that the current manager has set up. */
export async function draftMigration(): Promise<void> {
  const manager = otherManager();
  if (manager === undefined)
    throw new RyokanError(
      'state',
      msg`[network.nothingToMigrate] the network of this node is managed by ifupdown2 already`,
    );
  if (!hasProgram('ifreload'))
    throw new RyokanError(
      'unsupported',
      msg`[network.migrationNeedsIfupdown2] the package ifupdown2 is not installed. Run 'apt install ifupdown2' on the node first`,
    );
  const read = async <T>(...args: string[]): Promise<T[]> => {
    const { stdout } = await run('ip', args);
    return stdout.trim() === '' ? [] : (JSON.parse(stdout) as T[]);
  };
  const links = await read<KernelLink>('-details', '-json', 'address');
  const routes = [
    ...(await read<KernelRoute>('-json', 'route')),
    ...(await read<KernelRoute>('-6', '-json', 'route')),
  ];
  const before = readTextIfPresent(interfacesPath());
  const resolvLink = linkAt(systemFile('resolv.conf'));
  await writeMigration({
    manager,
    services: await activeServices(manager),
    ...(before === undefined ? {} : { before }),
    ...(resolvLink === undefined ? {} : { resolvLink }),
  });
  // The file must exist, because the trial bind-mounts the draft over it.
  if (before === undefined) await writeSystemFile(interfacesPath(), configurationOf('', [], []));
  await writeSystemFile(draftPath(), configurationOf(convertedText(before ?? ''), links, routes));
}

/** Drafts the migration back to the original manager. */
export async function draftReverseMigration(): Promise<void> {
  const migration = readMigration();
  if (!migration || otherManager() !== undefined)
    throw new RyokanError(
      'state',
      msg`[network.nothingToReturnTo] this node was not migrated from another network manager`,
    );
  await writeMigration({ ...migration, returning: true });
  await writeSystemFile(draftPath(), migration.before ?? configurationOf('', [], []));
}

/** Discards the draft, along with any migration that has not been applied yet. */
export async function discardMigration(): Promise<void> {
  discardDraft();
  const migration = readMigration();
  if (!migration) return;
  if (otherManager() !== undefined) rmSync(recordPath(), { force: true });
  else if (migration.returning) {
    const { returning: _draft, ...kept } = migration;
    await writeMigration(kept);
  }
}

/** The switch of network managers that is part of a trial. */
export interface ManagerChange {
  readonly manager: NetworkManager;
  readonly to: 'ifupdown2' | 'manager';
}

export function pendingManagerChange(): ManagerChange | undefined {
  const migration = readMigration();
  if (migration?.returning) return { manager: migration.manager, to: 'manager' };
  return migration && otherManager() !== undefined
    ? { manager: migration.manager, to: 'ifupdown2' }
    : undefined;
}

const servicesOf: Readonly<Record<NetworkManager, readonly string[]>> = {
  NetworkManager: ['NetworkManager.service'],
  'systemd-networkd': ['systemd-networkd.socket', 'systemd-networkd.service'],
  // netplan generates config for either systemd-networkd or NetworkManager.
  netplan: ['systemd-networkd.socket', 'systemd-networkd.service', 'NetworkManager.service'],
};

async function activeServices(manager: NetworkManager): Promise<string[]> {
  const active: string[] = [];
  for (const service of servicesOf[manager]) {
    const { code } = await run('systemctl', ['is-active', '--quiet', service], { okCodes: [0, 1, 3, 4] });
    if (code === 0) active.push(service);
  }
  return active;
}

/** Timeout for each systemctl call. It is short because the trial has a deadline. */
const serviceTimeoutMs = 10_000;

async function control(command: 'start' | 'stop' | 'enable' | 'disable'): Promise<void> {
  for (const service of readMigration()?.services ?? [])
    await run('systemctl', [command, service], { timeout: serviceTimeoutMs, okCodes: [0, 1, 5] });
}

/**
 * Directory in which NetworkManager records the devices it has configured. If these records were left in
 * place, NetworkManager would treat the devices as already configured.
 */
const knownDevices = '/run/NetworkManager/devices';

/**
 * Stops the network manager until the next boot. `interfaces` lists the interfaces that another manager will
 * take over.
 */
export async function stopManager(interfaces: readonly string[]): Promise<void> {
  await control('stop');
  await clearAddresses(interfaces);
}

export async function startManager(interfaces: readonly string[]): Promise<void> {
  await clearAddresses(interfaces);
  rmSync(knownDevices, { recursive: true, force: true });
  await control('start');
}

/**
 * Flushes IPv4 addresses left by the previous network manager. They would make the DHCP client of the next
 * manager fail.
 */
async function clearAddresses(interfaces: readonly string[]): Promise<void> {
  for (const name of interfaces.filter(interfaceExists))
    await run('ip', ['-4', 'address', 'flush', 'dev', name], { okCodes: [0, 1, 2] });
}

const disabledSuffix = '.replaced';

/** Persists the switch of managers across reboots. */
export async function persistManagerChange({ to }: ManagerChange): Promise<void> {
  const resolv = systemFile('resolv.conf');
  const migration = readMigration();
  if (to === 'ifupdown2') {
    // Run the step that can fail first.
    await run('systemctl', ['enable', 'networking.service'], { okCodes: [0, 1] });
    // The symlink target disappears with the manager, so replace the link with a regular file that has the
    // current settings.
    if (migration?.resolvLink !== undefined) {
      const text = upstreamServers() ?? readTextIfPresent(resolv) ?? '';
      rmSync(resolv);
      await writeSystemFile(resolv, text);
    }
    renameNetplan('.yaml', `.yaml${disabledSuffix}`);
    await control('disable');
    // Remove leftover state, which would make it look as if the manager were still active.
    for (const state of [knownDevices, '/run/systemd/netif/links'])
      rmSync(state, { recursive: true, force: true });
    return;
  }
  if (migration?.resolvLink !== undefined) {
    rmSync(resolv, { force: true });
    symlinkSync(migration.resolvLink, resolv);
  }
  renameNetplan(`.yaml${disabledSuffix}`, '.yaml');
  await control('enable');
  rmSync(recordPath(), { force: true });
}

/**
 * Returns systemd-resolved's list of upstream DNS servers. Its stub file points only to the local resolver.
 */
const upstreamServers = (): string | undefined => readTextIfPresent('/run/systemd/resolve/resolv.conf');

function renameNetplan(from: string, to: string): void {
  const folder = systemFile('netplan');
  for (const name of readDirOrEmpty(folder).filter((entry) => entry.endsWith(from)))
    renameSync(join(folder, name), join(folder, `${name.slice(0, -from.length)}${to}`));
}

const linkAt = (path: string): string | undefined =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? readlinkSync(path) : undefined;
