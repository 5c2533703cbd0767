import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadAccelerator, readAccelerator, testAccelerator } from './accelerator.ts';
import { bootSector, exitCodes } from './accelerator-boot.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'accelerator-test-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const hasAssembler = (() => {
  try {
    execFileSync('as', ['--version'], { stdio: 'ignore' });
    return execFileSync('uname', ['-m'], { encoding: 'utf8' }).trim() === 'x86_64';
  } catch {
    return false;
  }
})();

it('embeds a boot sector that matches the assembled source', ({ skip }) => {
  skip(!hasAssembler, 'no assembler for x86_64 (Debian package binutils)');
  const source = fileURLToPath(new URL('accelerator-boot.s', import.meta.url));
  const [object, binary] = [join(folder, 'boot.o'), join(folder, 'boot.bin')];
  execFileSync('as', ['--32', '-o', object, source]);
  execFileSync('objcopy', ['-O', 'binary', '-j', '.text', object, binary]);
  expect(bootSector().equals(readFileSync(binary))).toBe(true);
});

describe('testAccelerator preconditions', () => {
  it('explains how to enable KVM when /dev/kvm is missing', async () => {
    const result = await testAccelerator({ kvmDevice: join(folder, 'kvm') });
    expect(result.accelerator).toBe('tcg');
    expect(String(result.reason)).toMatch(/kvm is missing.*VT-x, AMD-V.*nested virtualization/);
  });

  it('reports a missing QEMU binary', async () => {
    writeFileSync(join(folder, 'kvm'), '');
    const result = await testAccelerator({ kvmDevice: join(folder, 'kvm'), qemu: join(folder, 'qemu') });
    expect(result).toMatchObject({ accelerator: 'tcg', reason: { id: 'kvm.noQemu' } });
  });
});

describe('loadAccelerator', () => {
  const options = () => ({
    stateFile: join(folder, 'accelerator.json'),
    setting: 'auto' as const,
    kvmDevice: join(folder, 'kvm'),
    qemu: join(folder, 'qemu'),
  });

  it('uses an explicit setting without running the self-test', async () => {
    const result = await loadAccelerator({ ...options(), setting: 'kvm' });
    expect(result).toEqual({
      accelerator: 'kvm',
      reason: expect.objectContaining({ id: 'kvm.setting' }),
      tookMs: 0,
    });
    expect(readAccelerator(options().stateFile, 'kvm')).toBe('kvm');
  });

  it('reuses the cached result unless a new test is forced', async () => {
    const first = await loadAccelerator(options());
    expect(first.accelerator).toBe('tcg');
    // Alter the cached result to detect whether the next call reads it.
    setCachedAccelerator('kvm');
    expect((await loadAccelerator(options())).accelerator).toBe('kvm');
    expect(readAccelerator(options().stateFile, 'auto')).toBe('kvm');
    expect((await loadAccelerator({ ...options(), force: true })).accelerator).toBe('tcg');
  });

  it.each([
    ['the device appears', () => writeFileSync(join(folder, 'kvm'), '')],
    ['QEMU is installed', () => writeFileSync(join(folder, 'qemu'), 'not a program')],
  ])('reruns the self-test when %s', async (_what, change) => {
    await loadAccelerator(options());
    setCachedAccelerator('kvm');
    change();
    expect((await loadAccelerator(options())).accelerator).toBe('tcg');
  });

  it("reruns the self-test when the guest user's group changes", async () => {
    await loadAccelerator(options());
    setCachedAccelerator('kvm');
    expect((await loadAccelerator({ ...options(), gid: 12345 })).accelerator).toBe('tcg');
  });

  it.each(['', '{', '[]', '{"accelerator":"warp"}', 'null'])(
    'reruns the self-test when the state file is corrupt: %j',
    async (text) => {
      writeFileSync(options().stateFile, text);
      expect(readAccelerator(options().stateFile, 'auto')).toBe('tcg');
      expect(String((await loadAccelerator(options())).reason)).toContain('missing');
      expect(JSON.parse(readFileSync(options().stateFile, 'utf8'))).toMatchObject({ accelerator: 'tcg' });
    },
  );

  /** Returns options for a stand-in QEMU that times out in its first `slowRuns` runs, and then passes. */
  function slowAtFirst(slowRuns: number) {
    const runs = join(folder, 'runs');
    const script = `echo >>${runs}; [ $(wc -l <${runs}) -gt ${slowRuns} ] || exec sleep 5; exit ${exitCodes.passed}`;
    writeFileSync(join(folder, 'qemu'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    writeFileSync(join(folder, 'kvm'), '');
    return { ...options(), timeout: 400 };
  }

  it('uses KVM if only the first test guest times out', async () => {
    expect((await loadAccelerator(slowAtFirst(1))).accelerator).toBe('kvm');
  });

  it('does not reuse a cached timeout', async () => {
    const slow = slowAtFirst(3);
    expect(await loadAccelerator(slow)).toMatchObject({ accelerator: 'tcg', isTentative: true });
    expect((await loadAccelerator(slow)).accelerator).toBe('kvm');
  });

  it('keeps KVM after an earlier pass if every test guest times out, until the last repetition', async () => {
    await loadAccelerator(options());
    setCachedAccelerator('kvm');
    const slow = slowAtFirst(6);
    const kept = await loadAccelerator({ ...slow, keepEarlierPass: true });
    expect(kept).toMatchObject({ accelerator: 'kvm', isTentative: true });
    expect(readAccelerator(slow.stateFile, 'auto')).toBe('kvm');
    expect((await loadAccelerator(slow)).accelerator).toBe('tcg');
  }, 60_000);

  function setCachedAccelerator(accelerator: string): void {
    const cached = JSON.parse(readFileSync(options().stateFile, 'utf8'));
    writeFileSync(options().stateFile, JSON.stringify({ ...cached, accelerator }));
  }
});
