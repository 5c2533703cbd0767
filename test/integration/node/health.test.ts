/** Creates real problems on a node, and checks that `ryokan doctor` reports, mutes and resolves them. */
import { readFileSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { ResultOf } from '../../../packages/api/src/method.ts';
import type { healthHistory, healthReport } from '../../../packages/api/src/methods/cluster/health.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { btrfsCheck } from '../../../packages/server/src/storage/hardware/disks/pool-health.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { projectRoot, startNode, type TestNode } from '../../support/node/node.ts';

type Report = ResultOf<typeof healthReport>;

const waitOptions = { timeout: 60_000, interval: 500 };
let node: TestNode;
let admin: ApiSession;

beforeAll(async () => {
  node = await startNode({ name: 'health1' });
  admin = await node.admin();
});
afterAll(() => node?.stop());

const refresh = () => admin.call<Report>('POST', '/cluster/health/refresh');
const expectSeverity = (id: string, severity: string | undefined) =>
  vi.waitFor(
    async () => expect((await refresh()).findings.find((found) => found.id === id)?.severity).toBe(severity),
    waitOptions,
  );

test('follows the backups of a guest from the first job to a lost archive, across a restart', async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, memory: 32, scsi0: 'local:0.01' });
  await expectSeverity('backups-same-disk-local', 'warning');
  await admin.call('DELETE', '/cluster/backup/default-backup');
  await expectSeverity('backups-no-job', 'warning');
  await admin.call('POST', '/cluster/backup', { vmid: '100', storage: 'local', schedule: '2060-01-01' });
  await expectSeverity('backup-100', 'info');
  await admin.run('POST', `${node.path}/vzdump`, { vmid: '100', storage: 'local' });
  await expectSeverity('backups-same-disk-local', 'warning');
  await expectSeverity('boot-tests-never', 'info');
  await expectSeverity('backup-100', undefined);

  const dump = join(node.dataDir, 'storage', 'dump');
  for (const name of await readdir(dump)) await rm(join(dump, name));
  await expectSeverity('backup-100', 'danger');
  await node.down();
  await node.up();
  admin = await node.admin();
  await expectSeverity('backup-100', 'danger');
  const history = await admin.get<ResultOf<typeof healthHistory>>('/cluster/health/history', {
    subject: 'guest/100',
  });
  expect(history).toMatchObject([{ id: 'backup-100', change: 'new', severity: 'danger' }]);
});

test('prints findings with a remedy, and exits with 0 once all are muted', async () => {
  const doctor = (...args: string[]) =>
    run(join(projectRoot, 'ryokan'), ['doctor', '--data', node.dataDir, ...args], { okCodes: [0, 1, 2, 3] });
  expect(await doctor()).toMatchObject({
    code: 2,
    stdout: expect.stringMatching(/^CRITICAL: .*CRITICAL backup-100 /s),
  });
  // The disks of this machine, which other tests use, can add findings at any time.
  await vi.waitFor(async () => {
    const { findings } = JSON.parse((await doctor('--output-format', 'json')).stdout) as Report;
    for (const { id, severity, 'muted-until': until } of findings)
      if (severity !== 'info' && until === undefined)
        await admin.call('POST', '/cluster/health/mutes', { id });
    expect((await doctor()).code).toBe(0);
  }, waitOptions);
  expect((await refresh()).findings.find(({ id }) => id === 'backup-100')?.remedy).toContain('Back up');
  await node.cli('ryokan', 'health', 'unmute', 'backup-100');
  expect((await doctor()).code).toBe(2);
  await expect(node.cli('ryokan', 'health', 'mute', 'typo')).rejects.toThrow("no finding 'typo'");
});

test('prints the findings as Prometheus metrics with pvesh', async () => {
  const { stdout } = await node.cli('pvesh', 'get', '/cluster/metrics/prometheus');
  expect(stdout).toMatch(/^ryokan_health_finding\{.*finding="backup-100"/m);
});

test('hides the findings about a guest from an auditor without VM.Audit', async () => {
  const [userid, password] = ['monitor@pve', 'long enough'];
  await admin.call('POST', '/access/roles', { roleid: 'Monitor', privs: 'Sys.Audit' });
  await admin.call('POST', '/access/users', { userid, password });
  await admin.call('PUT', '/access/acl', { path: '/', users: userid, roles: 'Monitor' });
  const monitor = await logIn(node.url, userid, password);
  onTestFinished(() => monitor.close());
  await admin.call('POST', '/cluster/health/mutes', { id: 'backup-100' });
  for (const path of ['/cluster/health', '/cluster/health/history', '/cluster/health/mutes'])
    expect(JSON.stringify(await monitor.get(path))).not.toContain('backup-100');
  const neverTested = async (session: ApiSession) =>
    (await session.get<Report>('/cluster/health')).findings.find(({ id }) => id === 'boot-tests-never');
  expect(await neverTested(admin)).toHaveProperty('evidence', 'Guests: 100');
  expect(await neverTested(monitor)).not.toHaveProperty('evidence');
});

test('reports a VM whose QEMU has crashed, until it runs again or is removed', async () => {
  const vm = `${node.path}/qemu/101`;
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, memory: 32 });
  await admin.run('POST', `${vm}/status/start`);
  const crash = async () => {
    const { pid } = await admin.get<{ pid: number }>(`${vm}/status/current`);
    process.kill(pid, 'SIGKILL');
    await vi.waitFor(
      async () => expect(await admin.get(`${vm}/status/current`)).toHaveProperty('warning'),
      waitOptions,
    );
  };
  await crash();
  const findings = async () => (await refresh()).findings.filter(({ check }) => check === 'guest-states');
  expect(await findings()).toMatchObject([
    { id: 'health1:guest-state-101', severity: 'danger', subject: 'guest/101' },
  ]);
  await admin.run('POST', `${vm}/status/start`);
  await vi.waitFor(async () => expect(await findings()).toEqual([]), waitOptions);
  await crash();
  await admin.run('DELETE', vm);
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, memory: 32 });
  expect(await findings()).toEqual([]);
});

test('reports a storage whose file system is not mounted', async () => {
  const path = await mkdtemp(join(tmpdir(), 'ryokan-unmounted-'));
  onTestFinished(() => rm(path, { recursive: true }));
  await run('mount', ['-t', 'tmpfs', 'tmpfs', path]);
  await node
    .addStorage({ storage: 'usb', type: 'dir', path, is_mountpoint: '1' })
    .finally(() => run('umount', ['--lazy', path]));
  await expectSeverity('health1:storage-usb-unavailable', 'warning');
  await node.cli('pvesm', 'set', 'usb', '--disable', '1');
  await expectSeverity('health1:storage-usb-unavailable', undefined);
});

test.skipIf(!readFileSync('/proc/filesystems', 'utf8').includes('btrfs'))(
  'reports a btrfs mirror that has lost a disk',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'ryokan-mirror-'));
    const [first, second, mount] = [join(folder, 'a'), join(folder, 'b'), join(folder, 'mount')];
    onTestFinished(async () => {
      await run('umount', ['--lazy', mount]).catch(() => {});
      await rm(folder, { recursive: true });
    });
    for (const image of [first, second])
      await writeFile(image, '').then(() => truncate(image, 256 * 1024 ** 2));
    const uuid = crypto.randomUUID();
    await run('mkfs.btrfs', [
      '--quiet',
      '--uuid',
      uuid,
      '--data',
      'raid1',
      '--metadata',
      'raid1',
      first,
      second,
    ]);
    await mkdir(mount);
    await run('mount', ['-o', 'loop,degraded,ro', first, mount]);
    expect(await btrfsCheck().run()).toContainEqual(
      expect.objectContaining({ id: `pool-btrfs-${uuid}`, severity: 'danger', evidence: 'devid 2 missing' }),
    );
  },
);
