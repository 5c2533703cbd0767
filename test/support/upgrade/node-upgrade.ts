/**
 * A node of an earlier release creates its data and answers the queries of its API. After the upgrade, it must give
 * compatible responses and continue with that data. Each test builds on the previous ones.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { testCacheDir } from '../images/asset-cache.ts';
import { writeBusyboxTemplate } from '../images/busybox-template.ts';
import { type ApiSession, logIn, tokenSession, type Verb } from '../node/api-session.ts';
import type { Parameters } from '../node/http-client.ts';
import { startNode, type TestNode } from '../node/node.ts';
import { oldRelease } from '../node/old-release.ts';
import { powerOff } from '../vm/power-off.ts';
import { expectReadableDocuments } from './documents.ts';
import { checksum, Disk, firstImage, newDisk } from './guests.ts';
import { queryPaths, type Responses, recordResponses, responseChanges } from './responses.ts';

const waitOptions = { timeout: 60_000, interval: 1000 };
const base = '/nodes/test1';
const [vm, container] = [`${base}/qemu/100`, `${base}/lxc/200`];
const password = 'correct horse battery';
const schedule = '2099-01-01 03:00';
const rule = { type: 'in', action: 'ACCEPT', proto: 'tcp', dport: 22 };

const settings: readonly (readonly [Verb, string, Parameters])[] = [
  ['POST', '/access/groups', { groupid: 'sample' }],
  ['POST', '/access/roles', { roleid: 'sample', privs: 'VM.Audit' }],
  ['POST', '/access/users', { userid: 'sample@pve', password, groups: 'sample' }],
  ['PUT', '/access/acl', { path: '/vms', groups: 'sample', roles: 'sample' }],
  [
    'POST',
    '/access/domains',
    {
      realm: 'sample',
      type: 'ldap',
      server1: '127.0.0.1',
      base_dn: 'dc=a',
      user_attr: 'uid',
      bind_dn: 'cn=b',
      password,
    },
  ],
  ['POST', '/pools', { poolid: 'sample' }],
  ['PUT', '/cluster/options', { keyboard: 'ja', 'next-id': 'lower=500' }],
  ['PUT', `${base}/config`, { description: '一号機' }],
  ...['/cluster', base, vm, container].map((owner) => ['POST', `${owner}/firewall/rules`, rule] as const),
  ['POST', '/cluster/backup', { id: 'sample', schedule, vmid: 100, storage: 'chunks' }],
  [
    'POST',
    '/cluster/notifications/endpoints/smtp',
    {
      name: 'sample',
      server: '127.0.0.1',
      'from-address': 'a@example.com',
      mailto: 'b@example.com',
      username: 'a',
      password,
      disable: 1,
    },
  ],
  [
    'POST',
    '/cluster/metrics/server/sample',
    { type: 'influxdb', server: '127.0.0.1', port: 8086, influxdbproto: 'http', token: 'secret', disable: 1 },
  ],
  ['POST', '/cluster/mapping/usb', { id: 'sample', map: 'node=test1,id=1234:5678' }],
  ['POST', '/cluster/mapping/pci', { id: 'sample', map: 'node=test1,path=0000:7f:00.0,id=1234:5678' }],
  ['PUT', '/cluster/health/summary', { schedule: 'tue 09:00' }],
];

const objects = {
  'nodes/{node}': 'test1',
  'qemu/{vmid}': 100,
  'lxc/{vmid}': 200,
  'storage/{storage}': 'chunks',
  'users/{userid}': 'sample@pve',
  'rules/{pos}': 0,
  ...Object.fromEntries(
    'groups/{groupid} roles/{roleid} domains/{realm} token/{tokenid} pools/{poolid} backup/{id} smtp/{name} server/{id} usb/{id} pci/{id} snapshot/{snapname}'
      .split(' ')
      .map((segments) => [segments, 'sample']),
  ),
};

/** These responses show only stored data, so their values must be equal too. */
const stored =
  /\/(sample|sample%40pve|acl|options|rules|snapshot|content|recovery-key|mutes|(\d+|test1|sample)\/config)$/;

export function defineNodeUpgradeTests(commit: string): void {
  const disk = new Disk(100, 'scsi0');
  let old: TestNode;
  let upgraded: TestNode | undefined;
  let api: ApiSession;
  let backups: string;
  let token: string;
  let oldChecksum: string;
  let before: Responses;

  async function createGuests(): Promise<void> {
    const cache = join(old.dataDir, 'storage/template/cache');
    await mkdir(cache, { recursive: true });
    await writeBusyboxTemplate(join(cache, 'busybox.tar.gz'));
    const ostemplate = 'local:vztmpl/busybox.tar.gz';
    await api.run('POST', `${base}/lxc`, { vmid: 200, ostemplate, rootfs: 'local:0.1', unprivileged: 1 });
    await api.run('POST', `${base}/qemu`, { vmid: 100, memory: 32, vga: 'none', scsi0: newDisk });
    await api.run('POST', `${vm}/snapshot`, { snapname: 'sample' });
    await api.run('POST', `${vm}/status/start`);
  }

  /** Leaves the VM powered off, with a write that only its saved bitmap records. */
  async function backUpAndPowerOff(): Promise<void> {
    await disk.write({ data: old.dataDir });
    oldChecksum = disk.expectedChecksum;
    await api.call('POST', '/cluster/backup/sample/run');
    await vi.waitFor(async () => {
      expect(await api.get(`${base}/tasks`, { typefilter: 'vzdump' })).toMatchObject([{ status: 'OK' }]);
    }, waitOptions);
    await disk.write({ data: old.dataDir });
    await powerOff(old, 100);
    await vi.waitFor(async () => {
      expect(existsSync(join(old.dataDir, 'bitmaps/100/scsi0.qcow2'))).toBe(true);
      expect(await api.get('/cluster/resources', { type: 'vm' })).toMatchObject(
        Array(2).fill({ status: 'stopped' }),
      );
    }, waitOptions);
  }

  beforeAll(async () => {
    backups = await mkdtemp('/tmp/ryokan-backups-');
    old = await startNode({ checkout: await oldRelease(testCacheDir(), commit) });
    api = await old.admin();
    await old.addStorage({
      storage: 'chunks',
      type: 'dir',
      path: join(backups, 'chunks'),
      content: 'backup',
      deduplicate: 1,
      'encryption-key': 'autogen',
    });
    await old.cli('pvesh', 'create', '/cluster/recovery-key');
    await createGuests();
    for (const [verb, path, parameters] of settings) await api.call(verb, path, parameters);
    token = (
      await api.call<{ value: string }>('POST', '/access/users/sample@pve/token/sample', { privsep: 0 })
    ).value;
    await backUpAndPowerOff();
    // Without an enabled job, there is a warning to record and mute.
    await api.call('PUT', '/cluster/backup/sample', { enabled: 0 });
    await vi.waitFor(async () => {
      await api.call('POST', '/cluster/health/refresh');
      await api.call('POST', '/cluster/health/mutes', { id: 'backups-no-job', comment: 'known' });
    }, waitOptions);
    before = await recordResponses(api, queryPaths(commit.slice(0, 8), objects));
    await old.down();
  });

  afterAll(async () => {
    await upgraded?.stop();
    await old?.stop();
    await rm(backups, { recursive: true, force: true });
  });

  test('has only documents that the current release can read', () =>
    expectReadableDocuments(old.dataDir, [
      'backupState',
      'jobRuns',
      'recoveryKey',
      'healthMutes',
      'healthSummary',
      'realmPassword',
      'notificationSecrets',
      'metricCredential',
      'storageEncryptionKey',
    ]));

  test('answers every query with the same fields and types after the upgrade', async () => {
    upgraded = await startNode({ dataDir: old.dataDir });
    api = await upgraded.admin();
    expect(before.size).toBeGreaterThan(150);
    // Usage figures appear with the first samples after a start.
    await vi.waitFor(async () => {
      expect(responseChanges(before, await recordResponses(api, before.keys()))).toEqual([]);
    }, waitOptions);
  });

  test('keeps the settings, snapshots, backups and guest identities', async () => {
    const expected = new Map([...before].filter(([path]) => stored.test(path)));
    const after = await recordResponses(api, expected.keys());
    expect(Object.fromEntries(after)).toMatchObject(Object.fromEntries(expected));
    for (const guest of [vm, container])
      expect(after.get(`${guest}/config`)).toMatchObject({ meta: expect.stringContaining('uid=') });
  });

  test('accepts the password and the API token of a user', async () => {
    const url = upgraded?.url ?? '';
    for (const session of [
      await logIn(url, 'sample@pve', password),
      tokenSession(url, `sample@pve!sample=${token}`),
    ])
      expect(await session.get(`${base}/qemu`).finally(() => session.close())).toMatchObject([{ vmid: 100 }]);
  });

  test('keeps a finding muted and does not record it as new again', async () => {
    const isMuted = ({ id }: { id: string }) => id === 'backups-no-job';
    await vi.waitFor(async () => {
      const { findings } = await api.call<{ findings: { id: string }[] }>('POST', '/cluster/health/refresh');
      expect(findings.filter(isMuted)).toMatchObject([{ 'muted-until': expect.any(Number) }]);
    }, waitOptions);
    const history = await api.get<{ id: string; change: string }[]>('/cluster/health/history');
    expect(history.filter(isMuted).filter(({ change }) => change === 'new')).toHaveLength(1);
  });

  test('backs up incrementally with the saved bitmap, and restores the backups of both releases', async () => {
    await api.run('POST', `${vm}/status/start`);
    const { log } = await api.run('POST', `${base}/vzdump`, { vmid: 100, storage: 'chunks' });
    expect(log.join('\n')).toContain(' 4.00 MiB changed');
    const archives = await api.get<{ volid: string }[]>(`${base}/storage/chunks/content`, { vmid: 100 });
    const checksums: string[] = [];
    for (const [index, archive] of archives
      .map(({ volid }) => volid)
      .sort()
      .entries()) {
      await api.run('POST', `${base}/qemu`, { vmid: 300 + index, archive, unique: 1 });
      checksums.push(await checksum(firstImage({ data: old.dataDir }, 300 + index)));
    }
    expect(checksums).toEqual([oldChecksum, disk.expectedChecksum]);
  });
}
