import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { completionScript, shells } from './completion-scripts.ts';
import { runTest } from './test-support.ts';
import { FakeDaemon } from './testing/daemon-testbed.ts';

const daemon = new FakeDaemon();
beforeAll(async () => {
  daemon.handle = ({ path }) => {
    if (path === '/nodes/pve1/qemu') return { body: { data: [{ vmid: 100, name: 'web' }, { vmid: 101 }] } };
    if (path === '/nodes') return { body: { data: [{ node: 'pve1', status: 'online' }] } };
    if (path === '/nodes/pve1/storage') return { body: { data: [{ storage: 'local', type: 'dir' }] } };
    if (path.endsWith('/content')) return { body: { data: [{ volid: 'local:iso/a.iso', content: 'iso' }] } };
    if (path.endsWith('/config')) return { body: { data: { net0: 'x', name: 'y', digest: 'z' } } };
    return { status: 501, body: { data: null } };
  };
  await daemon.open();
});
afterAll(() => daemon.close());

/** Returns the completion lines, including descriptions, for the last of `words`. */
async function completionLines(name: string, ...words: string[]): Promise<string[]> {
  const { out, code } = await runTest([name, '--complete', ...words], { socket: daemon.socket });
  expect(code).toBe(0);
  return out.split('\n').slice(0, -1);
}

const completionValues = async (name: string, ...words: string[]): Promise<string[]> =>
  (await completionLines(name, ...words)).map((line) => line.split('\t', 1)[0] as string);

describe('completion candidates', () => {
  it('completes command and subcommand names', async () => {
    expect(await completionValues('qm', 'st')).toEqual(['start']);
    expect(await completionValues('qm', '')).toContain('disk');
    expect(await completionValues('qm', 'disk', '')).toEqual(['import', 'resize']);
    expect(await completionValues('qm', 'help', 'cre')).toEqual(['create']);
    expect(await completionValues('ryokan', 'q')).toEqual(['qm', 'qmrestore']);
    expect(await completionValues('ryokan', 'qm', 'boo')).toEqual(['boot']);
    expect(await completionValues('ryokan', 'com')).toEqual(['completion']);
  });

  it('includes descriptions of commands and options', async () => {
    expect(await completionLines('qm', 'sta')).toEqual(['start\tStarts the virtual machine.']);
    expect(await completionLines('qm', 'create', '100', '--mem')).toEqual(['--memory\tMemory in MiB.']);
    expect(await completionLines('qm', 'terminal', '100', '--if')).toEqual(['--iface\tThe serial port.']);
  });

  it('completes VMIDs, nodes, storages, volumes and config keys from the API', async () => {
    expect(await completionLines('qm', 'start', '')).toEqual(['100\tweb', '101']);
    expect(await completionLines('qm', 'start', '--node', '')).toEqual(['pve1\tonline']);
    expect(await completionLines('pvesm', 'free', '')).toEqual(['local:\tdir']);
    expect(await completionLines('pvesm', 'free', 'local:')).toEqual(['local:iso/a.iso\tiso']);
    expect(await completionValues('qm', 'set', '100', '--delete', '')).toEqual(['name', 'net0']);
  });

  it('completes unused options and their values', async () => {
    expect(await completionValues('qm', 'create', '100', '--mem')).toEqual(['--memory']);
    expect(await completionValues('qm', 'create', '100', '--memory', '5', '--mem')).toEqual([]);
    expect(await completionValues('qm', 'create', '100', '--net0', 'x', '--net')).toEqual(['--net1']);
    expect(await completionValues('qm', 'create', '100', '--onboot', '')).toContain('--memory');
    expect(await completionValues('qm', 'list', '--output-format', 'js')).toEqual(['json', 'json-pretty']);
    expect(await completionValues('qm', 'list', '--output-format=y')).toEqual(['--output-format=yaml']);
    expect(await completionValues('qm', 'list', '--data', '')).toEqual([':files']);
    expect(await completionValues('ryokan', 'completion', '')).toEqual(['bash', 'zsh', 'fish']);
  });

  it('completes pvesh verbs, API paths and parameters', async () => {
    expect(await completionValues('pvesh', 'g')).toEqual(['get']);
    expect(await completionValues('pvesh', 'get', '/')).toEqual(['/nodes/']);
    expect(await completionValues('pvesh', 'get', '/nodes/')).toEqual(['/nodes/pve1/']);
    expect(await completionValues('pvesh', 'get', '/nodes/pve1/qemu/100/c')).toEqual([
      '/nodes/pve1/qemu/100/config',
    ]);
    expect(await completionValues('pvesh', 'set', '/nodes/pve1/qemu/100/config', '--mem')).toEqual([
      '--memory',
    ]);
  });

  it('prints nothing and succeeds when the daemon is unreachable', async () => {
    expect(await runTest(['qm', '--complete', 'start', ''])).toEqual({ code: 0, out: '', err: '' });
  });
});

describe('completion scripts', () => {
  it('registers all command names for each supported shell', () => {
    for (const shell of shells) expect(completionScript(shell, ['qm', 'pvesm'])).toMatch(/qm pvesm/);
    expect(completionScript('tcsh', ['qm'])).toBeUndefined();
  });

  it('strips descriptions and handles colons in volume IDs in bash', () => {
    const folder = mkdtempSync(join(tmpdir(), 'ryokan-completion-'));
    try {
      const program = join(folder, 'qm');
      // Stub CLI that prints two candidates in the real output format.
      writeFileSync(program, '#!/bin/sh\nprintf "local:iso/a.iso\\tiso\\nlocal:iso/b.iso\\n"\n');
      chmodSync(program, 0o755);
      const script = completionScript('bash', ['qm']) ?? '';
      const probe = `${script}
COMP_WORDBREAKS=$' \\t\\n"><=;|&(:'
COMP_LINE='qm set 100 --cdrom local:i'; COMP_POINT=${'${'}#COMP_LINE}
_ryokan_complete; printf '%s\\n' "${'${'}COMPREPLY[@]}"`;
      const result = execFileSync('bash', ['--norc', '-c', probe], {
        env: { PATH: `${folder}:${process.env.PATH}` },
        encoding: 'utf8',
      });
      expect(result).toBe('iso/a.iso\niso/b.iso\n');
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });
});
