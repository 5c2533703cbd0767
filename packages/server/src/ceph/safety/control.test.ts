import { afterEach, expect, it, vi } from 'vitest';
import * as units from '../daemons/units.ts';
import { fakePrograms } from '../fake-programs.fixture.ts';
import { startServices } from './control.ts';

afterEach(() => vi.restoreAllMocks());

/** Starts a monitor that is then in the given state, and returns the warnings. */
async function startMonitor(state: string): Promise<string[]> {
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 3_600_000));
  vi.spyOn(units, 'startDaemon').mockResolvedValue();
  vi.spyOn(units, 'daemonState').mockResolvedValue({ running: state !== 'exited', enabled: true });
  fakePrograms({ ceph: { mon_status: { state } } });
  const warnings: string[] = [];
  await startServices([{ type: 'mon', id: 'a' }], {
    user: 'root@pam',
    signal: new AbortController().signal,
    log: () => {},
    warn: (text) => void warnings.push(String(text)),
  });
  return warnings;
}

it('fails the start of a daemon that exits', async () => {
  await expect(startMonitor('exited')).rejects.toThrow('mon.a exited after its start');
});

it('warns about a started daemon only if it does not join', async () => {
  expect(await startMonitor('probing')).toEqual([expect.stringContaining('has not rejoined')]);
  expect(await startMonitor('peon')).toEqual([]);
});
