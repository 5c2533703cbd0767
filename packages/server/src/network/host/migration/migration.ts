/**
 * A host that changes from NetworkManager, netplan or systemd-networkd to ifupdown2, and back. Both are drafts first, and on trial
 * then (trial/process.ts): services are only stopped and started meanwhile, so that a restart of the machine reverts them too; what
 * begins at a boot changes when the trial is kept.
 */
import { lstatSync, readdirSync, readlinkSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { systemFile, writeSystemFile } from '../../../host/system-files.ts';
import { interfaceExists } from '../../bridge.ts';
import { discardDraft, draftPath, interfacesPath } from '../draft.ts';
import { hasProgram, type NetworkManager, otherManager } from '../manager.ts';
import { configurationOf, type KernelLink, type KernelRoute } from './configuration.ts';

/** Stands beside the configuration from the first draft on. */
interface Migration {
  readonly manager: NetworkManager;
  /** Units of systemd that ran for it. */
  readonly services: readonly string[];
  /** Text of /etc/network/interfaces before; undefined: there was none. */
  readonly before?: string;
  /** What /etc/resolv.conf was a link to. */
  readonly resolvLink?: string;
  /** The draft leads back to the manager. */
  readonly returning?: true;
}

const recordPath = (): string => `${interfacesPath()}.migration`;

export function readMigration(): Migration | undefined {
  const text = readTextIfPresent(recordPath());
  return text === undefined ? undefined : (JSON.parse(text) as Migration);
}

const writeMigration = (migration: Migration): Promise<void> =>
  writeSystemFile(recordPath(), `${JSON.stringify(migration, null, 2)}\n`);

/** Drafts a configuration of ifupdown2 that means what the manager has made. */
export async function draftMigration(): Promise<void> {
  const manager = otherManager();
  if (manager === undefined)
    throw new RyokanError(
      'state',
      msg('network.nothingToMigrate')`The network of this node is managed by ifupdown2 already.`,
    );
  if (!hasProgram('ifreload'))
    throw new RyokanError(
      'unsupported',
      msg(
        'network.migrationNeedsIfupdown2',
      )`The package ifupdown2 is not installed. Run 'apt install ifupdown2' on the node first.`,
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
  // The trial puts another file in front of it.
  if (before === undefined) await writeSystemFile(interfacesPath(), configurationOf('', [], []));
  await writeSystemFile(draftPath(), configurationOf(before ?? '', links, routes));
}

/** Drafts the way back to the manager of before. */
export async function draftReturn(): Promise<void> {
  const migration = readMigration();
  if (!migration || otherManager() !== undefined)
    throw new RyokanError(
      'state',
      msg('network.nothingToReturnTo')`This node was not migrated from another network manager.`,
    );
  await writeMigration({ ...migration, returning: true });
  await writeSystemFile(draftPath(), migration.before ?? configurationOf('', [], []));
}

/** Discards the draft, and a migration that was only a draft. */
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

/** The change of managers that goes with a trial. */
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
  // It writes files for one of the two.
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

/** Longest time for one of them (ms): the trial has to end in time. */
const servicePatience = 10_000;

async function control(command: 'start' | 'stop' | 'enable' | 'disable'): Promise<void> {
  for (const service of readMigration()?.services ?? [])
    await run('systemctl', [command, service], { timeout: servicePatience, okCodes: [0, 1, 5] });
}

/** What NetworkManager knows of interfaces that it has configured: it would take them for ready. */
const knownDevices = '/run/NetworkManager/devices';

/** Until the next boot. `interfaces`: those that change their manager. */
export async function stopManager(interfaces: readonly string[]): Promise<void> {
  await control('stop');
  await clearAddresses(interfaces);
}

export async function startManager(interfaces: readonly string[]): Promise<void> {
  await clearAddresses(interfaces);
  rmSync(knownDevices, { recursive: true, force: true });
  await control('start');
}

/** Addresses that one program has left keep the next one from setting its own: a DHCP client fails on them. */
async function clearAddresses(interfaces: readonly string[]): Promise<void> {
  for (const name of interfaces.filter(interfaceExists))
    await run('ip', ['-4', 'address', 'flush', 'dev', name], { okCodes: [0, 1, 2] });
}

const aside = '.replaced';

/** Has the change outlast a boot. */
export async function settleManagers({ to }: ManagerChange): Promise<void> {
  const resolv = systemFile('resolv.conf');
  const migration = readMigration();
  if (to === 'ifupdown2') {
    // First what may fail.
    await run('systemctl', ['enable', 'networking.service'], { okCodes: [0, 1] });
    // The manager's own file goes with it; name resolution stays as it is now.
    if (migration?.resolvLink !== undefined) {
      const text = upstreamServers() ?? readTextIfPresent(resolv) ?? '';
      rmSync(resolv);
      await writeSystemFile(resolv, text);
    }
    renameNetplan('.yaml', `.yaml${aside}`);
    await control('disable');
    // What it has left of its state would look as if it managed the interfaces still.
    for (const state of [knownDevices, '/run/systemd/netif/links'])
      rmSync(state, { recursive: true, force: true });
    return;
  }
  if (migration?.resolvLink !== undefined) {
    rmSync(resolv, { force: true });
    symlinkSync(migration.resolvLink, resolv);
  }
  renameNetplan(`.yaml${aside}`, '.yaml');
  await control('enable');
  rmSync(recordPath(), { force: true });
}

/** systemd-resolved has the servers of the network here; its other file names only itself. */
const upstreamServers = (): string | undefined => readTextIfPresent('/run/systemd/resolve/resolv.conf');

function renameNetplan(from: string, to: string): void {
  const folder = systemFile('netplan');
  for (const name of namesIn(folder).filter((one) => one.endsWith(from)))
    renameSync(join(folder, name), join(folder, `${name.slice(0, -from.length)}${to}`));
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

const linkAt = (path: string): string | undefined =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? readlinkSync(path) : undefined;
