/**
 * Changes a tree around and during the first pass, and compares the result with an archive of the final tree.
 *
 * @module-tag safety
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { IdRange } from '../../../host/process/user-namespace.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { runInRoot } from '../../../storage/copy/files/root-sandbox.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { RateLimit } from '../../../util/rate-limit.ts';
import { readTar } from '../../../util/tar-stream/tar-reader.ts';
import type { ArchiveOutput, ListedFiles } from '../archive-options.ts';
import * as archivedConfig from '../archived-config.ts';
import { writeTrees } from '../write-tar.ts';
import { CompressedSpool } from './compressed-spool.ts';
import { Spool } from './spool.ts';
import { surveyTree } from './survey-tree.ts';
import { TwoPasses } from './two-passes.ts';

const { signal } = new AbortController();
let folder: string;
let root: string;
beforeEach(() => {
  folder = fs.mkdtempSync('/tmp/ryokan-two-passes-');
  root = join(folder, 'root');
  fs.mkdirSync(root);
  vi.spyOn(archivedConfig, 'writeConfig').mockImplementation(async () => {
    const config = join(folder, 'config');
    shell(
      'mkdir -p ../config/etc/vzdump; touch ../config/etc/vzdump/pct.conf; find ../config -exec touch -d @0 {} +',
    );
    return config;
  });
});
afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(folder, { recursive: true });
});

const shell = (script: string) => void execFileSync('sh', ['-ec', script], { cwd: root });

/** All files get the same mtime, so that only their content and ctime tell them apart. */
function write(files: Readonly<Record<string, string | Buffer>>): void {
  for (const [path, content] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    fs.writeFileSync(join(root, path), content);
    fs.utimesSync(join(root, path), 1, 1);
  }
}

/** Returns the paths of a tar stream, and each member as text. */
async function membersOf(archive: Buffer) {
  const members = [];
  for await (const { entry, start, end } of readTar(new ByteReader(Readable.from([archive])), true))
    members.push({ path: entry.path, bytes: archive.toString('latin1', start, end) });
  return members;
}

interface Scenario {
  /** Runs after the survey. */
  readonly before?: () => void;
  /** Runs between the passes. */
  readonly after?: () => void | Promise<void>;
  readonly exclude?: readonly string[];
  readonly chosen?: readonly string[];
  readonly ids?: readonly IdRange[];
  readonly isUnreliable?: boolean;
}

/** Asserts that the result equals an archive of the final tree. Returns the paths that the second pass has read. */
async function backUp({ before, after, exclude = [], chosen, ids = [], isUnreliable }: Scenario = {}) {
  // The files must be older than the survey.
  await sleep(2020 - (Date.now() % 1000));
  const tree = { root, ids, signal };
  const options = { mode: 'suspend', limit: new RateLimit(undefined), exclude } as const;
  const owner = { services: testServices(), vmid: 100, ids };
  const runTar = async (output: ArchiveOutput, listed?: ListedFiles) => {
    await writeTrees(owner, output, options, testTask(), { root, chosen: '', listed });
    if (isUnreliable) listed?.onUnreliable?.();
  };
  const passes = new TwoPasses(tree, await surveyTree(tree, options), runTar);
  const [first, second, whole] = [new CompressedSpool(new Spool([])), new Spool([]), new Spool([])];
  before?.();
  await passes.readRunning(first, async () => {});
  await first.finish();
  await after?.();
  await passes.readChanges(second, chosen && new Set(chosen));
  const changes = await buffer(second.read());
  const merged = await buffer(passes.merge(first.read(), Readable.from([changes])));
  expect(merged.length).toBe(passes.mergedBytes);
  for (const name of chosen ? fs.readdirSync(root) : [])
    if (!chosen?.includes(name)) shell(`touch -r . ../time; rm ${name}; touch -r ../time .`);
  await runTar(whole);
  expect(await membersOf(merged)).toEqual(await membersOf(await buffer(whole.read())));
  const paths = (await membersOf(changes)).map(({ path }) => path);
  return paths.slice(paths.indexOf('') + 1);
}

test('reads only the changed files again, even if they keep their size and mtime', async () => {
  write({
    'a/same': '1',
    'a/edited': '1',
    'a/removed': '1',
    'a.b': '1',
    'srv/my data/日本\n': '1',
    'etc/vzdump/own': '1',
  });
  shell(
    'printf 1 > "srv/$(printf "\\202")"; setfattr -n trusted.x -v y a.b; truncate -s 9M srv/sparse; ln -s a srv/link',
  );
  const after = () => {
    write({ 'a/edited': '2', 'a/new/file': '2' });
    shell('rm a/removed; setfattr -n user.x -v y srv/sparse');
  };
  expect(await backUp({ after })).toEqual(['a', 'a/edited', 'a/new', 'a/new/file', 'srv/sparse']);
});

test('corrects a directory that was swapped out during the first pass and back again', async () => {
  write({ 'live/deep/app': 'live', 'next/deep/app': 'next', 'other/file': '1' });
  const swap = () => shell('mv live old; mv next live; mv old next');
  expect(await backUp({ before: swap, after: swap })).not.toContain('other/file');
});

test('includes files that were missing during the first pass', async () => {
  write({ 'a/file': '1', b: '1', kept: '1' });
  const scenario = {
    before: () => shell('mv a x; mv b y; touch a'),
    after: () => shell('rm a; mv x a; mv y b'),
  };
  expect(await backUp(scenario)).toEqual(['a', 'a/file', 'b']);
});

test('keeps hard links intact if one of their names changes', async () => {
  write({ 'a/kept': '1', 'a/removed': '2', 'a/added': '3', 'p/moved/first': '4', 'z/other': '5' });
  shell('ln a/kept a/removed p/moved/first z');
  const after = () => shell('rm a/removed; ln a/added z; mv p/moved p/renamed');
  expect(await backUp({ after })).not.toContain('z/kept');
});

test('drops the files that are not chosen, also if they hold the data of a hard link', async () => {
  write({ a: '1', c: '2', d: '3' });
  shell('ln a b');
  expect(await backUp({ chosen: ['', 'b', 'd'] })).toEqual(['b']);
});

test('applies the exclude patterns of tar to both passes', async () => {
  const files = [
    'cache/a',
    'x.log',
    'srv/1x/deep/a',
    'srv/kept',
    'lost+found/a',
    'srv/lost+found/a',
    'etc/vzdump/pct.fw',
  ];
  write(Object.fromEntries(files.map((path) => [path, '1'])));
  const after = () => write({ 'srv/1x/deep/b': '2', 'cache/b': '2' });
  expect(await backUp({ exclude: ['/cache/', '*.log', '[[:digit:]]x'], after })).toEqual(['cache']);
});

test('reads all files again if tar had a read error in the first pass', async () => {
  write({ a: '1' });
  expect(await backUp({ isUnreliable: true })).toEqual(['a']);
});

test('archives the whiteouts and other device nodes of an unprivileged container', async () => {
  shell('mknod whiteout c 0 0; mknod null c 1 3; chown -R 100000:100000 .');
  expect(await backUp({ ids: [{ container: 0, host: 100_000, count: 65_536 }] })).toEqual([]);
});

test('is consistent if files are written, truncated, renamed and removed during the first pass', async () => {
  for (let file = 0; file < 300; file++)
    write({ [`${file % 2 ? 'busy' : 'quiet'}/${file % 10}/${file}`]: `${file}` });
  const script = `while :; do for n in 1 3 5 7; do
    head -c 300000 /dev/urandom > $n/$n; truncate -s 2M $n/$n; mv $n x; mv 9 $n; mv x 9; rm -f $n/1$n; ln -f $n/2$n 9/link
  done; done`;
  const writer = { ended: Promise.resolve<unknown>(undefined), pid: 0 };
  const before = () => {
    const child = spawn('sh', ['-c', script], { cwd: join(root, 'busy'), detached: true, stdio: 'pipe' });
    child.stderr.resume();
    child.stdout.resume();
    Object.assign(writer, { ended: once(child, 'close'), pid: child.pid });
  };
  const after = async () => {
    process.kill(-writer.pid, 'SIGKILL');
    await writer.ended;
  };
  expect((await backUp({ before, after })).length).toBeLessThan(320);
});

test.each([true, false])('neither counts nor lists excluded files (deduplicated: %s)', async (asTree) => {
  const kept = ['srv/cache/a', 'a.logs', 'x1/tmp', 'own/sub/keep.bin'];
  const excluded = ['cache/deep/a', 'a.log', 'srv/b.log', '日本/a'];
  (asTree ? excluded : kept).push('x[1]/tmp');
  for (const path of [...kept, ...excluded])
    write({ [path]: Buffer.alloc(kept.includes(path) ? 1 : 1024 ** 2, 1) });
  write({ 'own/.pxarexclude': '*.bin', 'own/sub/.pxarexclude': '!keep.bin', 'x[1]/.pxarexclude': 'tmp' });
  const { files, size } = await surveyTree(
    { root, ids: [], signal },
    { exclude: ['/cache/', '*.log', '/日本'], asTree },
  );
  expect(size).toBeLessThan(1024 ** 2);
  const names = (await buffer(files.names())).toString().split('\0');
  expect([...kept, ...excluded].filter((path) => names.includes(`./${path}`))).toEqual(kept);
});

test('denies the system calls for namespaces in a sandbox that has access to all attributes', async () => {
  const unshare = runInRoot({ root, ids: [], allAttributes: true }, '/usr/bin/unshare', ['--uts', 'true']);
  await expect(unshare).rejects.toThrow(/Function not implemented/);
});
