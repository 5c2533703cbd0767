import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { unpackCommand } from './unpack.ts';

let cwd: string;

const shell = (script: string) => execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' });
const archive = () => execFileSync('tar', ['-cf', '-', '-C', 'source', '.'], { cwd });
const listing = () => shell("cd target; find . -printf '%p %y %m %s\\n' | grep -v ' d ' | LC_ALL=C sort");

function unpack(input: Buffer): number | null {
  const [program = '', ...args] = unpackCommand(join(cwd, 'target'));
  return spawnSync(program, args, { input }).status;
}

beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'unpack-'));
  shell('mkdir source target');
  return () => rmSync(cwd, { recursive: true });
});

test('merges into existing folders and links to folders, which keep their modes', () => {
  shell('cd target; mkdir -m 750 real; ln -s real lib; ln -s . real/self; echo old | tee real/a real/kept');
  shell('cd source; mkdir -p lib/self many; echo new | tee lib/a lib/self/b ./-f ..c "d *"; ln -s gone link');
  shell('mkdir target/many; cd source/many; touch $(seq 450)');
  expect(unpack(archive())).toBe(0);
  expect(shell('cd target; cat real/a real/b ./-f ..c "d *" real/kept')).toBe(`${'new\n'.repeat(5)}old\n`);
  expect(shell('cd target; readlink lib link; stat -c %a real; ls many | wc -l')).toBe(
    'real\ngone\n750\n450\n',
  );
  expect(shell('find target -name ".ryokan*"')).toBe('');
});

test('changes no file if the archive ends early', () => {
  shell('echo old >target/data; head -c 100000 /dev/urandom >source/data');
  const before = listing();
  expect(unpack(archive().subarray(0, 50_000))).not.toBe(0);
  expect(listing()).toBe(before);
});

test('fails rather than replace a folder with a file', () => {
  shell('mkdir target/data; echo old >target/data/kept; echo new >source/data');
  const before = listing();
  expect(unpack(archive())).not.toBe(0);
  expect(listing()).toBe(before);
});
