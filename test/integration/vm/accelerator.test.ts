/**
 * Runs the accelerator self-test with real QEMU. It must always pass under TCG, and it must finish in time
 * under KVM.
 */
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { defaultKvmCpu } from '../../../packages/server/src/guests/qemu/command-line/devices/cpu.ts';
import { cpuFacts } from '../../../packages/server/src/guests/qemu/qemu-facts.ts';
import { loadAccelerator, testAccelerator } from '../../../packages/server/src/host/hardware/accelerator.ts';

/** Also used as TMPDIR, so that only the temporary files of this test are counted. */
let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'accelerator-it-'));
  // The user that runs guests must be able to reach the image.
  chmodSync(folder, 0o755);
  process.env.TMPDIR = folder;
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const root = process.getuid?.() === 0;
const nobody = 65534;
const kvm = (() => {
  try {
    return statSync('/dev/kvm');
  } catch {
    return undefined;
  }
})();

describe('under TCG', () => {
  it('the test guest reaches 64-bit mode', async () => {
    const result = await testAccelerator({ accelerator: 'tcg', timeout: 10_000 });
    expect(String(result.reason)).toMatch(/^a test guest reached 64-bit mode under TCG in \d+ ms$/);
  });

  it.skipIf(!root)('the test guest reaches 64-bit mode as an unprivileged user', async () => {
    const result = await testAccelerator({ accelerator: 'tcg', timeout: 10_000, uid: nobody, gid: nobody });
    expect(String(result.reason)).toContain('reached 64-bit mode');
  });

  it('fails for a CPU model that requires unavailable features', async () => {
    const result = await testAccelerator({ accelerator: 'tcg', cpu: 'kvm64,pcid=on,enforce=on' });
    expect(result).toMatchObject({
      accelerator: 'tcg',
      reason: expect.objectContaining({ id: 'kvm.noFeatures' }),
    });
  });

  it('kills a guest that times out and leaves no processes or files behind', async () => {
    const result = await testAccelerator({ accelerator: 'tcg', timeout: 30 });
    expect(String(result.reason)).toContain('did not reach 64-bit mode within 0.03 s');
    expect(testGuests()).toEqual([]);
    expect(readdirSync(folder).filter((name) => name.startsWith('ryokan-accelerator-'))).toEqual([]);
  });
});

describe.skipIf(!kvm)('under KVM', () => {
  const options = () =>
    ({ stateFile: join(folder, 'state.json'), setting: 'auto', cpu: defaultKvmCpu(cpuFacts()) }) as const;

  it('chooses the accelerator within 3 s and leaves no process behind', async () => {
    const result = await loadAccelerator(options());
    expect(result.tookMs).toBeLessThan(3_000);
    console.log(`KVM on this machine: ${JSON.stringify(result)}`);
    if (result.accelerator === 'tcg') expect(String(result.reason)).not.toBe('');
    else expect(String(result.reason)).toContain('under KVM');
    expect(testGuests()).toEqual([]);
  });

  it('returns the cached result on the next start', async () => {
    const started = performance.now();
    const again = await loadAccelerator(options());
    expect(performance.now() - started).toBeLessThan(200);
    expect(again.accelerator).toMatch(/^(kvm|tcg)$/);
  });

  it.skipIf(!root || (kvm && (kvm.mode & 0o006) === 0o006))(
    'reports that the user has no permission to open /dev/kvm',
    async () => {
      const result = await testAccelerator({ uid: nobody, gid: nobody });
      expect(result.accelerator).toBe('tcg');
      expect(String(result.reason)).toContain(`(UID ${nobody}) has no permission to open /dev/kvm`);
      expect(result.tookMs).toBeLessThan(1_000);
    },
  );
});

/** Returns the PIDs of running QEMU processes that use an image of this test. Zombies are not included. */
function testGuests(): string[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(folder);
      } catch {
        return false;
      }
    });
}
