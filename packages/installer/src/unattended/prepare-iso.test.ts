import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { sampleAnswer } from '../run/testing/live-testbed.ts';
import { prepareIso } from './prepare-iso.ts';
import { parseSettings } from './settings.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-prepare-iso-'));
const path = (name: string) => join(folder, name);
const prepare = (line: string) => prepareIso(line.split(' ').map((word) => word.replace(/^@/, `${folder}/`)));

beforeAll(async () => {
  for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, 'write').mockReturnValue(true);
  mkdirSync(path('tree'));
  const files = {
    'tree/auto-installer-capable': '',
    'tree/bios.img': Buffer.alloc(8192, 1),
    'tree/efi.img': Buffer.alloc(8192, 2),
    'mbr.img': Buffer.alloc(512, 3),
    'plain.toml': sampleAnswer,
    'script.toml': `${sampleAnswer}[first-boot]\nsource = "from-iso"\n`,
    'wrong.toml': '[global]',
    'script.sh': '#!/bin/sh\n',
    token: 'lab:secret\n',
  };
  for (const [name, content] of Object.entries(files)) writeFileSync(path(name), content);
  await run('xorriso', [
    ...[
      '-as',
      'mkisofs',
      '-o',
      path('in.iso'),
      '-volid',
      'RYOKAN',
      '-rational-rock',
      '--modification-date=2026010203040500',
    ],
    ...['-b', 'bios.img', '-no-emul-boot', '-boot-load-size', '4', '-boot-info-table', '--grub2-boot-info'],
    ...['--grub2-mbr', path('mbr.img'), '--protective-msdos-label'],
    ...['--efi-boot', 'efi.img', '-efi-boot-part', '--efi-boot-image', path('tree')],
  ]);
  writeFileSync(path('truncated.iso'), readFileSync(path('in.iso')).subarray(0, 128 * 1024));
});

afterAll(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

async function extract(iso: string): Promise<string> {
  const target = path(`${iso}.files`);
  await run('xorriso', ['-osirrox', 'on', '-indev', path(iso), '-extract', '/', target]);
  return target;
}

const bootSetup = async (iso: string) =>
  (await run('xorriso', ['-indev', path(iso), '-report_el_torito', 'as_mkisofs'])).stdout.replaceAll(
    path(iso),
    '',
  );

test('adds the answer and the script, keeps the boot setup, and drops both when prepared again', async () => {
  await prepare('@in.iso --answer-file @script.toml --on-first-boot @script.sh');
  const first = await extract('in-auto-from-iso.iso');
  expect(readFileSync(join(first, 'answer.toml'))).toEqual(readFileSync(path('script.toml')));
  expect(readFileSync(join(first, 'proxmox-first-boot'), 'utf8')).toBe('#!/bin/sh\n');
  expect(await bootSetup('in-auto-from-iso.iso')).toBe(await bootSetup('in.iso'));
  expect(statSync(path('in-auto-from-iso.iso')).mode & 0o077).toBe(0);

  await prepare('@in-auto-from-iso.iso --fetch-from http --url https://answers.internal/ --output @http.iso');
  const second = await extract('http.iso');
  const settings = parseSettings(readFileSync(join(second, 'auto-installer-mode.toml'), 'utf8'));
  expect(settings).toMatchObject({ mode: 'http', url: 'https://answers.internal/' });
  expect(readdirSync(second)).not.toContain('proxmox-first-boot');
  expect(readFileSync(path('http.iso')).includes('correct horse')).toBe(false);
});

test('reads the token for the answer server from a file, and makes the copy private', async () => {
  await prepare('@in.iso --fetch-from http --answer-auth-token-file @token --output @token.iso');
  const settings = readFileSync(join(await extract('token.iso'), 'auto-installer-mode.toml'), 'utf8');
  expect(parseSettings(settings).token).toBe('lab:secret');
  expect(statSync(path('token.iso')).mode & 0o077).toBe(0);
});

test.each([
  ['@in.iso --fetch-from http --answer-auth-token-file @plain.toml', 'as one line'],
  ['@in.iso --fetch-from http --answer-auth-token-file @token --answer-auth-token a', 'give either'],
  ['@in.iso', '--fetch-from must be one of'],
  ['@in.iso --fetch-from iso', 'requires --answer-file'],
  ['@in.iso --fetch-from partition --url http://a/', '--url requires --fetch-from http'],
  ['@in.iso --fetch-from http --cert-fingerprint AB:CD', 'SHA-256'],
  ['@in.iso --answer-file @wrong.toml', 'is not a valid answer file'],
  ['@in.iso --answer-file @script.toml', 'add it with --on-first-boot'],
  ['@in.iso --answer-file @plain.toml --on-first-boot @script.sh', 'would never run'],
  ['@in.iso --fetch-from http --output @in.iso', 'must differ'],
  ['@in.iso --fetch-from http --output @tree', 'must be a file'],
  ['@in.iso --answer-file @plain.toml --output @plain.toml', 'must differ'],
  ['@in.iso --fetch-from http --on-first-boot @script.sh --output @script.sh', 'must differ'],
  ['@in.iso --fetch-from http --answer-auth-token-file @token --output @token', 'must differ'],
  ['@truncated.iso --fetch-from http', 'is incomplete'],
  ['@missing.iso --fetch-from http', 'does not exist'],
  ['@mbr.img --fetch-from http', 'is not an installer ISO'],
])('refuses %s and writes nothing', async (line, message) => {
  const before = readdirSync(folder);
  await expect(prepare(line)).rejects.toThrow(message);
  expect(readdirSync(folder)).toEqual(before);
});
