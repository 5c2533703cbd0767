/**
 * Starts this release on the recorded data folders of formats 2 and later (test/fixtures/old-data). The node must give
 * compatible responses and continue with that data. The tests of a format build on each other.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { catalog, type DocumentName } from '@ryokan/server/config-store/catalog/catalog.ts';
import { openSqliteStore } from '@ryokan/server/config-store/sqlite/store.ts';
import { upgradeSteps } from '@ryokan/server/upgrade/steps.ts';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { type ApiSession, logIn, tokenSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import {
  type RecordedSamples,
  readRecordedSamples,
  samplePassword,
  unpackOldData,
} from '../../support/node/old-data.ts';
import { shellOf } from '../../support/node/standby-site.ts';
import { expectReadableDocuments } from '../../support/upgrade/documents.ts';
import { checksum, Disk, firstImage } from '../../support/upgrade/guests.ts';
import { recordResponses, responseChanges, withoutUids } from '../../support/upgrade/responses.ts';

const waitOptions = { timeout: 60_000, interval: 1000 };
const base = '/nodes/test1';

/** The kinds of documents that each format adds to the recording. */
const addedKinds: Readonly<Record<number, readonly DocumentName[]>> = {
  2: ['recoveryKey', 'realmPassword', 'notificationSecrets', 'storageEncryptionKey'],
  3: ['backupState', 'jobRuns', 'healthMutes', 'healthSummary', 'metricCredential'],
  4: ['poolQuotas'],
  5: ['classPlan', 'classMember'],
};

/** Format 2 returned these two fields as strings, unlike Proxmox VE. */
const withCurrentTypes = (values: RecordedSamples['values']): RecordedSamples['values'] =>
  JSON.parse(JSON.stringify(values), (key, value) => {
    if (key === 'snaptime') return Number(value);
    return key === 'next-id' ? { lower: '500' } : value;
  });

/** These lists named only the container on a folder storage, which now supports snapshots. */
const liftedSnapshotLimit =
  /^\/cluster\/(?:jobs\/snapshot-limits: result|guest-protection: result\[]\.limits)\[].* is gone$/;

/** The digest of a document that can hold secrets is keyed, so it differs from the recorded one. */
const withoutDigests = (values: unknown): object =>
  JSON.parse(JSON.stringify(values), (key, value) => (key === 'digest' ? undefined : value));

/** The recorded mute has expired by now. */
async function extendMutes(data: string): Promise<void> {
  const store = openSqliteStore(join(data, 'config.db'));
  const until = `"until":${Math.floor(Date.now() / 1000) + 3600}`;
  const writes = catalog.healthMutes
    .list(store)
    .map(({ path, text }) => ({ path, text: text.replace(/"until": ?\d+/, until) }));
  await store.commit([], writes);
  await store.close();
}

describe.each([2, 3, 4, 5])('data format %i', (format) => {
  let root: string;
  let data: string;
  let recorded: RecordedSamples;
  let node: TestNode;
  let api: ApiSession;
  const cli = (line: string) => shellOf(node)(line);

  beforeAll(async () => {
    root = await unpackOldData(format);
    data = join(root, 'data');
    recorded = await readRecordedSamples(format, root);
    if (format === 2) recorded = { ...recorded, values: withCurrentTypes(recorded.values) };
    const kinds = Object.entries(addedKinds).flatMap(([first, names]) =>
      Number(first) <= format ? names : [],
    );
    await expectReadableDocuments(data, kinds);
    await extendMutes(data);
    node = await startNode({ dataDir: data, natBridge: format >= 5, controlGroups: format >= 5 });
    // At a boot, ifupdown2 creates the bridge of the private network.
    if (format >= 5) await node.namespace.run('ip', 'link', 'add', 'lab', 'up', 'type', 'bridge');
    api = await node.admin();
  });

  afterAll(async () => {
    if (format >= 5) await api?.request('POST', `${base}/lxc/201/status/stop`);
    await node?.stop();
    if (root) await rm(root, { recursive: true, force: true });
  });

  test('runs every data upgrade, and removes the marker file of earlier releases', async () => {
    await vi.waitFor(async () => {
      const { steps } = JSON.parse(await readFile(join(data, 'upgrade-steps.json'), 'utf8'));
      expect(steps).toEqual(Object.fromEntries(upgradeSteps.map(({ name }) => [name, 'done'])));
    }, waitOptions);
    expect(existsSync(join(data, 'paths-converted'))).toBe(false);
    for (const guest of ['qemu/100', 'lxc/200'])
      expect(await api.get(`${base}/${guest}/config`)).toMatchObject({
        meta: expect.stringContaining('uid='),
      });
  });

  test('answers every query with the same fields and types', async () => {
    const before = new Map(Object.entries({ ...recorded.shapes, ...recorded.values }));
    // Removed on purpose; see scripts/check/interface/corrections.ts.
    before.delete(`${base}/resources`);
    const removedDefaults = ['krbd', 'is_mountpoint'].map(
      (option) => `/plugins/storage/plugin: result[].schema.${option}.default is gone`,
    );
    const isUnexpected = (change: string) =>
      !removedDefaults.includes(change) && !liftedSnapshotLimit.test(change);
    expect(before.size).toBeGreaterThan(100);
    // Usage figures appear with the first samples after a start.
    await vi.waitFor(async () => {
      const changes = responseChanges(before, await recordResponses(api, before.keys()));
      expect(changes.filter(isUnexpected)).toEqual([]);
    }, waitOptions);
  });

  test('keeps the settings, snapshots, backups and guest identities', async () => {
    const after = await recordResponses(api, Object.keys(recorded.values));
    const comparable = (values: object) => withoutDigests(format === 2 ? withoutUids(values) : values);
    expect(comparable(Object.fromEntries(after))).toMatchObject(comparable(recorded.values));
  });

  test('accepts the password and the API token of a user', async () => {
    for (const session of [
      await logIn(node.url, 'sample@pve', samplePassword),
      tokenSession(node.url, `sample@pve!sample=${recorded.token}`),
    ])
      expect(await session.get(`${base}/qemu/100/config`).finally(() => session.close())).toHaveProperty(
        'scsi0',
      );
  });

  if (format >= 3)
    test('keeps a finding muted', async () => {
      await vi.waitFor(async () => {
        const { findings } = await api.call<{ findings: { id: string }[] }>(
          'POST',
          '/cluster/health/refresh',
        );
        expect(findings.filter(({ id }) => id === 'backups-no-job')).toMatchObject([
          { 'muted-until': expect.any(Number) },
        ]);
      }, waitOptions);
    });

  test('backs up a VM again, and restores the backups of both releases', async () => {
    await api.run('POST', `${base}/qemu/100/status/start`);
    await api.run('POST', `${base}/vzdump`, { vmid: 100, storage: 'chunks', remove: 0 });
    const archives = await api.get<{ volid: string }[]>(`${base}/storage/chunks/content`, { vmid: 100 });
    expect(archives).toHaveLength(2);
    // The recording has one write before its backup, and one after it.
    const disk = new Disk(100, 'scsi0');
    for (const [index, archive] of archives
      .map(({ volid }) => volid)
      .sort()
      .entries()) {
      disk.nextWrite();
      await api.run('POST', `${base}/qemu`, { vmid: 300 + index, archive, unique: 1 });
      expect(await checksum(firstImage({ data }, 300 + index))).toBe(disk.expectedChecksum);
    }
  });

  if (format >= 4)
    test('continues a class without a second guest for its member', async () => {
      const guests = async () => {
        const members = await api.get<{ guests: { vmid: number }[] }[]>('/cluster/classes/members', {
          poolid: 'class',
        });
        return members.map((member) => member.guests.map(({ vmid }) => vmid));
      };
      expect(await guests()).toEqual([[500]]);
      await cli('class apply class');
      expect(await guests()).toEqual([[500]]);
    });

  if (format >= 5)
    test('keeps a private network', async () => {
      expect(await api.get('/cluster/sdn/vnets')).toMatchObject([{ vnet: 'lab' }]);
      expect(await api.get(`${base}/launch`)).toMatchObject({ 'private-bridges': ['lab'] });
    });

  if (format >= 5)
    test('starts an application with the variables of its image and its own', async () => {
      await cli('pct start 201');
      expect(await cli('pct status 201')).toContain('running');
      const { pid } = await api.get<{ pid: number }>(`${base}/lxc/201/status/current`);
      const variables = (await readFile(`/proc/${pid}/environ`, 'utf8')).split('\0');
      expect(variables).toEqual(expect.arrayContaining(['A=1', 'B=2']));
      await cli('pct stop 201');
    });

  if (format >= 5)
    test('updates a standby and fails over to it', async () => {
      await cli('standby update dr');
      expect(await api.get('/cluster/standby/dr/guests')).toMatchObject([{ state: 'standby' }]);
      await cli('standby failover dr');
      expect(await api.get('/cluster/standby/dr/guests')).toMatchObject([{ state: 'active' }]);
    });
});
