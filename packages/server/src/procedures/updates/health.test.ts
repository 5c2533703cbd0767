import { join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { expect, test } from 'vitest';
import { finding } from '../../host/health-check.ts';
import { openSqlite } from '../../host/sqlite.ts';
import { isDpkgLocked } from './dpkg-lock.ts';
import { kernelFindings, listFindings, packageFindings, pausedDuringInstallation } from './health.ts';
import type { RefreshState } from './refresh.ts';
import { Repositories } from './repositories.ts';
import { folderWith } from './testing/folder-testbed.ts';

test('reports updates that apt keeps back', () => {
  expect([...packageFindings({ updates: [], held: ['openssl'], broken: [] })]).toMatchObject([
    { id: 'packages-held', severity: 'warning', evidence: 'openssl' },
  ]);
  expect([...packageFindings({ updates: [], held: [], broken: [] })]).toEqual([]);
});

test('begins the finding of an incomplete installation with a capital, unlike the error', () => {
  const [found] = packageFindings({ updates: [], held: [], broken: ['openssl'] });
  expect(found?.text).toMatch(/^The installation/);
});

const securityLine = (suite: string) => `deb http://mirror/security ${suite} main\n`;

/** Returns the finding IDs on Debian 13 with the given sources.list and the downloaded lists of one suite. */
function listFindingIds(sources: string, suite: string, codename: string, state: RefreshState = {}) {
  const prefix = `lists/mirror_security_dists_${suite}`;
  const root = folderWith({
    'etc/os-release': 'ID=debian\nVERSION_CODENAME=trixie\n',
    'etc/apt/sources.list': sources,
    [`${prefix}_main_binary-amd64_Packages`]: '',
    [`${prefix}_InRelease`]: `Codename: ${codename}\n`,
  });
  return [...listFindings(state, join(root, 'lists'), new Repositories(root))].map(({ id }) => id);
}

test.each([
  ['no security repository', 'deb', 'trixie', 'trixie'],
  ['one that was disabled after the last refresh', '# deb', 'trixie-security', 'trixie-security'],
  ['one for source packages only', 'deb-src', 'trixie-security', 'trixie-security'],
  ['that of an earlier release', 'deb', 'bookworm-security', 'bookworm-security'],
  ['a suite that points to another release', 'deb', 'stable-security', 'forky-security'],
])('cannot tell whether security updates are pending with %s', (_title, type, suite, codename) => {
  const sources = securityLine(suite).replace('deb', type);
  expect(listFindingIds(sources, suite, codename)).toEqual(['security-repository']);
});

test.each(['trixie-security', 'stable-security', 'approved'])(
  'accepts the security repository of the installed release under the suite %s',
  (suite) => {
    expect(listFindingIds(securityLine(suite), suite, 'trixie-security')).toEqual([]);
  },
);

test.each([
  ['contrib', ['security-repository']],
  ['non-free non-free-firmware', ['security-repository']],
  ['contrib main', []],
  ['updates/main', []],
])('requires security updates for the main archive: components %s', (components, ids) => {
  const suite = 'trixie-security';
  expect(listFindingIds(securityLine(suite).replace('main', components), suite, suite)).toEqual(ids);
});

test('gives a remedy for an incomplete kernel', () => {
  const [found] = kernelFindings(msg`[updates.rebootRequired] A reboot is required to complete an update`);
  expect(String(found?.remedy)).toContain('update-initramfs');
});

test('does not trust package lists whose last refresh is more than a week old', () => {
  const suite = 'trixie-security';
  const idsAfter = (days: number) =>
    listFindingIds(securityLine(suite), suite, suite, { refreshed: Date.now() / 1000 - days * 86_400 });
  expect([idsAfter(6), idsAfter(8)]).toEqual([[], ['package-lists']]);
});

test('does not trust package lists whose last refresh is dated in the future', () => {
  const suite = 'trixie-security';
  const state = { refreshed: Date.now() / 1000 + 365 * 86_400 };
  expect(listFindingIds(securityLine(suite), suite, suite, state)).toEqual(['package-lists']);
});

function pausedCheck() {
  const machine = { ids: ['reboot-required'], isBusy: false, nowMs: 0, duringRead: () => {} };
  const read = pausedDuringInstallation(
    async () => {
      machine.duringRead();
      return machine.ids.map((id) => finding(id, 'warning', id));
    },
    () => machine.isBusy,
    () => machine.nowMs,
  );
  return { machine, ids: async () => (await read()).map(({ id }) => id) };
}

test('keeps the previous findings during an installation, and has no result if it hangs', async () => {
  const { machine, ids } = pausedCheck();
  await ids();
  Object.assign(machine, { ids: ['packages-incomplete'], isBusy: true });
  expect(await ids()).toEqual(['reboot-required', 'packages-installing']);
  machine.nowMs = 31 * 60_000;
  await expect(ids()).rejects.toThrow('apt or dpkg is still running');
  Object.assign(machine, { ids: [], isBusy: false });
  expect(await ids()).toEqual([]);
  machine.isBusy = true;
  expect(await ids()).toEqual(['packages-installing']);
});

test('has no result if the daemon starts during an installation', async () => {
  const { machine, ids } = pausedCheck();
  machine.isBusy = true;
  await expect(ids()).rejects.toThrow('apt or dpkg is still running');
});

test('discards what it has read while an installation began', async () => {
  const { machine, ids } = pausedCheck();
  await ids();
  machine.duringRead = () => Object.assign(machine, { ids: ['packages-incomplete'], isBusy: true });
  expect(await ids()).toEqual(['reboot-required', 'packages-installing']);
});

test('detects a write lock on the lock file only while it is held', () => {
  const root = folderWith({ other: '' });
  // Node.js has no fcntl. SQLite locks its shared-memory file in the way that dpkg locks its lock file.
  const db = openSqlite(join(root, 'db'));
  const states = () => ['db-shm', 'other', 'missing'].map((name) => isDpkgLocked(join(root, name)));
  db.transaction(() => {
    db.exec('CREATE TABLE t (n INTEGER)');
    expect(states()).toEqual([true, false, false]);
  });
  expect(states()).toEqual([false, false, false]);
  db.close();
});

test('reports a failing refresh only after it has failed for more than two days', () => {
  const idsAfter = (hours: number) =>
    listFindingIds(securityLine('trixie-security'), 'trixie-security', 'trixie-security', {
      error: 'no route',
      failingSince: Date.now() / 1000 - hours * 3600,
    });
  expect(idsAfter(25)).toEqual([]);
  expect(idsAfter(51)).toEqual(['package-lists']);
});
