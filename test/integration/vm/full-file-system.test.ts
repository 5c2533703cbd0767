/** Fills a file system in a VM that has a real guest agent. */
import { expect, onTestFinished, test } from 'vitest';
import { FreezeGuest } from '../../support/vm/freeze-guest.ts';

test('reports the full file system of a VM until files are deleted', { timeout: 400_000 }, async () => {
  const guest = await FreezeGuest.start();
  onTestFinished(() => guest.stop());
  const findings = async () => {
    const report = await guest.admin.call<{ findings: { check: string }[] }>(
      'POST',
      '/cluster/health/refresh',
    );
    return report.findings.filter(({ check }) => check === 'vm-file-systems');
  };
  expect(await findings()).toEqual([]);
  await guest.shell('cat /dev/zero >/disk/fill; sync');
  expect(await findings()).toMatchObject([
    { severity: 'danger', subject: 'guest/710', evidence: expect.stringMatching(/: \/disk \(\d+ %\)$/) },
  ]);
  await guest.shell('rm /disk/fill; sync');
  expect(await findings()).toEqual([]);
});
