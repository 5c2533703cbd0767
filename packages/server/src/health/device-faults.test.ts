import { expect, test } from 'vitest';
import { smartCheck } from '../storage/hardware/disks/smart-health.ts';
import type { SmartReport } from '../storage/hardware/disks/smart-report.ts';
import { withDeviceFaults } from './device-faults.ts';

const [passed, failed] = [{ smart_status: { passed: true } }, { smart_status: { passed: false } }];
const asleep = { smartctl: { messages: [{ string: 'Device is in STANDBY mode, exit(2)' }] } };
const disk = (name: string, serial: string, report: SmartReport | Error, size = 1) => ({
  path: `/dev/${name}`,
  type: 'disk',
  size,
  serial,
  report,
});

/** Each run uses a new check, as after a restart. */
async function withFailingDisk() {
  let text = '{}';
  const file = {
    read: () => text,
    async write(next: string) {
      text = next;
    },
  };
  const run = async (disks: ReturnType<typeof disk>[], muted?: string) => {
    const check = smartCheck(
      async () => disks,
      async (path) => {
        const report = disks.find((entry) => entry.path === path)?.report ?? {};
        if (report instanceof Error) throw report;
        return report;
      },
    );
    return (await withDeviceFaults(check, file, (id) => id === muted).run()).map(
      ({ severity, id }) => `${severity} ${id}`,
    );
  };
  await run([disk('sda', 'A', failed), disk('sdb', 'B', passed)]);
  return run;
}

test.each([
  ['sleeps', [disk('sda', 'A', asleep), disk('sdb', 'B', asleep)], ['danger smart-A']],
  ['times out', [disk('sda', 'A', new Error('timeout'))], ['danger smart-A']],
  ['denies SMART support', [disk('sda', 'A', { smart_support: { available: false } })], ['danger smart-A']],
  ['loses its size', [disk('sda', 'A', passed, 0)], ['danger smart-A']],
  ['leaves the bus', [], ['danger smart-A-missing']],
  ['loses its name to another disk', [disk('sda', 'B', passed)], ['danger smart-A-missing']],
  ['is replaced', [disk('sda', 'C', passed)], []],
  ['passes again', [disk('sda', 'A', passed)], []],
])('rates a failing disk that %s, also after a restart', async (_name, disks, expected) => {
  const run = await withFailingDisk();
  expect([await run(disks), await run(disks)]).toEqual([expected, expected]);
});

test('forgets a missing disk once its absence is muted', async () => {
  const run = await withFailingDisk();
  expect(await run([], 'smart-A')).toEqual(['danger smart-A-missing']);
  expect([await run([], 'smart-A-missing'), await run([])]).toEqual([[], []]);
});
