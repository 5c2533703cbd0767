/** Checks the updates of a single node with the real apt. debian-package.test.ts runs these steps in order. */
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Debian13 } from '../../support/debian13/system.ts';
import { waitFor } from '../../support/node/wait.ts';
import { AptRepository } from '../../support/package/apt-repository.ts';
import { pvesh } from '../../support/package/installed-node.ts';

const apt = '/nodes/debian13/apt';
const repositoryIn = (packages: string) => new AptRepository(join(packages, 'updates'), '/packages/updates');

/** Runs a command that must fail, and returns its output. */
async function failureOf(system: Debian13, command: string): Promise<string> {
  return system.shell(`if ${command} 2>&1; then exit 1; fi`);
}

async function findingIds(system: Debian13): Promise<string> {
  type Report = { findings: { id: string; check: string }[] };
  const { findings } = await pvesh<Report>(system, 'create', '/cluster/health/refresh');
  return findings.flatMap(({ id, check }) => (check === 'updates' ? id : [])).join();
}

/** The installation of version 2 waits for the file /run/go. */
export async function checkRefresh(system: Debian13, packages: string): Promise<void> {
  const repository = repositoryIn(packages);
  await system.run(['dpkg', '--install', await repository.add({ name: 'lab-tool', version: 1 })]);
  const postinst =
    'umask >/run/begun; until [ -e /run/go ]; do sleep 0.1; done; echo configured; touch /run/reboot-required';
  await repository.add({ name: 'lab-tool', version: 2, postinst });
  const sources = `${repository.sourceLine}\ndeb file:/missing ./\n`;
  await system.run(['tee', '/etc/apt/sources.list'], { input: sources });

  expect(await failureOf(system, 'pvenode updates refresh')).toContain('failed to refresh the package lists');
  expect(await pvesh(system, 'get', `${apt}/status`)).toHaveProperty('refresh-error');
  await system.shell(`pvesh create ${apt}/repositories --path /etc/apt/sources.list --index 1 --enabled 0`);
  await system.shell('pvenode updates refresh --notify 1');

  expect(await pvesh(system, 'get', `${apt}/update`)).toMatchObject([
    { Package: 'lab-tool', OldVersion: '1', Version: '2', Security: 1, NotifyStatus: '2' },
  ]);
  expect(await pvesh(system, 'get', `${apt}/status`)).not.toHaveProperty('refresh-error');
  expect(await findingIds(system)).toMatch(/^[^,]*security-updates[^,]*$/);
  expect(await pvesh(system, 'get', `${apt}/update-changelogs`)).toMatchObject([
    { source: 'lab-tool', entries: [{ version: '2', changes: '  * Change 2.' }] },
  ]);
}

export async function checkInterruptedInstallation(system: Debian13): Promise<void> {
  await system.shell('echo mine >/etc/lab-tool.conf');
  const client = system.run(['pvenode', 'updates', 'install']).catch(() => undefined);
  const hasBegun = async () => (await system.shell('cat /run/begun 2>/dev/null || true')) !== '';
  await waitFor(hasBegun, { timeout: 180, every: 500, what: 'the postinst script' });
  await system.shell('systemctl restart ryokan');
  const active = ['--source', 'active', '--typefilter', 'aptupgrade'];
  const [task] = await pvesh<{ pid: number }[]>(system, 'get', '/nodes/debian13/tasks', ...active);
  await system.shell(`kill -KILL ${task?.pid}`);
  await client;
  expect(await failureOf(system, 'pvenode updates install')).toContain('is already installing updates');

  await system.shell('touch /run/go');
  const finished = async () => {
    const status = await pvesh<{ installing: number }>(system, 'get', `${apt}/status`);
    return status.installing === 0;
  };
  await waitFor(finished, { timeout: 180, every: 500, what: 'the end of apt' });
  expect(await pvesh(system, 'get', `${apt}/status`)).toMatchObject({
    updates: 0,
    broken: [],
    'reboot-required': 1,
  });
  expect(await findingIds(system)).toMatch(/^[^,]*reboot-required[^,]*$/);
  expect(await system.shell('cat /run/begun /etc/lab-tool.conf')).toBe('0022\nmine');
}

export async function checkHistory(system: Debian13): Promise<void> {
  const rows = await pvesh<{ 'start-time': number }[]>(
    system,
    'get',
    `${apt}/history`,
    '--package',
    'lab-tool',
  );
  expect(rows).toMatchObject([
    {
      comment: 'Ryokan: root@pam',
      packages: [{ action: 'upgrade', package: 'lab-tool', 'old-version': '1', 'new-version': '2' }],
    },
  ]);
  const id = ['--start-time', String(rows[0]?.['start-time'])];
  expect(await pvesh(system, 'get', `${apt}/termlog`, ...id)).toContain('\nconfigured\n');
  expect(await pvesh(system, 'get', `${apt}/transaction-changelogs`, ...id)).toMatchObject([
    { source: 'lab-tool', entries: [{ version: '2' }] },
  ]);
}

export async function checkRemovals(system: Debian13, packages: string): Promise<void> {
  const repository = repositoryIn(packages);
  await system.run(['dpkg', '--install', await repository.add({ name: 'lab-old', version: 1 })]);
  await repository.add({
    name: 'lab-tool',
    version: 3,
    control: ['Conflicts: lab-old', 'Replaces: lab-old', 'Priority: required'],
  });
  await system.shell('pvenode updates refresh');
  expect(await failureOf(system, 'pvenode updates install')).toContain(
    'would remove these packages: lab-old',
  );
  await system.shell('pvenode updates install --allow-removals 1');
  expect(await system.shell('dpkg-query --show lab-tool')).toBe('lab-tool\t3');
}

/** The dummy packages have no programs, so the node still counts as one without Ceph afterwards. */
export async function checkCephInstallation(system: Debian13, packages: string): Promise<void> {
  const repository = repositoryIn(packages);
  const names = ['ceph-fuse', 'ceph-mds', 'ceph-mgr', 'ceph-mon', 'ceph-osd', 'ceph-volume'];
  for (const name of names) await repository.add({ name, version: 19 });
  await repository.add({ name: 'ceph-common', version: 1 });
  await system.run(['tee', '/etc/apt/sources.list'], { input: `${repository.sourceLine}\n` });
  expect(await failureOf(system, 'pveceph install --version reef')).toContain("not the release 'reef'");
  await system.shell('pveceph install --version squid');
  const installed = await system.run(['dpkg-query', '--show', ...names]);
  expect(installed.stdout).toBe(names.map((name) => `${name}\t19\n`).join(''));
}
