import { expect, test } from 'vitest';
import { DiskProbe, probeIntervalMs } from './disk-probe.ts';

/** Returns the verdict after one write for each error code. An empty code is a success. */
async function verdictAfter(...codes: string[]): Promise<boolean> {
  let [time, code] = [0, ''];
  const probe = new DiskProbe(
    async () => {
      if (code) throw Object.assign(new Error(code), { code });
    },
    () => time,
  );
  for (code of codes) {
    await probe.run();
    time += probeIntervalMs;
  }
  return probe.hasFailed;
}

test.each(['EIO', 'EROFS'])('reports a disk that answers three writes with %s', async (code) => {
  expect([await verdictAfter(code, code), await verdictAfter(code, code, code)]).toEqual([false, true]);
});

test('starts counting again after a successful write', async () => {
  expect(await verdictAfter('EIO', 'EIO', '', 'EIO', 'EIO')).toBe(false);
});

test.each(['ENOSPC', 'EDQUOT', 'EMFILE', 'ENOENT'])('does not take %s for a failed disk', async (code) => {
  expect(await verdictAfter(code, code, code, code)).toBe(false);
});

test('reports a disk that hangs only after five minutes', () => {
  let time = 0;
  const probe = new DiskProbe(
    () => new Promise(() => {}),
    () => time,
  );
  void probe.run();
  time = 299_000;
  expect(probe.hasFailed).toBe(false);
  time = 300_000;
  expect(probe.hasFailed).toBe(true);
});
