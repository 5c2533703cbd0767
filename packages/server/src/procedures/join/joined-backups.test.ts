import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { ownDocuments, sharedDocuments } from './documents/rules.ts';
import { planJoin } from './join-plan.ts';
import { documentsOf } from './join-task.ts';
import { renameStoragesInNodeDefaults } from './joined-backups.ts';

type Texts = Readonly<Record<string, string>>;

function join(ownTexts: Texts, clusterTexts: Texts) {
  const documents = (texts: Texts) =>
    documentsOf(Object.entries(texts).map(([path, text]) => ({ path, text })));
  const parts = { node: 'pve2', own: documents(ownTexts), cluster: documents(clusterTexts) };
  const { renames, conflicts } = planJoin({ ...parts, isRunning: () => false });
  const writes = [...sharedDocuments(parts, renames), ...ownDocuments(parts, renames).flat()];
  const written = (path: string) => writes.find((write) => write.path === path)?.text ?? '';
  return { conflicts: conflicts.map(String), written };
}

const storage = (path: string, retention?: string): Texts => ({
  'storage.cfg': `dir: away\n\tpath ${path}\n${retention ? `\tprune-backups ${retention}\n` : ''}`,
});

test.each([
  ['copy-to away', 'copy-to away-pve2'],
  ['fleecing enabled=1,storage=away', 'fleecing enabled=1,storage=away-pve2'],
  ['script away:snippets/hook.sh', 'script away-pve2:snippets/hook.sh'],
])('points the job option "%s" at the renamed storage', (option, renamed) => {
  const jobs = { 'jobs.cfg': `vzdump: nightly\n\tall 1\n\tschedule 01:00\n\t${option}\n` };
  for (const clusterJobs of [{}, jobs]) {
    const { written } = join({ ...storage('/mnt/a'), ...jobs }, { ...storage('/mnt/b'), ...clusterJobs });
    expect(written('jobs.cfg')).toContain(`\t${renamed}\n`);
  }
});

test.each([
  [undefined, 'keep-last=1', 1],
  ['keep-monthly=12', 'keep-last=1', 1],
  ['keep-all=1', undefined, 0],
  ['keep-last=1', 'keep-last=1', 0],
  ['keep-last=1', 'keep-all=1', 0],
])('compares the retention %s with %s in the cluster if the node has guests', (own, cluster, count) => {
  const [node, inCluster] = [storage('/mnt/a', own), storage('/mnt/a', cluster)];
  expect(join(node, inCluster).conflicts).toEqual([]);
  const { conflicts } = join({ ...node, 'vmlist/200': 'qemu pve2\n' }, inCluster);
  expect(conflicts).toEqual(Array(count).fill(expect.stringContaining(`'${cluster}'`)));
});

test('transfers the record of an unfinished live restore', () => {
  const liveRestore = (name: string) => ({
    archive: `${name}:backup/vm/100/2026-01-01T00:00:00Z`,
    digest: 'ab',
    volumes: [`${name}:200/vm-200-disk-0.qcow2`],
  });
  const guest = {
    'vmlist/200': 'qemu pve2\n',
    'nodes/pve2/qemu-server/200.conf': 'scsi0: away:200/vm-200-disk-0.qcow2\n',
    'backup-state/200.json': JSON.stringify({ liveRestore: liveRestore('away'), sameDisk: true }),
  };
  const { written } = join({ ...storage('/mnt/a'), ...guest }, storage('/mnt/b'));
  expect(JSON.parse(written('backup-state/200.json') || '{}')).toEqual({
    sameDisk: true,
    liveRestore: liveRestore('away-pve2'),
  });
});

test('transfers the results of backups and boot tests, unless the guest gets another VMID', () => {
  const failure = { time: 2, problem: 'no space' };
  const state = (name: string) => ({
    backup: failure,
    lastGood: 1,
    failedOn: { [name]: failure },
    test: { ...failure, volume: `${name}:backup/vm/200/2026-01-01T00:00:00Z` },
  });
  const own = {
    ...storage('/mnt/a'),
    'vmlist/200': 'qemu pve2\n',
    'nodes/pve2/qemu-server/200.conf': 'name: shop\n',
    'backup-state/200.json': JSON.stringify(state('away')),
  };
  const { written } = join(own, storage('/mnt/b'));
  expect(JSON.parse(written('backup-state/200.json') || '{}')).toEqual(state('away-pve2'));

  const renumbered = join(own, { 'vmlist/200': 'qemu pve1\n' });
  expect(renumbered.written('vmlist/100')).toBe('qemu pve2\n');
  expect(renumbered.written('backup-state/100.json')).toBe('');
});

test('points vzdump.conf at the renamed storage and keeps its other lines', async () => {
  const folder = await mkdtemp(`${tmpdir()}/ryokan-defaults-`);
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = `${folder}/vzdump.conf`;
  const text = (name: string) =>
    `#storage: away\nstorage: ${name} \nfleecing: 1,storage=${name}\nscript: ${name}:snippets/a.sh\nmailto: away\n`;
  await writeFile(path, text('away'));
  await renameStoragesInNodeDefaults(new Map([['away', 'away-pve2']]), { log() {}, warn() {} }, path);
  expect(await readFile(path, 'utf8')).toBe(text('away-pve2'));
});
