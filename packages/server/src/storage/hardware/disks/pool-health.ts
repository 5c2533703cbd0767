/**
 * Health checks for redundant disks: ZFS pools, btrfs file systems, md arrays and LVM RAID. They start a program only
 * if its kernel module is loaded. `sys` is the mount point of sysfs.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import {
  type Finding,
  finding,
  type HealthCheck,
  listOf,
  type SeenDevice,
} from '../../../host/health-check.ts';
import { deadline } from '../../../util/deadline.ts';
import { lvmReport } from '../../tools/lvm.ts';
import { zfs } from '../../tools/zfs.ts';
import { type PoolDevice, readPoolStatus } from './pool-status.ts';

const intervalMs = 5 * 60_000;

const attribute = (...path: string[]): string => readTextIfPresent(join(...path))?.trim() ?? '';

const poolDevice = (kind: string, name: string): SeenDevice => ({
  id: `pool-${kind.toLowerCase()}-${name}`,
  subject: `pool/${name}`,
  hasState: true,
});

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);

const errorCount = ({ read = 0, write = 0, cksum = 0, children = [] }: PoolDevice): number =>
  sum([read, write, cksum, ...children.map(errorCount)]);

/** Each loss quadruples the magnitude, which makes the ledger announce the finding again. */
const magnitudeOf = (losses: number, errors = 0): number =>
  losses === 0 ? errors : (errors + 10) * 4 ** Math.min(losses, 12);

/** A pool that has stopped working is worse than any number of lost disks that it could survive. */
const lossesOfFailedPool = 8;

const lostDisks = ({ state = '', children }: PoolDevice): number =>
  children
    ? sum(children.map(lostDisks))
    : Number(['FAULTED', 'UNAVAIL', 'REMOVED', 'OFFLINE'].includes(state));

function poolFinding(
  kind: string,
  name: string,
  isDegraded: boolean,
  evidence: string,
  command: string,
  magnitude?: number,
): Finding {
  const text: AnyText = isDegraded
    ? msg`[health.poolDegraded] The ${kind} pool '${name}' is degraded.`
    : msg`[health.poolErrors] The ${kind} pool '${name}' reports errors.`;
  return finding(poolDevice(kind, name).id, isDegraded ? 'danger' : 'warning', text, {
    subject: `pool/${name}`,
    evidence,
    magnitude,
    remedy:
      kind !== 'LVM'
        ? msg`[disk.poolRemedy] Check the backups, find the faulty disk with '${command}', and replace it with 'pvenode disk replace' or on the node's Disks page.`
        : msg`[health.poolRemedy] Check the backups, then find the faulty disk with '${command}' and replace it.`,
  });
}

type Pool = ReturnType<typeof readPoolStatus>;

export function zfsPoolsCheck(
  sys = '/sys',
  status = () => zfs('zpool', ['status', '-p'], deadline(60_000, 'fixed')),
): HealthCheck {
  let pools: Pool[] = [];
  return {
    id: 'zfs-pools',
    intervalMs,
    devices: () => pools.map(({ name }) => poolDevice('ZFS', name)),
    async run() {
      pools = existsSync(join(sys, 'module/zfs'))
        ? (await status()).split(/^(?= *pool: )/m).map(readPoolStatus)
        : [];
      return zfsFindings(pools);
    },
  };
}

function zfsFindings(pools: readonly Pool[]): Finding[] {
  const faults = ({ name, state = 'ONLINE', read, write, cksum, children }: PoolDevice): string[] => {
    const counts = read || write || cksum ? ` (read ${read}, write ${write}, checksum ${cksum})` : '';
    // ZFS counts an error on the group if it cannot tell which of the disks has caused it.
    if (children) return [...(counts ? [`${name} ${state}${counts}`] : []), ...children.flatMap(faults)];
    return ['ONLINE', 'AVAIL', 'INUSE'].includes(state) && !counts ? [] : [`${name} ${state}${counts}`];
  };
  return pools.flatMap(({ name, state, errors, children }) => {
    const hasLostData = errors !== '' && errors !== 'No known data errors';
    const symptoms = [...children.flatMap(faults), ...(hasLostData ? [errors] : [])];
    if (name === '' || (state === 'ONLINE' && symptoms.length === 0)) return [];
    const evidence = [state, ...symptoms].join(', ');
    const isWorking = state === 'ONLINE' || state === 'DEGRADED';
    const losses = sum(children.map(lostDisks)) + Number(hasLostData) + (isWorking ? 0 : lossesOfFailedPool);
    const found = poolFinding(
      'ZFS',
      name,
      state !== 'ONLINE',
      evidence,
      `zpool status -v ${name}`,
      magnitudeOf(losses, sum(children.map(errorCount))),
    );
    return hasLostData ? { ...found, severity: 'danger' as const } : found;
  });
}

export const btrfsCheck = (sys = '/sys'): HealthCheck => ({
  id: 'btrfs-pools',
  devices: () => readDirOrEmpty(join(sys, 'fs/btrfs')).map((uuid) => poolDevice('btrfs', uuid)),
  intervalMs: 60_000,
  run: () =>
    readDirOrEmpty(join(sys, 'fs/btrfs')).flatMap((uuid) => {
      const folder = join(sys, 'fs/btrfs', uuid, 'devinfo');
      const devices = readDirOrEmpty(folder);
      const missing = devices.filter((id) => attribute(folder, id, 'missing') === '1');
      const errors = devices.flatMap((id) =>
        attribute(folder, id, 'error_stats')
          .split('\n')
          .filter((line) => / [1-9]/.test(line))
          .map((line) => `devid ${id} ${line}`),
      );
      const symptoms = [...missing.map((id) => `devid ${id} missing`), ...errors];
      if (symptoms.length === 0) return [];
      return poolFinding(
        'btrfs',
        uuid,
        missing.length > 0,
        symptoms.join(', '),
        `btrfs filesystem show ${uuid}`,
        magnitudeOf(missing.length, sum(errors.map((line) => Number(line.split(' ').at(-1))))),
      );
    }),
});

export const mdArraysCheck = (sys = '/sys'): HealthCheck => ({
  id: 'md-arrays',
  devices: () =>
    readDirOrEmpty(join(sys, 'block'))
      .filter((name) => name.startsWith('md'))
      .map((name) => poolDevice('md', name)),
  intervalMs: 60_000,
  run: () =>
    readDirOrEmpty(join(sys, 'block')).flatMap((name) => {
      const of = (key: string) => attribute(sys, 'block', name, 'md', key);
      if (!name.startsWith('md')) return [];
      // RAID 0 has no `degraded`, nor has an array that could not start. A firmware RAID container is always inactive.
      const state = of('array_state');
      const isDown =
        state === 'broken' || (state === 'inactive' && !of('metadata_version').startsWith('external:'));
      if (!isDown && !(Number(of('degraded')) > 0)) return [];
      const keys = isDown ? ['level', 'array_state'] : ['level', 'raid_disks', 'degraded', 'sync_action'];
      const evidence = keys.map((key) => `${key} ${of(key)}`);
      const magnitude = magnitudeOf(isDown ? lossesOfFailedPool : Number(of('degraded')));
      return poolFinding('md', name, true, evidence.join(', '), `mdadm --detail /dev/${name}`, magnitude);
    }),
});

/** Also reports thin pools that have stopped accepting writes, because their usage can look normal. */
export function lvmRaidCheck(
  sys = '/sys',
  volumes = (...options: string[]) =>
    lvmReport('lvs', ['vg_name', 'lv_name', 'lv_health_status'], ...options),
): HealthCheck {
  let groups: string[] = [];
  return {
    id: 'lvm-raid',
    intervalMs,
    devices: () =>
      groups
        .map((group) => poolDevice('LVM', group))
        .flatMap((pool) => [pool, { ...pool, id: `${pool.id}-writes` }]),
    async run() {
      if (!['dm_raid', 'dm_thin_pool'].some((name) => existsSync(join(sys, 'module', name)))) return [];
      // The RAID below a thin pool is a hidden volume, and the pool does not inherit its status.
      const rows = await volumes('--all');
      groups = [...new Set(rows.map((row) => row.vg_name))];
      const symptomsByGroup = (status: RegExp) => {
        const faulty = rows.filter((row) => status.test(row.lv_health_status));
        return [...new Set(faulty.map((row) => row.vg_name))].map((group) => ({
          group,
          evidence: listOf(
            faulty
              .filter((row) => row.vg_name === group)
              .map((row) => `${row.lv_name} ${row.lv_health_status}`),
          ),
        }));
      };
      return [
        // RAID 1 counts harmless mismatches, and `writemostly` is a setting.
        ...symptomsByGroup(/partial|refresh/).map(({ group, evidence }) =>
          poolFinding('LVM', group, true, evidence, `lvs -a -o +devices ${group}`),
        ),
        ...symptomsByGroup(/failed|metadata_read_only|out_of_data/).map(({ group, evidence }) =>
          unwritableFinding(group, evidence),
        ),
      ];
    },
  };
}

function unwritableFinding(group: string, evidence: string): Finding {
  const text = msg`[health.lvmUnwritable] Writes to volumes in the LVM volume group '${group}' fail.`;
  const remedy = msg`[health.lvmUnwritableRemedy] Look for the cause with 'journalctl -k'. Enlarge a thin pool that is full. For damaged metadata, check the backups and see 'man lvmthin'.`;
  return finding(`pool-lvm-${group}-writes`, 'danger', text, { subject: `pool/${group}`, evidence, remedy });
}
