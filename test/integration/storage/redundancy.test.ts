/** Tests the health checks for bonds, RAID and SMART against a kernel that has these drivers, and against smartctl. */
import { existsSync } from 'node:fs';
import { expect, it } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { smartCheck } from '../../../packages/server/src/storage/hardware/disks/smart-health.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { runTestsOnHostRoot } from '../../support/lab/user-mode-lab.ts';

const smartctl = '/usr/sbin/smartctl';

it('reports a degraded bond, md array and LVM mirror, and restores the redundancy of btrfs', async () => {
  const modules = ['bonding', 'dummy', 'raid1', 'dm_raid', 'btrfs'];
  const options = { disks: [1, 1, 1, 1, 2, 2], modules, timeout: 300 };
  const output = await runTestsOnHostRoot(testCacheDir(), 'redundancy', options);
  expect(output.trim()).toMatch(/4 passed, 0 failed, 0 skipped$/);
}, 330_000);

/** Formats the response to an ATA command as `smartctl -r ataioctl,2` logs it. `bytes` maps offsets to values. */
function ataResponse(command: string, status: number, bytes?: Readonly<Record<number, number>>): string {
  const head = `REPORT-IOCTL: Device=/dev/sda Command=${command}`;
  if (!bytes) return `${head}\n${head} returned ${status}\n\n`;
  const sector = Buffer.alloc(512);
  for (const [offset, value] of Object.entries(bytes)) sector[Number(offset)] = value;
  sector[511] = -sector.reduce((sum, byte) => sum + byte, 0);
  const position = (offset: number) => String(offset).padStart(3, '0');
  const rows = Array.from({ length: 32 }, (_, row) => {
    const hex = sector.toString('hex', row * 16, row * 16 + 16).replace(/../g, ' $&');
    return `${position(row * 16)}-${position(row * 16 + 15)}:${hex}\n`;
  });
  const mark = (text: string) => `===== [${command}] DATA ${text} =====\n`;
  return `${head}\n${head} returned ${status}\n${mark('START (BASE-16)')}${rows.join('')}${mark('END (512 Bytes)')}\n`;
}

it.skipIf(!existsSync(smartctl)).each([
  [0, 0, []],
  [8, 0, ['warning SMART PASSED, Current_Pending_Sector 8']],
  [0, 1, ['danger SMART FAILED']],
])('rates a disk with %i pending sectors and SMART status %i', async (pending, status, expected) => {
  const input = [
    // SMART is supported and enabled.
    ataResponse('IDENTIFY DEVICE', 0, { 164: 1, 167: 0x40, 170: 1, 175: 0x40, 510: 0xa5 }),
    ataResponse('SMART READ ATTRIBUTE VALUES', 0, { 2: 197, 5: 100, 6: 100, 7: pending }),
    ataResponse('SMART READ ATTRIBUTE THRESHOLDS', 0, { 2: 197 }),
    ataResponse('SMART STATUS CHECK', status),
  ].join('');
  // With the device `-`, smartctl replays a log from its input.
  const args = ['--json', '--health', '--attributes', '--info', '-'];
  const { stdout } = await run(smartctl, args, { input, okCodes: [0, 8] });
  const check = smartCheck(
    async () => [{ path: '/dev/sda', type: 'disk', size: 1 }],
    async () => JSON.parse(stdout),
  );
  expect((await check.run()).map(({ severity, evidence }) => `${severity} ${evidence}`)).toEqual(expected);
});
