/**
 * Tests the Ceph records of an upgrade: a node of the previous release is upgraded while it is in maintenance mode.
 *
 * @module-tag safety
 */
import { expect, onTestFinished, test } from 'vitest';
import { CephLab, labDisks } from '../support/ceph/ceph-lab.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { oldRelease, oldReleaseMissing } from '../support/node/old-release.ts';
import { expectReadableDocuments } from '../support/upgrade/documents.ts';
import { LabMember } from '../support/upgrade/lab.ts';
import { previousRelease } from '../support/upgrade/previous-release.ts';

const pollOptions = { timeout: 120_000, interval: 1000 };

test('keeps the OSD of the previous release running, and clears the noout flag that it has set', async ({
  skip,
}) => {
  const missing = await oldReleaseMissing(previousRelease);
  skip(missing !== undefined, missing);
  const checkout = await oldRelease(testCacheDir(), previousRelease);
  const lab = new CephLab(1, checkout);
  onTestFinished(() => lab.remove());
  const osd = async () =>
    (await lab.cephJson<{ osds: { up: number; up_from: number; state: string[] }[] }>('osd', 'dump')).osds[0];
  const state = async () => (await osd())?.state;
  const setMaintenance = (mode: string) =>
    lab.api.call('PUT', '/nodes/pve1/maintenance', { 'maintenance-mode': mode });

  await lab.start('monitors');
  await lab.api.run('POST', '/nodes/pve1/ceph/osd', { dev: labDisks[0] ?? '' }, 120);
  await expect.poll(state, pollOptions).toContain('up');
  await setMaintenance('enable');
  await expect.poll(state, pollOptions).toContain('noout');
  await expectReadableDocuments(lab.node().data, ['cephConf', 'cephKeyring', 'cephHolds']);
  const before = await osd();

  await new LabMember(lab.node(), checkout).upgrade();

  expect(await lab.api.get('/nodes/pve1/ceph/mon')).toMatchObject([{ name: 'pve1', quorum: 1 }]);
  expect(await state()).toContain('noout');
  await setMaintenance('disable');
  await expect.poll(state, pollOptions).not.toContain('noout');
  expect(await osd()).toMatchObject({ up: 1, up_from: before?.up_from });
}, 900_000);
