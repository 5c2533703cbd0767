import { expect, it } from 'vitest';
import { runTest } from '../../test-support.ts';
import { fakeDaemon } from '../../testing/daemon-testbed.ts';

const daemon = fakeDaemon();

function doctor(status: string, findings: readonly object[], ...args: string[]) {
  daemon.handle = () => ({ body: { data: { status, findings, checks: [{}] } } });
  return runTest(['ryokan', 'doctor', ...args], { socket: daemon.socket });
}

it.each([
  ['ok', 0, 'OK'],
  ['warning', 1, 'WARNING'],
  ['danger', 2, 'CRITICAL'],
  ['unknown', 3, 'UNKNOWN'],
])('maps the status %s to exit code %i', async (status, code, label) => {
  expect(await doctor(status, [])).toMatchObject({ code, out: `${label}: no findings (1 checks)\n` });
  expect((await doctor(status, [], '--output-format', 'json')).code).toBe(code);
});

it('shortens long lists and hides muted findings unless --verbose is given', async () => {
  const found = { check: 'backups', severity: 'warning', text: 'Overdue', remedy: 'Back up', since: 0 };
  const findings = Array.from({ length: 13 }, (_, i) => ({
    ...found,
    id: `backup-${i}`,
    ...(i === 0 ? { 'muted-until': 1 } : {}),
  }));
  const { out } = await doctor('warning', findings);
  expect(out).toMatch(
    /^WARNING: 12 warning, 1 muted .*\n\nWARNING backup-1 .*\n {2}Overdue\n {2}Remedy: Back up\n/,
  );
  expect(out).toContain('2 similar findings are not shown');
  expect((await doctor('warning', findings, '--verbose')).out.match(/Overdue/g)).toHaveLength(13);
});

it('exits with 3 and valid JSON if the node is not running', async () => {
  const { code, out } = await runTest(['ryokan', 'doctor', '--output-format', 'json'], {
    socket: `${daemon.socket}.gone`,
  });
  expect([code, JSON.parse(out).status]).toEqual([3, 'unknown']);
});

it.each([['--typo'], ['--output-format=xml'], ['extra']])(
  'exits with 3 for the usage error %s',
  async (word) => {
    expect(await doctor('ok', [], word)).toMatchObject({ code: 3, out: '', err: expect.stringMatching(/./) });
  },
);
