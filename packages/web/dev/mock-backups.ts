/** Mock server routes for backup jobs and guest backup status. */
import { fail, ok, type Route } from './mock-reply.ts';

const now = () => Math.floor(Date.now() / 1000);
const day = 86_400;
/** A login prompt as a PNG of 320 × 200 pixels. */
const loginScreen =
  'iVBORw0KGgoAAAANSUhEUgAAAUAAAADIAQAAAACxfwUGAAABQElEQVR42u2UsWrDMBCGjw6eMmS8IQ/hKZjihzEdbvIcNAjTRzM13GT6Ag0hU+ZOJUNwe5IoTUhxVOjU/t8gy+aT7rDETwTA3+ZIe7ZHrUqvYULsbdgT03JJfCa21IRXOWiaUKU2NFRRWdrwhdhH4+lN7+KEXBFFF0R3LnpXuS31kxZNtR0H4oIG76zq6aTnpUVbXgj1O100LKMQ1zRoa2JZXoqTsBfaPSsHsY47TjJdi72w7aOqZRA5iC+90IzYPHzu+K3YahRF1VbEHpXeNYjr9YV49L7eCN2rf5xq2QzUefsTnjparbou89SK3ONd5N8DAMA1IQst3/imGLKQ80SXrHk1ZSH7TbW9IcYsZB1Z5gunLMwQU8T9TJzvMWVhhpiysLaUlF+OuDH2kSE6XHoAAAAAAAAAAAAAAAD4F3wAOJeHiMNqlLkAAAAASUVORK5CYII=';

/** Time of the last boot test of every guest. */
export const testTime = Date.parse('2026-12-03T01:10:00Z') / 1000;

const GiB = 1024 ** 3;
const earlierBackup = 'backup-nfs:backup/vzdump-qemu-100-2026_03_01-22_00_00.vma.zst';
const reclaimableItems = [
  {
    kind: 'backup',
    name: earlierBackup,
    storage: 'backup-nfs',
    vmid: 100,
    used: 12 * GiB,
    last: 1,
    adoptable: 1,
    reason: 'It belongs to another guest that had this VMID.',
  },
  {
    kind: 'unused-disk',
    name: 'local:101/vm-101-disk-1.qcow2',
    storage: 'local',
    vmid: 101,
    used: 30 * GiB,
    reason: "The guest keeps this disk as 'unused0'. Backups do not include it.",
  },
  {
    kind: 'snapshot',
    name: 'before-update',
    vmid: 102,
    reason: 'The snapshot has no expiry, and no job removes it.',
  },
];

export const backupRoutes: Route[] = [
  [
    'GET /cluster/reclaimable',
    () =>
      ok({
        items: reclaimableItems.map((item) => ({ ...item, node: 'pve1', time: now() - 90 * day })),
        unknown: [
          {
            kind: 'unknown-disk',
            name: 'backup-nfs:300/vm-300-disk-0.qcow2',
            node: 'pve1',
            storage: 'backup-nfs',
            vmid: 300,
            used: 18 * GiB,
            'last-write': now() - 40 * day,
            reason:
              'This cluster has no record of the disk. It may belong to another host, or to a lost configuration.',
          },
        ],
        unchecked: [{ node: 'pve3', reason: "Node 'pve3' does not respond." }],
      }),
  ],
  [
    'GET /nodes/([^/]+)/storage/([^/]+)/backup-adoption',
    () => ok({ backups: [{ volid: earlierBackup, mark: 'remove' }], digest: 'previewed' }),
  ],
  ['GET /cluster/backup-info/sizes', () => ok([{ vmid: 100, size: 32 * GiB }])],
  [
    'GET /cluster/backup',
    () =>
      ok([
        {
          id: 'nightly',
          type: 'vzdump',
          enabled: 1,
          schedule: '22:00',
          all: 1,
          storage: 'backup-nfs',
          'copy-to': 'offsite',
          'repeat-missed': 1,
          'boot-test': 'random',
          'next-run': now() + 3600,
          'prune-backups': { 'keep-daily': 7 },
          comment: 'Every night',
        },
        {
          id: 'weekly',
          type: 'vzdump',
          enabled: 1,
          schedule: 'sat 2:30',
          vmid: '100,101',
          storage: 'backup-nfs',
          'next-run': now() + 3 * day,
        },
      ]),
  ],
  ['(?:POST /cluster/backup|PUT /cluster/backup/[^/]+)', () => ok()],
  [
    'POST /cluster/backup/[^/]+/run',
    (data) => ok(data.nodes.slice(0, 2).map((node) => data.startTask(node, 'vzdump', '', 3000))),
  ],
  [
    'GET /cluster/backup-info/runs',
    ({ tasks }) => {
      const part = (node: string) => ({ node, status: 'ok', guests: 12, upid: tasks[0]?.upid });
      const failed = { ...part('pve2'), status: 'failed', problem: "storage 'backup-nfs' is full" };
      const silent = { node: 'pve3', status: 'unknown', guests: 9 };
      const lastNight = now() - (now() % day) - 11 * 3600;
      return ok([
        { id: 'nightly', time: lastNight, status: 'failed', nodes: [part('pve1'), failed, silent] },
        { id: 'nightly', time: lastNight - day, status: 'ok', nodes: ['pve1', 'pve2', 'pve3'].map(part) },
        { id: 'weekly', time: lastNight - 3 * day, status: 'ok', nodes: [part('pve1')] },
      ]);
    },
  ],
  ['GET /nodes/([^/]+)/qemu/(\\d+)/screen', () => ok({ screenshot: loginScreen })],
  ['GET /nodes/([^/]+)/vzdump/boot-test/(\\d+)', () => ok({ screenshot: loginScreen })],
  ['GET /cluster/backup-info/not-backed-up', () => ok([])],
  [
    'GET /cluster/backup-info/guests',
    (data, _, { vmid: only }) =>
      ok(
        [...data.guests.values()]
          .filter(({ vmid }) => only === undefined || String(vmid) === only)
          .map(({ vmid, name, node }) => {
            const index = vmid - 100;
            const guest = { vmid, name, type: 'qemu', node, jobs: ['nightly'] };
            if (index % 9 === 4) return { ...guest, jobs: [], findings: ['no-backup', 'no-job'] };
            const backup = {
              time: now() - day / 3,
              volume: `backup-nfs:backup/vm/${vmid}/2026-01-31T23:59:59Z`,
            };
            if (index === 11) {
              const failure = { storage: 'offsite', problem: 'The last copy failed.' };
              const gaps = { 'failed-on': [failure], 'excluded-disks': ['scsi1'] };
              return {
                ...guest,
                ...gaps,
                'last-backup': backup,
                findings: ['disks-excluded', 'never-tested'],
              };
            }
            const current = { ...guest, 'last-backup': backup, 'up-to-date': 1 };
            if (index % 5 === 2) return { ...current, findings: ['same-disk', 'never-tested'] };
            const test = { ...backup, time: testTime, seconds: 21 };
            return { ...current, 'last-test': test, findings: [] };
          }),
      ),
  ],
  ['GET /cluster/recovery-key', () => ok({})],
  [
    'POST /cluster/recovery-key',
    () => ok({ key: 'ryokan-key-7K3M-9QXD-2TZP-VH4R-6WNC-8YBF-5JLG-1SAE-0UKO-3MIP' }),
  ],
  [
    'GET /cluster/jobs/schedule-analyze',
    (_, __, { schedule = '' }) =>
      /^[\w*]/.test(schedule)
        ? ok([1, 2, 3].map((run) => ({ timestamp: now() + run * day, utc: '', timezone: 'Asia/Tokyo' })))
        : fail(400, 'Parameter verification failed.', { schedule: 'invalid schedule' }),
  ],
  ['GET /nodes/([^/]+)/storage/([^/]+)/former-guests', () => ok([])],
  [
    'GET /nodes/([^/]+)/storage/([^/]+)/prunebackups',
    () =>
      ok(
        Array.from({ length: 30 }, (_, age) => ({
          volid: `backup-nfs:${age}`,
          ctime: now() - age * day,
          type: 'qemu',
          vmid: 100,
          mark: age < 7 ? 'keep' : 'remove',
        })),
      ),
  ],
  [
    'GET /nodes/([^/]+)/storage/([^/]+)/file-restore/list',
    (_, __, { filepath }) =>
      ok(
        filepath === '/'
          ? ['scsi0', 'scsi1'].map((text) => ({ filepath: `/${text}`, text, type: 'v', leaf: false }))
          : [
              { filepath: '/etc', text: 'etc', type: 'd', leaf: false, mtime: now() - 9 * day },
              { filepath: '/a', text: 'backup.log', type: 'f', leaf: true, size: 48_213, mtime: now() - day },
            ],
      ),
  ],
  [
    'GET /nodes/([^/]+)/vzdump/extractconfig',
    () =>
      ok(
        'name: web\n#qmdump#map:scsi0:drive-scsi0:local:qcow2:\n#qmdump#map:scsi1:drive-scsi1:local:qcow2:\n',
      ),
  ],
];
