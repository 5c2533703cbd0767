/** Mock server routes for storages and volumes. */
import { Text, withTexts } from '@ryokan/api/text.ts';
import { testTime } from './mock-backups.ts';
import { fail, GiB, ok, type Route, rrd, storageRow } from './mock-reply.ts';

function nodeStorage(node: string, storage: string) {
  const row = storageRow(node, storage, 420 * GiB, 1000 * GiB);
  return {
    storage,
    type: row.plugintype,
    content: row.content,
    active: 1,
    enabled: 1,
    shared: row.shared,
    total: row.maxdisk,
    used: row.disk,
    avail: row.maxdisk - row.disk,
    used_fraction: row.disk / row.maxdisk,
    formats: { default: 'qcow2', supported: ['raw', 'qcow2'] },
  };
}

/** Returns three backups. The newest is immutable and the second newest is protected. */
const backupsOn = (storage: string, vmid: number) =>
  ['2026-12-03T01:00:00Z', '2026-12-02T01:00:00Z', '2026-12-01T01:00:00Z'].map((time, age) => {
    const ctime = Math.floor(Date.parse(time) / 1000);
    return {
      volid: `${storage}:backup/vm/${vmid}/${time}`,
      content: 'backup',
      format: 'pbs-vm',
      vmid,
      size: 32 * GiB,
      ctime,
      encrypted: '0e:ab:d4',
      ...(age === 0 ? { 'immutable-until': Math.floor(Date.now() / 1000) + 86_400 } : {}),
      ...(age === 0 ? { 'boot-test': { time: testTime, seconds: 21, node: 'pve1' } } : {}),
      ...(age === 2 ? { 'boot-test': { time: ctime + 900, problem: 'the guest was not up in time' } } : {}),
      ...(age === 1 ? { protected: 1, notes: 'before the upgrade' } : {}),
    };
  });

const keyFile =
  '{"kdf":null,"created":"2026-12-01T01:00:00+00:00","modified":"2026-12-01T01:00:00+00:00","data":"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=","fingerprint":"0e:ab:d4:46"}';

const lun = (number: number, contents: object) => ({
  wwid: `36001405a1b2c3d4e5f6071829304a5b${number}`,
  size: 2048 * GiB,
  state: 'optimal',
  'paths-active': 2,
  'paths-total': 2,
  'path-list': [
    { device: 'sdb', state: 'active', address: '192.0.2.1:3260' },
    { device: 'sdc', state: number === 1 ? 'failed' : 'active', address: '198.51.100.1:3260' },
  ],
  ...contents,
});
const luns = [
  lun(1, { usage: 'lvm', vgname: 'san', 'used-by-storage': 'san', state: 'degraded', 'paths-active': 1 }),
  lun(2, { usage: 'other', detail: 'VMFS_volume_member' }),
  lun(3, { usage: 'lvm', vgname: 'old' }),
  lun(4, { usage: 'unused' }),
];
const initiator = { state: 'ok', 'iscsi-initiator-name': 'iqn.1993-08.org.debian:01:5f3a9c' };

export const storageRoutes: readonly Route[] = [
  ['GET /cluster/san/status', () => ok({ luns: [], nodes: { pve1: initiator } })],
  ['GET /nodes/pve1/san/report', () => ok({ luns })],
  ['GET /nodes/pve1/san/luns', () => ok(luns)],
  ['POST /nodes/pve1/san/probe', () => ok({ targets: [], luns })],
  ['GET /nodes/pve1/import-assistant/sources', () => ok([])],
  ['GET /nodes/pve1/import-assistant/queue', () => ok([])],
  [
    'GET /nodes/([^/]+)/scan/nfs',
    (_, __, { server = '' }) =>
      server.startsWith('nas')
        ? ok(['/export/vms', '/export/backup'].map((path) => ({ path, options: '192.0.2.0/24' })))
        : fail(500, `The server '${server}' does not respond.`),
  ],
  ['GET /nodes/([^/]+)/scan/lvm', () => ok([{ vg: 'pve' }])],
  ['GET /nodes/([^/]+)/scan/lvmthin', () => ok([{ lv: 'data' }])],
  ['GET /nodes/([^/]+)/scan/zfs', () => ok([])],
  [
    'GET /nodes/([^/]+)/storage',
    (_, [, node], { content }) =>
      ok(
        ['local', 'backup-nfs']
          .map((storage) => nodeStorage(node as string, storage))
          .filter((row) => !content || row.content.split(',').includes(content)),
      ),
  ],
  ['POST /storage', () => ok({ storage: 'new', type: 'pbs', config: { 'encryption-key': keyFile } })],
  [
    'GET /nodes/([^/]+)/storage/([^/]+)/status',
    (_, [, node, storage]) =>
      ok({
        ...nodeStorage(node as string, storage as string),
        features: ['snapshots', 'clones', 'thin'],
        provisioned: 1840 * GiB,
        metadata: 0.12,
      }),
  ],
  [
    'GET /nodes/([^/]+)/storage/([^/]+)/content',
    (data, [, , storage], { content }) =>
      ok(
        (storage === 'local'
          ? data.volumes
          : [100, 105].flatMap((vmid) => backupsOn(String(storage), vmid))
        ).filter((volume) => !content || volume.content === content),
      ),
  ],
  ['GET /nodes/([^/]+)/storage/([^/]+)/iso-info', () => ok({ system: 'unknown' })],
  ['PUT /nodes/([^/]+)/storage/([^/]+)/content/(.+)', () => ok()],
  [
    'DELETE /nodes/([^/]+)/storage/([^/]+)/content/(.+)',
    (data, [, node, storage, volid]) =>
      ok(
        data.startTask(node as string, 'imgdel', storage as string, 500, () => {
          const index = data.volumes.findIndex((volume) => volume.volid === volid);
          if (index >= 0) data.volumes.splice(index, 1);
        }),
      ),
  ],
  [
    'POST /nodes/([^/]+)/storage/([^/]+)/upload',
    (data, [, node, storage]) => ok(data.startTask(node as string, 'imgcopy', storage as string, 600)),
  ],
  [
    'POST /nodes/([^/]+)/storage/([^/]+)/download-url',
    (data, [, node, storage]) => ok(data.startTask(node as string, 'download', storage as string, 6000)),
  ],
  [
    'GET /nodes/([^/]+)/query-url-metadata',
    () =>
      ok({
        filename: 'debian-13.1.0-amd64-netinst.iso',
        size: 783 * 1024 ** 2,
        mimetype: 'application/x-iso9660-image',
      }),
  ],
  [
    'GET /nodes/([^/]+)/storage/([^/]+)/rrddata',
    () => ok(rrd({ used: (t) => (420 + t) * GiB, total: () => 1000 * GiB })),
  ],
  [
    'GET /nodes/([^/]+)/disks/zfs',
    () => ok([{ name: 'tank', size: 8e12, free: 3e12, alloc: 5e12, frag: 4, dedup: 1, health: 'DEGRADED' }]),
  ],
  [
    'GET /nodes/([^/]+)/disks/zfs/tank',
    () => {
      const disk = (name: string, state: string, read: number) => ({
        name,
        state,
        read,
        write: 0,
        cksum: read * 2,
        msg: '',
        leaf: 1,
      });
      const mirror = { ...disk('mirror-0', 'DEGRADED', 0), leaf: 0 };
      return ok({
        name: 'tank',
        state: 'DEGRADED',
        errors: 'No known data errors',
        status: 'One or more devices are faulted in response to persistent errors.',
        action: 'Replace the faulted device, or use zpool clear to mark it repaired.',
        children: [
          {
            ...disk('tank', 'DEGRADED', 0),
            leaf: 0,
            children: [
              { ...mirror, children: [disk('/dev/sdf', 'ONLINE', 0), disk('/dev/sdg', 'FAULTED', 14)] },
            ],
          },
        ],
      });
    },
  ],
  [
    'GET /nodes/([^/]+)/disks/members',
    () =>
      ok([
        { member: 'zfs/tank/11', array: 'zfs tank', system: 0, state: 'ok', disk: '/dev/sdf' },
        { member: 'zfs/tank/12', array: 'zfs tank', system: 0, state: 'failed', label: '/dev/sdg' },
      ]),
  ],
  [
    'GET /nodes/([^/]+)/disks/replace',
    () => {
      const text = 'Wait until /dev/sda has all data. Guests keep running.';
      return ok(withTexts({ steps: [new Text('disk.stepRebuild', text, ['/dev/sda'])], warnings: [] }));
    },
  ],
  [
    'GET /nodes/([^/]+)/disks/lvmthin',
    () => ok([{ lv: 'data', vg: 'pve', lv_size: 7e11, used: 3e11, metadata_size: 7e9, metadata_used: 1e9 }]),
  ],
  [
    'GET /nodes/([^/]+)/disks/lvm',
    () => {
      const disk = { name: '/dev/nvme0n1p3', size: 9e11, free: 2e11, leaf: 1 };
      return ok({ leaf: 0, children: [{ ...disk, name: 'pve', leaf: 0, lvcount: 3, children: [disk] }] });
    },
  ],
  [
    'GET /nodes/([^/]+)/disks/directory',
    () => ok([{ path: '/mnt/pve/usb', device: '/dev/sdh1', type: 'ext4', unitfile: '', options: '' }]),
  ],
  [
    'GET /nodes/([^/]+)/disks/smart',
    () =>
      ok({
        health: 'PASSED',
        type: 'ata',
        attributes: [
          ['5', 'Reallocated_Sector_Ct', 100, 10, '0'],
          ['9', 'Power_On_Hours', 96, 0, '31337'],
          ['194', 'Temperature_Celsius', 64, 0, '36 (Min/Max 18/52)'],
          ['197', 'Current_Pending_Sector', 100, 0, '0'],
        ].map(([id, name, value, threshold, raw]) => ({
          id,
          name,
          value,
          worst: value,
          threshold,
          raw,
          flags: '-O--CK',
          fail: id === '197' ? 'In_the_past' : '-',
        })),
      }),
  ],
  [
    'GET /nodes/([^/]+)/disks/list',
    () =>
      ok([
        {
          devpath: '/dev/nvme0n1',
          type: 'nvme',
          size: 960 * GiB,
          gpt: 1,
          mounted: 1,
          osdid: -1,
          model: 'SAMSUNG MZQL2960HCJR',
          serial: 'S64FNE0R800123',
          health: 'PASSED',
          wearout: 97,
          used: 'partitions',
          usage: '/, /boot/efi',
        },
        {
          devpath: '/dev/sda',
          type: 'hdd',
          size: 7452 * GiB,
          gpt: 0,
          mounted: 0,
          osdid: -1,
          model: 'ST8000NM000A',
          serial: 'WSD12345',
          health: 'PASSED',
          wearout: 'N/A',
        },
        {
          devpath: '/dev/sdb',
          type: 'hdd',
          size: 7452 * GiB,
          gpt: 0,
          mounted: 0,
          osdid: -1,
          model: 'ST8000NM000A',
          serial: 'WSD12346',
          health: 'FAILED',
          wearout: 'N/A',
          used: 'ext4',
        },
        ...['c', 'd', 'e'].map((letter, index) => ({
          devpath: `/dev/sd${letter}`,
          type: 'hdd',
          size: 7452 * GiB,
          gpt: 0,
          mounted: 0,
          osdid: -1,
          model: 'ST8000NM000A',
          serial: `WSD1235${index}`,
          health: 'PASSED',
          wearout: 'N/A',
        })),
      ]),
  ],
  [
    'GET /storage',
    () =>
      ok([
        {
          storage: 'local',
          type: 'dir',
          path: '/var/lib/ryokan/storage',
          content: 'images,rootdir,iso,vztmpl,backup,snippets,import',
          digest: '0',
        },
        {
          storage: 'backup-nfs',
          type: 'nfs',
          server: '192.0.2.50',
          export: '/export/backup',
          content: 'backup',
          deduplicate: 1,
          shared: 1,
          digest: '0',
        },
        {
          storage: 'offsite',
          type: 's3',
          endpoint: 'https://s3.example.com',
          bucket: 'backups',
          shared: 1,
          nodes: 'pve2',
          content: 'backup',
          digest: '0',
        },
      ]),
  ],
];
