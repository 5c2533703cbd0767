/** Updates Debian containers while the package manager, the guest, the repository or the node misbehaves. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { notesService, type PatchSite, startPatchSite } from '../../support/containers/patch-site.ts';
import { ensureTiny } from '../../support/images/built-in-image.ts';
import { tokenSession } from '../../support/node/api-session.ts';
import { killWorker } from '../../support/node/kill-worker.ts';

const timeout = 600_000;
let site: PatchSite;
let version = 1;
/** Each has sent one report. */
let failedRuns = 0;

const publish = (options: Parameters<typeof notesService>[1] = {}) =>
  site.publish(++version, notesService(version, options));
const json = async (line: string) => JSON.parse(await site.ryokan(`${line} -o json`));
const snapshotCount = async (vmid: number) =>
  (await json(`pvesh get /nodes/patch/lxc/${vmid}/snapshot`)).length - 1;
const failure = async (line: string) => {
  const { code, stderr } = await site.attempt(line);
  expect(code, stderr).not.toBe(0);
  if (line.startsWith('update ')) failedRuns++;
  return stderr;
};
/** Keeps the upgrade waiting until /run/go exists. */
const gate = 'touch /run/waiting; until [ -e /run/go ]; do sleep 0.2; done; rm /run/waiting /run/go';
const atGate = () =>
  expect.poll(() => site.succeeds('one', '[ -e /run/waiting ]'), { timeout, interval: 500 }).toBe(true);

beforeAll(async () => {
  site = await startPatchSite('patch');
  for (const guest of ['one', 'two']) await site.launch(guest);
  for (const guest of ['one', 'two']) await site.install(guest);
}, 1_800_000);

afterAll(() => site?.stop(), timeout);

describe('the update of guests', { timeout }, () => {
  test('takes no snapshot of a guest that is up to date', async () => {
    expect((await site.attempt('update one')).stderr).toContain('(one): nothing to install');
    expect(await snapshotCount(100)).toBe(0);
  });

  test('reads a source that does not respond as unknown, and changes no listed guest', async () => {
    await publish();
    await site.shell(
      'two',
      "echo 'deb [trusted=yes] http://127.0.0.1:9 ./' >/etc/apt/sources.list.d/gone.list; echo 'Acquire::Retries 0;' >/etc/apt/apt.conf.d/quick",
    );
    expect(await failure('update one two')).toMatch(/\(two\): the package manager has failed .* refreshing/);
    expect(await site.rowOf('two')).toEqual(expect.not.objectContaining({ updates: expect.anything() }));
    expect(await site.ryokan('updates two --log')).toContain('127.0.0.1:9');
    expect(await site.served('one')).toBe(1);
  });

  test('lets a job for all guests skip that guest, and sends one report', async () => {
    await site.ryokan('update-job add weekly --all 1 --schedule 2099-01-01');
    expect((await site.attempt('update-job run weekly')).stdout).toMatch(
      /\(one\): updated.*\(two\): skipped/s,
    );
    await expect.poll(() => json('update-job show weekly')).toMatchObject({ status: 'warning' });
    const reports = async () =>
      (await site.ryokan('notification history')).match(/Guest update complete: 1 updated, 1 skipped/g);
    await expect.poll(reports, { timeout: 60_000, interval: 1000 }).toHaveLength(1);
    await site.shell('two', 'rm /etc/apt/sources.list.d/gone.list');
  });

  test('fails a job that skips every guest', async () => {
    await site.ryokan('pct set 101 --tags cut-off');
    await site.shell('two', 'mv /etc/apt/sources.list /root/');
    await site.ryokan('update-job add none --tags cut-off --schedule 2099-01-01');
    expect(await failure('update-job run none')).toContain('every selected guest was skipped');
    failedRuns++;
    await site.shell('two', 'mv /root/sources.list /etc/apt/');
  });

  test('counts a held security update, and names it', async () => {
    await site.shell('two', 'apt-mark hold notes');
    await site.ryokan('updates two --refresh');
    await site.shell('two', 'apt-mark unhold notes');
    expect(await site.rowOf('two')).toMatchObject({ 'held-security': 1, 'held-packages': ['notes'] });
  });

  test('does not begin in a guest that is nearly full', async () => {
    await site.shell('two', 'fallocate -l $(($(df -k --output=avail / | tail -n 1) - 8000))K /root/filler');
    expect(await failure('update two')).toMatch(/has not begun, because it needs .* in the guest's \/usr/);
    await site.shell('two', 'rm /root/filler');
    expect(await snapshotCount(101)).toBe(0);
  });

  test('stops at a service that crashes after 10 seconds, and reports the guest as a finding', async () => {
    await publish({ lifeSeconds: 10 });
    expect(await failure('update one two')).toMatch(/\(one\): .*no longer do: notes/);
    expect(await site.served('two')).toBe(1);
    const doctor = async () => (await site.attempt('doctor')).stdout;
    await expect
      .poll(doctor, { timeout: 90_000, interval: 2000 })
      .toMatch(/last update of .*one.* has failed/);
  });

  test('offers the rollback only to a user who may roll that guest back', async () => {
    await site.ryokan('pveum user add bob@pve');
    await site.ryokan('pveum acl modify /vms/100 --users bob@pve --roles PVEVMUser');
    const { 'full-tokenid': id, value } = await json('pveum user token add bob@pve ci --privsep 0');
    const rows = await tokenSession(site.node.url, `${id}=${value}`).call('GET', '/cluster/guest-updates');
    expect(rows).toEqual([expect.not.objectContaining({ snapshot: expect.anything() })]);
    expect(await site.rowOf('one')).toHaveProperty('snapshot');
    await site.ryokan('updates one --accept');
  });

  test('keeps the first snapshot if the package manager has aborted and the services still work', async () => {
    await publish();
    await site.shell('one', `echo 'DPkg::Pre-Invoke { "false"; };' >/etc/apt/apt.conf.d/abort`);
    const wayBack = async () => /ryokan rollback 100 [\w-]+/.exec(await failure('update one'))?.[0];
    const first = await wayBack();
    expect([first, await wayBack()]).toEqual([expect.any(String), first]);
    await site.shell('one', 'rm /etc/apt/apt.conf.d/abort');
  });

  test('survives a restart of the daemon, and makes a backup wait', async () => {
    await publish({ before: gate });
    const update = site.attempt('update one');
    await atGate();
    expect(await site.rowOf('one')).toMatchObject({ state: 'updating' });
    await site.node.down();
    await site.node.up();
    const backup = await site.ryokan('backup one --detach');
    await expect.poll(() => site.ryokan('pvenode task log', backup.trim())).toContain('waiting');
    await site.shell('one', 'touch /run/go');
    expect((await update).code).toBe(0);
    expect(await site.served('one')).toBe(version);
    await site.ryokan('pvenode task follow', backup.trim());
  });

  test('ends as failed if the package manager hangs, and completes the update later', async () => {
    await publish({ before: `[ -e /root/once ] || { touch /root/once; echo secret-output; ${gate}; }` });
    const stderr = await failure('update one --timeout 10');
    expect(stderr).toMatch(/printed nothing for 10 s.*\| secret-output/s);
    const { upid = '', snapshot } = (await site.rowOf('one')) ?? {};
    expect(await site.ryokan('pvenode task log', upid)).not.toContain('secret-output');
    expect(await failure('update one')).toContain('an earlier upgrade is still running');
    await site.ryokan('stop one --force');
    await site.ryokan('start one');
    const count = await snapshotCount(100);
    await site.ryokan('update one');
    // A snapshot of the half-installed guest would be the default target of a rollback.
    expect(await snapshotCount(100)).toBe(count);
    expect(await site.served('one')).toBe(version);
    expect(await site.rowOf('one')).toMatchObject({ state: 'current' });
    expect(await site.ryokan('pct listsnapshot 100')).toContain(snapshot);
  });

  test('ends as failed if the guest restarts during the upgrade', async () => {
    await publish({ before: `[ -e /root/twice ] || { touch /root/twice; ${gate}; }` });
    const update = failure('update one');
    await atGate();
    await site.attempt('exec one -- systemctl reboot --force');
    expect(await update).toMatch(/has stopped or restarted.*ryokan rollback 100/);
    await expect
      .poll(() => site.succeeds('one', 'systemctl is-active notes'), { timeout, interval: 500 })
      .toBe(true);
  });

  test('keeps a broken guest from passing a later run, until its state is accepted', async () => {
    await site.ryokan('pct set 100 --check tcp:8000');
    await publish({ isBroken: true });
    expect(await failure('update one two --wait 2')).toContain('(one): the service is unhealthy');
    expect(await failure('update two one --wait 2')).toContain('(one): the service is unhealthy');
    expect(await site.served('two')).toBe(1);
    await site.ryokan('updates one --accept');
    expect(await site.rowOf('one')).toMatchObject({ state: 'current' });
  });

  test('reports a replaced program that still runs, and reboots only if allowed', async () => {
    await publish({
      before: 'cp /usr/lib/systemd/systemd-journald /tmp/new; mv /tmp/new /usr/lib/systemd/systemd-journald',
    });
    await site.ryokan('update two');
    expect(await site.rowOf('two')).toMatchObject({ state: 'pending', updates: 0, reboot: 1 });
    expect((await site.attempt('update two --reboot')).stderr).toContain('(two): updated');
    expect(await site.rowOf('two')).toMatchObject({ state: 'current', reboot: 0 });
    expect(await site.served('two')).toBe(version);
  });

  test('needs the permission to run commands, and limits the snapshots of such a user', async () => {
    await site.ryokan('pveum user add ann@pve');
    await site.ryokan('pveum acl modify /vms/101 --users ann@pve --roles PVEVMUser');
    const { 'full-tokenid': id, value } = await json('pveum user token add ann@pve ci --privsep 0');
    const ann = tokenSession(site.node.url, `${id}=${value}`);
    await expect(ann.call('POST', '/cluster/guest-updates', { vms: ['101'] })).rejects.toThrow(
      'VM.Config.Options',
    );
    expect(await ann.call('GET', '/cluster/guest-updates')).toMatchObject([{ vmid: 101, permitted: 0 }]);
    await site.ryokan('pveum role add Options --privs VM.Config.Options');
    await site.ryokan('pveum acl modify /vms/101 --users ann@pve --roles Options');
    const update = async () => {
      await publish();
      return site.attempt(
        'pvenode task follow',
        await ann.call('POST', '/cluster/guest-updates', { vms: ['101'] }),
      );
    };
    expect((await update()).code).toBe(0);
    expect((await update()).stderr).toMatch(/no way back: the guest has 3 expiring snapshots/);
    failedRuns++;
    expect(await site.served('two')).toBe(version - 1);
  });

  test('gives way to a forced stop, and reports a run whose worker is killed', async () => {
    await publish({ before: gate });
    const upid = (await site.ryokan('update one --detach')).trim();
    await atGate();
    await killWorker(upid);
    const history = () => site.ryokan('notification history -o json');
    const failures = async () =>
      JSON.parse(await history()).filter((entry: object) => /Guest update failed/.test(JSON.stringify(entry)))
        .length;
    await expect.poll(failures, { timeout: 60_000, interval: 1000 }).toBe(failedRuns + 1);
    await site.ryokan('stop one --force');
    expect(await site.rowOf('one')).toMatchObject({ state: 'failed' });
  });

  test('follows a slow package manager in a guest with BusyBox', async () => {
    await ensureTiny();
    await site.ryokan('launch tiny small --container --disk 1');
    expect(await failure('updates small --refresh')).toContain('none of apt, dnf and apk');
    await site.shell(
      'small',
      `mkdir -p /etc/apk; echo notes | tee /etc/apk/world >/etc/apk/repositories
      printf '#!/bin/sh\\nsleep 2; echo "(1/1) Upgrading notes (1 -> 2)"' >/bin/apk; chmod +x /bin/apk`,
    );
    expect(await site.ryokan('updates small --refresh')).toMatch(/small +pending +1 +unknown/);
  });
});
