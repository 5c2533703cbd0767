import { expect, test } from 'vitest';
import { runIfupdown } from './ifupdown.ts';

const error = 'error: netlink: net1: cannot create bridge';
const harmless = 'error: trunk: vmbr0.11: vlan sub-interface is not supported in a vlan-aware bridge';

async function runWith(isSdn: boolean, exitCode: number, lines: string[]) {
  const logged: string[] = [];
  const args = ['-c', 'printf "%s\\n" "$@" >&2; exit "$0"', String(exitCode), ...lines];
  const log = async (line: string) => {
    logged.push(line);
  };
  return { ...(await runIfupdown('sh', args, { remainingMs: () => 60_000, isSdn, log })), logged };
}

test('logs and returns the errors of an SDN call that exits with 0', async () => {
  expect(await runWith(true, 0, ['warning: slow', harmless, error])).toEqual({
    failure: '',
    errors: error,
    logged: [error],
  });
});

test('judges a host network trial only by the exit code', async () => {
  expect(await runWith(false, 0, [error])).toEqual({ failure: '', errors: '', logged: [] });
  expect(await runWith(false, 1, [harmless, error])).toMatchObject({
    failure: error,
    logged: [harmless, error],
  });
});
