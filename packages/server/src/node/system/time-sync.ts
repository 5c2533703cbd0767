/** Reports whether the clock is synchronized, and configures chrony or systemd-timesyncd. */
import { chmodSync } from 'node:fs';
import { dirname } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeTimeSync } from '@ryokan/api/methods/node/system.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { clockMaxErrorSeconds } from '../../host/native/helper.ts';
import type { DataPaths } from '../../host/paths.ts';
import { run } from '../../host/process/exec.ts';
import { readUnitStates, serviceControlBlocker } from '../../host/process/systemd.ts';
import { systemFile, writeSystemFile } from '../../host/system-files.ts';
import { assertUnitStarted } from './host-services.ts';

interface TimeService {
  readonly name: string;
  /** Drop-in file below /etc. The files of the package and of the administrator are never changed. */
  readonly file: string;
  format(servers: readonly string[]): string;
  parse(text: string): string[];
  /** Returns why the service would not read the drop-in file. */
  dropInProblem?(): AnyText | undefined;
}

const namesFolder = (config: string, folder: string): boolean =>
  config
    .split('\n')
    .some(
      (line) =>
        /^(?:confdir|sourcedir|include)\s/i.test(line.trim()) && line.includes(`/etc/chrony/${folder}`),
    );

/** A chrony.conf that the administrator has replaced may lack Debian's `sourcedir`. */
function chronyDropInProblem(): AnyText | undefined {
  const read = (name: string) => readTextIfPresent(systemFile(`chrony/${name}`)) ?? '';
  const main = read('chrony.conf');
  const parts = namesFolder(main, 'conf.d')
    ? readDirOrEmpty(systemFile('chrony/conf.d')).filter((name) => name.endsWith('.conf'))
    : [];
  const config = [main, ...parts.map((name) => read(`conf.d/${name}`))].join('\n');
  if (namesFolder(config, 'sources.d')) return undefined;
  return msg`[system.chronyIgnoresSources] chrony would ignore the time servers. Add the line 'sourcedir /etc/chrony/sources.d' to /etc/chrony/chrony.conf`;
}

export const timeServices: readonly TimeService[] = [
  {
    name: 'chrony',
    file: 'chrony/sources.d/ryokan.sources',
    // These servers are preferred to the pool in Debian's chrony.conf.
    format: (servers) => servers.map((server) => `server ${server} iburst prefer\n`).join(''),
    parse: (text) => [...text.matchAll(/^server (\S+)/gm)].map(([, server = '']) => server),
    dropInProblem: chronyDropInProblem,
  },
  {
    name: 'systemd-timesyncd',
    file: 'systemd/timesyncd.conf.d/ryokan.conf',
    // An empty assignment clears the servers of earlier files.
    format: (servers) => (servers.length === 0 ? '' : `[Time]\nNTP=\nNTP=${servers.join(' ')}\n`),
    parse: (text) => /^NTP=(.+)$/m.exec(text)?.[1]?.split(' ') ?? [],
  },
];

/** The kernel raises the error bound continuously, up to this value, unless a time service lowers it. */
const unsynchronizedErrorSeconds = 16;

export const isSynchronized = (maxErrorSeconds: number): boolean =>
  maxErrorSeconds < unsynchronizedErrorSeconds;

const unitOf = ({ name }: TimeService): string => `${name}.service`;

/** Returns the running time service, or else one that is installed. A removed package leaves a masked unit. */
async function findTimeService(): Promise<(TimeService & { isActive: boolean }) | undefined> {
  const units = await readUnitStates(timeServices.map(unitOf));
  const installed = timeServices.flatMap((service) => {
    const unit = units.get(unitOf(service));
    if (!unit?.isInstalled || unit.unitState === 'masked') return [];
    return [{ ...service, isActive: unit.activeState === 'active' }];
  });
  return installed.find(({ isActive }) => isActive) ?? installed[0];
}

const noTimeService = (): AnyText =>
  msg`[system.noTimeService] neither chrony nor systemd-timesyncd is installed on this node. Run 'apt install chrony'`;

export async function readTimeSync(paths: DataPaths): Promise<ResultOf<typeof nodeTimeSync>> {
  const [maxError, service] = await Promise.all([clockMaxErrorSeconds(), findTimeService()]);
  const unavailable = serviceControlBlocker(paths) ?? (service ? undefined : noTimeService());
  const dropIn =
    service && !service.dropInProblem?.() ? readTextIfPresent(systemFile(service.file)) : undefined;
  return {
    ...(isSynchronized(maxError) ? { synchronized: 1, 'max-error': maxError } : { synchronized: 0 }),
    ...(service ? { service: service.name, active: service.isActive ? 1 : 0 } : {}),
    servers: service?.parse(dropIn ?? '') ?? [],
    ...(unavailable === undefined ? {} : withTexts({ unavailable })),
  };
}

/** Throws 'unsupported' if this node cannot configure a time service, and 'state' if it would ignore `servers`. */
export async function requireTimeService(
  paths: DataPaths,
  servers: readonly string[] = [],
): Promise<TimeService> {
  const blocker = serviceControlBlocker(paths);
  const service = blocker === undefined ? await findTimeService() : undefined;
  if (!service) throw new RyokanError('unsupported', blocker ?? noTimeService());
  const problem = servers.length > 0 ? service.dropInProblem?.() : undefined;
  if (problem) throw new RyokanError('state', problem);
  return service;
}

export interface TimeSyncChange {
  readonly enable?: boolean | undefined;
  readonly servers?: readonly string[] | undefined;
}

export async function changeTimeSync(paths: DataPaths, { enable, servers }: TimeSyncChange): Promise<void> {
  const service = await requireTimeService(paths, servers);
  const systemctl = (...args: string[]) => run('systemctl', [...args, unitOf(service)], { timeout: 25_000 });
  if (servers !== undefined) {
    const path = systemFile(service.file);
    await writeSystemFile(path, `# Written by 'pvenode time-sync set'.\n${service.format(servers)}`);
    // The time service does not run as root, and the daemon's umask would hide a new folder from it.
    chmodSync(dirname(path), 0o755);
    await systemctl('try-restart');
  }
  if (enable !== undefined) await systemctl(enable ? 'enable' : 'disable', '--now');
  if (enable) await assertUnitStarted(unitOf(service));
}
