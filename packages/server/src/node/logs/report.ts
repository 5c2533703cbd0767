/** Builds the system report: the output of diagnostic programs, and the configuration without secrets. */

import { readFile } from 'node:fs/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { parseGuestPath } from '../../guests/core/guest-store.ts';
import { errorCode, readDirOrEmpty } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { TimeSlices } from '../../util/time-slices.ts';
import { maySeeDocument, type Reader, shownText, withoutCredentials } from './shown-config.ts';

export interface ReportItem {
  readonly title: string;
  /** Returns undefined to leave the item out. */
  readonly read: () => string | undefined | Promise<string | undefined>;
}

export interface ReportSources {
  readonly store: Pick<ConfigStore, 'list'>;
  readonly node: string;
  readonly reader: Reader;
  /** The daemon's view of the node and the cluster. */
  readonly general: readonly ReportItem[];
  readonly cluster: readonly ReportItem[];
  /** Empty unless the cluster manages Ceph. */
  readonly ceph: readonly ReportItem[];
  readonly signal: AbortSignal;
}

const commandTimeoutMs = 10_000;
/** A node waits 30 s for a request that it has forwarded, so no command starts later than this. */
const lastStartMs = 15_000;
const concurrency = 4;
const packages = ['ryokan*', 'linux-image-*', 'qemu-*', 'ovmf', 'swtpm', 'lxc', 'lxcfs', 'etcd-server'];
const hostPackages = [
  'systemd',
  'nftables',
  'ifupdown*',
  'lvm2',
  'btrfs-progs',
  'zfsutils-linux',
  'ceph-common',
  'ceph-mon',
];

const file = (path: string): ReportItem => ({
  title: `cat ${path}`,
  read: () =>
    readFile(path, 'utf8').then(
      (text) => shownText(path, text),
      (error: unknown) =>
        ['ENOENT', 'EISDIR'].includes(errorCode(error)) ? undefined : Promise.reject(error),
    ),
});

/** Files with other names are not read by their programs, and may be anything. */
const folder = (path: string, pattern: RegExp): ReportItem[] =>
  readDirOrEmpty(path)
    .filter((name) => pattern.test(name))
    .map((name) => file(`${path}/${name}`));

function sectionsOf({ store, node, reader, general, cluster, ceph, signal }: ReportSources) {
  const deadline = performance.now() + lastStartMs;
  const isLate = () => performance.now() > deadline;
  const skipped = 'skipped, because other commands took too long';
  const command = (program: string, ...args: string[]): ReportItem => ({
    title: [program, ...args].join(' '),
    async read() {
      if (isLate()) return skipped;
      const { stdout, stderr } = await run(program, args, {
        timeout: commandTimeoutMs,
        okCodes: [0, 1],
        signal,
      });
      return withoutCredentials(stdout || stderr);
    },
  });
  const stored = store.list('');
  const documents = (pattern: RegExp): ReportItem[] =>
    stored
      .filter(({ path }) => pattern.test(path) && (parseGuestPath(path)?.node ?? node) === node)
      .filter(({ path }) => maySeeDocument(reader, path))
      .map(({ path, text }) => ({ title: `cat /etc/pve/${path}`, read: () => shownText(path, text) }));
  return {
    'general system info': [
      ...general,
      ...[command('uname', '-a'), file('/etc/os-release'), file('/proc/cmdline'), file('/etc/hosts')],
      command('dpkg-query', '--show', ...packages, ...hostPackages),
      ...[file('/etc/apt/sources.list'), ...folder('/etc/apt/sources.list.d', /\.(?:list|sources)$/)],
      command('systemctl', '--failed', '--no-pager'),
    ],
    'overall system load info': [
      ...['uptime', 'loadavg', 'meminfo', 'pressure/cpu', 'pressure/io', 'pressure/memory'].map((name) =>
        file(`/proc/${name}`),
      ),
      // Arguments are left out, because other programs may have passwords there.
      command('ps', '-N', '--ppid', '2', '-o', 'pid,user,pcpu,pmem,rss,stat,etime,comm', '--sort=-pcpu'),
    ],
    'info about storage': [
      ...documents(/^storage\.cfg$/),
      command('findmnt', '--ascii'),
      command('df', '--local', '--human-readable', '--print-type'),
    ],
    ...(ceph.length > 0 && {
      'info about Ceph': ceph.map(({ title, read }) => ({
        title,
        read: () => (isLate() ? skipped : read()),
      })),
    }),
    'info about virtual guests': documents(/\/\d+\.conf$|^mapping\/|^virtual-guest\//),
    'info about network': [
      ...[command('ip', '-details', '-statistics', 'address'), command('ip', '-4', 'route', 'show')],
      ...[command('ip', '-6', 'route', 'show'), file('/etc/resolv.conf'), file('/etc/network/interfaces')],
      ...folder('/etc/network/interfaces.d', /^[\w-]+$/),
    ],
    'info about firewall': documents(/\.fw$/),
    'info about cluster': [...cluster, ...documents(/^datacenter\.cfg$|^ha\/|^nodes\/[^/]+\/config$/)],
    'info about jobs': documents(/^(?:jobs|replication)\.cfg$/),
    'info about hardware': [
      ...['sys_vendor', 'product_name', 'bios_version'].map((name) => file(`/sys/class/dmi/id/${name}`)),
      ...[command('lscpu'), command('lspci', '-nnk')],
    ],
    'info about block devices': [
      command('lsblk', '--ascii', '--output', 'NAME,SIZE,TYPE,FSTYPE,MOUNTPOINT,ROTA,MODEL'),
      file('/proc/mdstat'),
    ],
    'info about volumes': [
      ...['pvs', 'vgs', 'lvs'].map((program) => command(program, '--readonly')),
      // Without the module, these programs would load it.
      ...(readDirOrEmpty('/sys/module').includes('zfs')
        ? [command('zpool', 'status'), command('zfs', 'list')]
        : []),
    ],
  } satisfies Record<string, ReportItem[]>;
}

/** An item that fails shows its error instead of its output. */
export async function systemReport(sources: ReportSources): Promise<string> {
  const items = Object.entries(sectionsOf(sources)).flatMap(([name, section]) => [name, ...section]);
  const parts = items.map((item) => (typeof item === 'string' ? `\n==== ${item} ====\n` : ''));
  const slices = new TimeSlices();
  await mapConcurrent(items.length, concurrency, async (index) => {
    const item = items[index];
    if (typeof item !== 'object') return;
    if (slices.isOver) await slices.next();
    const output = await (async () => item.read())().catch((error: unknown) =>
      /\bENOENT\)$/.test(messageOf(error))
        ? 'not installed'
        : `ERROR: ${withoutCredentials(messageOf(error))}`,
    );
    if (output !== undefined) parts[index] = `\n# ${item.title}\n${output.trimEnd()}\n`;
  });
  return parts.join('');
}
