/**
 * Tests what scripts rely on in a backup run: the hook phases, /etc/vzdump.conf and the destinations other than a storage.
 * @module-tag safety
 */
import { constants, existsSync } from 'node:fs';
import { mkdir, mkdtemp, open, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { run } from '../../host/process/exec.ts';
import { testTask } from '../../node/testing/services.ts';
import { savedFstab } from '../../storage/core/activation/declared-mounts.ts';
import { CompressedFile } from '../core/compress.ts';
import type { RunOptions } from '../core/node-defaults.ts';
import { pauseHooks } from './hook.ts';
import { approveBackupScript } from './hook-script.ts';
import { runBackup } from './run.ts';

// Each run starts several programs, which is slow on a busy machine.
vi.setConfig({ testTimeout: 60_000 });

let bed: Testbed;
let warnings: string[];
const at = (name: string) => join(bed.root, name);

beforeEach(async () => {
  bed = await Testbed.make();
  warnings = [];
  vi.stubEnv('RYOKAN_ETC', bed.root);
  await mkdir(at('away'));
  await registerGuest(bed.services.store, 'qemu', 'pve1', 100, 'name: web\nmemory: 64\n', 'test');
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await bed.cleanup();
});

function backUp(options: RunOptions): Promise<void> {
  const task = {
    ...{ log() {}, progress() {}, undo() {}, keep() {}, async rollBack() {} },
    warn: (line: unknown) => void warnings.push(String(line)),
    user: 'root@pam',
    signal: new AbortController().signal,
  };
  return runBackup(bed.services, { vmid: '100', ...options }, testTask(task));
}

/** Writes a script that records its calls and then runs `body`. */
async function writeScript(body = '', path = at('hook.sh')): Promise<string> {
  const record = `echo "$*|$STOREID|$DUMPDIR|$VMTYPE|$HOSTNAME|$TARGET|$LOGFILE" >>${at('calls')}`;
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, `#!/bin/sh\n${record}\n${body}\n`, { mode: 0o755 });
  return path;
}

const calls = async () => (await readFile(at('calls'), 'utf8')).trim().split('\n');
const phases = async () => (await calls()).map((line) => line.split(/[ |]/)[0]);
const archivesIn = async (folder: string) =>
  (await readdir(at(folder))).filter((name) => /\.vma(\.zst)?$/.test(name));

test('passes the arguments and variables of Proxmox VE to a script that moves the archive', async () => {
  await backUp({ script: await writeScript(`[ $1 != backup-end ] || mv "$TARGET" ${at('away')}`) });
  const dump = at('storage/dump');
  const target = join(dump, (await archivesIn('away'))[0] ?? '');
  const guest = `stop 100|local|${dump}|qemu|web|${target}|${target.replace('.vma.zst', '.log')}`;
  expect(await calls()).toEqual([
    'job-init|local|||||',
    `job-start|local|${dump}||||`,
    ...['backup-start', 'backup-end', 'log-end'].map((phase) => `${phase} ${guest}`),
    `job-end|local|${dump}||||`,
  ]);
});

test.each([
  ['backup-start', ['job-start', 'backup-start', 'backup-abort', 'log-end', 'job-end']],
  ['backup-end', ['job-start', 'backup-start', 'backup-end', 'backup-abort', 'log-end', 'job-end']],
  ['job-start', ['job-start', 'job-abort']],
  ['job-init', []],
])('fails the run and calls the remaining phases if %s fails', async (phase, expected) => {
  await expect(backUp({ script: await writeScript(`[ $1 != ${phase} ]`) })).rejects.toThrow(phase);
  expect(await phases()).toEqual(['job-init', ...expected]);
});

test('runs each restart phase once, and only after pre-stop', async () => {
  const seen: string[] = [];
  const guest = { type: 'lxc', vmid: 100, name: 'web', mode: 'suspend' } as const;
  const hooks = pauseHooks(async (phase) => void seen.push(phase), guest, { warn() {} });
  for (const step of ['afterResume', 'beforePause', 'beforeResume', 'afterResume', 'afterResume'] as const)
    await hooks[step]();
  expect(seen).toEqual(['pre-stop', 'pre-restart', 'post-restart']);
});

test('warns of a background process that loses its output after backup-end', async () => {
  // The loop ends when the testbed is removed.
  const copy = 'while [ -e "$0" ]; do sleep 0.2; done';
  await backUp({ script: await writeScript(`[ $1 != backup-end ] || { ${copy} & }`) });
  expect(warnings).toContainEqual(expect.stringContaining('background process in phase backup-end'));
});

test('keeps a background process alive that writes output after the backup', async () => {
  const wait = `while [ -e "$0" ] && [ ! -e ${at('go')} ]; do sleep 0.1; done`;
  const write = `head -c 1000000 /dev/zero && echo late >&2 && touch ${at('done')}`;
  await backUp({ script: await writeScript(`[ $1 != job-start ] || { ${wait}; ${write}; } &`) });
  await writeFile(at('go'), '');
  await vi.waitFor(() => expect(existsSync(at('done'))).toBe(true), { timeout: 50_000 });
});

test('checks the destination only after job-init', async () => {
  await backUp({ dumpdir: at('usb'), script: await writeScript('[ $1 != job-init ] || mkdir "$DUMPDIR"') });
  expect(await archivesIn('usb')).toHaveLength(1);
});

test('refuses a dumpdir whose disk is not mounted', async () => {
  const fstab = join(bed.services.paths.root, savedFstab);
  const usb = await mkdtemp(join(tmpdir(), 'ryokan-usb-'));
  onTestFinished(() => rm(usb, { recursive: true }));
  await mkdir(dirname(fstab), { recursive: true });
  await writeFile(fstab, `LABEL=usb ${usb} ext4 nofail 0 2\n`);
  await expect(backUp({ dumpdir: usb })).rejects.toThrow(`nothing is mounted at ${usb}`);
  expect(await readdir(usb)).toEqual([]);
});

test('runs a script inside a storage only with the content that root approved', async () => {
  const script = await writeScript('', at('storage/snippets/hook.sh'));
  await expect(backUp({ script })).rejects.toThrow('has not approved');
  await approveBackupScript(bed.services, script);
  await backUp({ script });
  await writeScript('echo changed', script);
  await expect(backUp({ script })).rejects.toThrow('has not approved');
});

/** Defines the storage 'vault' with an encryption key, as an edit of storage.cfg does: without a key file. */
function defineVault(deduplicate: 0 | 1) {
  const options = [
    `path ${at('storage')}`,
    'content backup',
    `deduplicate ${deduplicate}`,
    'encryption-key 1',
  ];
  const text = `dir: vault\n${options.map((line) => `\t${line}\n`).join('')}`;
  return bed.services.store.commit([], [{ path: 'storage.cfg', text }]);
}

test('fails if the key file of an encrypted storage is missing', async () => {
  await defineVault(1);
  await expect(backUp({ storage: 'vault' })).rejects.toThrow("'priv/storage/vault.enc' is missing");
});

test('warns that an archive is not encrypted with the key of its storage', async () => {
  await defineVault(0);
  await backUp({ storage: 'vault' });
  expect(warnings).toEqual([expect.stringContaining("'encryption-key' of storage 'vault' has no effect")]);
});

test('applies vzdump.conf and warns of its invalid lines', async () => {
  await writeFile(at('vzdump.conf'), 'notes-template: {{node}}: {{vmid}}\ncompress: 0\nmode: fast\n');
  await backUp({});
  const backups = await bed.services.storage.list('local', { content: 'backup' });
  expect(backups).toMatchObject([{ notes: 'pve1: 100', format: 'vma' }]);
  expect(warnings).toEqual([expect.stringContaining('vzdump.conf line 3')]);
});

test('prefers the retention of the storage to that of vzdump.conf', async () => {
  await writeFile(at('vzdump.conf'), 'prune-backups: keep-last=1\n');
  await bed.call('PUT', '/storage/local', { 'prune-backups': 'keep-all=1' });
  for (let i = 0; i < 2; i++) await backUp({});
  expect(await archivesIn('storage/dump')).toHaveLength(2);
});

test('prunes only the unprotected archives of the guest in a dumpdir', async () => {
  const dumpdir = at('away');
  for (let i = 0; i < 2; i++) await backUp({ dumpdir });
  const [kept = '', expired = ''] = (await archivesIn('away')).sort();
  await writeFile(join(dumpdir, `${kept}.protected`), '');
  const others = ['vzdump-qemu-101-2020_01_01-00_00_00.vma', 'vzdump-qemu-100-2020_01_01-00_00_00-mine.vma'];
  for (const name of others) await writeFile(join(dumpdir, name), 'data');
  await backUp({ dumpdir, 'prune-backups': 'keep-last=1' });
  const left = await archivesIn('away');
  expect(left).toHaveLength(4);
  expect(left).toEqual(expect.arrayContaining([kept, ...others]));
  expect(existsSync(join(dumpdir, `${basename(expired, '.vma.zst')}.log`))).toBe(false);
});

test('does not prune an archive in a dumpdir whose protection file cannot be read', async () => {
  const dumpdir = at('away');
  await backUp({ dumpdir });
  const marker = join(dumpdir, `${(await archivesIn('away'))[0]}.protected`);
  await symlink(marker, marker);
  await backUp({ dumpdir, 'prune-backups': 'keep-last=1' });
  expect(await archivesIn('away')).toHaveLength(2);
});

test.each([true, false])(
  'sends the end of a tar archive to a pipe only on success (%s)',
  async (succeeds) => {
    // tar exits with 2 if it cannot read a file, but still completes the archive.
    await writeFile(at('away/file'), 'x'.repeat(15_000));
    await run('tar', ['-cf', at('all.tar'), '-C', at('away'), 'file', 'unreadable'], { okCodes: [2] });
    const archive = await readFile(at('all.tar'));
    await run('mkfifo', [at('pipe')]);
    const reader = await open(at('pipe'), constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      const output = await CompressedFile.toPipe(at('pipe'), { compression: 'none', threads: 0, ionice: 7 });
      for (let i = 0; i < archive.length; i += 4096) await output.write(archive.subarray(i, i + 4096));
      if (succeeds) await output.finish();
      await output.close();
      const received = await reader.readFile();
      if (succeeds) expect(received.equals(archive)).toBe(true);
      else expect(received.length % 512).not.toBe(0);
    } finally {
      await reader.close();
    }
  },
);

test('sends an uncompressed archive to a pipe, and fails if nothing reads it', async () => {
  const pipe = at('pipe');
  await run('mkfifo', [pipe]);
  await expect(backUp({ pipe })).rejects.toThrow('nothing reads the pipe');
  // The archive of a VM without disks fits in the buffer of the pipe.
  const reader = await open(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    await backUp({ pipe });
    expect((await reader.read(Buffer.alloc(3))).buffer.toString()).toBe('VMA');
  } finally {
    await reader.close();
  }
  expect(await bed.services.storage.list('local', { content: 'backup' })).toEqual([]);
});
