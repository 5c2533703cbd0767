import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import type { GuardStatus } from '../../cluster/fencing/guard.ts';
import * as guardProcess from '../../cluster/fencing/guard.ts';
import * as outbox from '../../notifications/outbox.ts';
import { type Freeze, FreezeWatch } from './freeze-watch.ts';

afterEach(() => void vi.restoreAllMocks());

async function node() {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, paths } = bed.services;
  const notify = vi.spyOn(outbox, 'notify').mockResolvedValue(undefined);
  const state = {
    running: ['vm:100', 'ct:200'],
    restarted: [] as string[],
    shown: undefined as Freeze | undefined,
  };
  let guard: GuardStatus | undefined;
  const newWatch = () =>
    new FreezeWatch({
      services: { store, paths, settings: partial({ node: 'a' }), log: partial({ error() {}, warn() {} }) },
      guard: () => guard,
      runningGuests: () => state.running,
      uptimeOf: (sid) => (state.restarted.includes(sid) ? 0 : Infinity),
      onChange: (freeze) => {
        state.shown = freeze;
      },
    });
  let watch = newWatch();
  return {
    state,
    restartDaemon() {
      watch = newWatch();
    },
    /** Runs five checks while the guard reports this phase and a freeze between these seconds since boot. */
    async see(phase: GuardStatus['phase'] | undefined, from: number, until: number) {
      guard = phase && partial<GuardStatus>({ phase, frozenAt: from * 1000, frozenUntil: until * 1000 });
      for (let count = 0; count < 5; count++) await watch.check();
    },
    messages: () => notify.mock.calls.map(([, { subject, text }]) => `${subject}\n${text}`),
  };
}

test('reports the start and the end of a freeze once, also across restarts of the daemon', async () => {
  const { state, see, restartDaemon, messages } = await node();
  await see('alive', 0, 0);
  await see('frozen', 10, 12);
  restartDaemon();
  await see('frozen', 10, 30);
  expect(state.shown).toMatchObject({ phase: 'frozen', seconds: 20 });
  state.running = ['vm:100'];
  await see('alive', 10, 52);
  restartDaemon();
  await see('alive', 10, 52);
  expect(state.shown).toMatchObject({ phase: 'over', seconds: 42, guests: ['vm:100'] });
  expect(messages()).toEqual([
    expect.stringMatching(/has frozen.*lost contact.*: vm:100, ct:200/s),
    expect.stringMatching(/frozen for 42 s.*continue: vm:100\n.*stopped on this node: ct:200/s),
  ]);
});

test('does not report a guest as continuing that was killed at the thaw and has restarted', async () => {
  const { state, see, messages } = await node();
  await see('frozen', 10, 30);
  state.restarted = ['ct:200'];
  await see('alive', 10, 52);
  expect(messages()[1]).toMatch(/continue: vm:100\n.*stopped on this node: ct:200/s);
});

test('reports a freeze that has ended before the daemon saw it', async () => {
  const { see, messages } = await node();
  await see('alive', 10, 17);
  expect(messages()).toEqual([expect.stringContaining('frozen for 7 s')]);
});

test('keeps showing the freeze while the guard does not respond', async () => {
  const { state, see } = await node();
  vi.spyOn(guardProcess, 'isGuardRunning').mockReturnValue(true);
  await see('frozen', 10, 30);
  await see(undefined, 0, 0);
  expect(state.shown?.phase).toBe('frozen');
});

test('continues the freeze when a new guard adopts the guests', async () => {
  const { state, see, messages } = await node();
  await see('frozen', 10, 30);
  await see('frozen', 32, 40);
  expect(state.shown).toMatchObject({ phase: 'frozen', seconds: 30 });
  expect(messages()).toHaveLength(1);
});

test('does not say that guests continue if they were started again after a reset', async () => {
  const { see, restartDaemon, messages } = await node();
  await see('frozen', 10, 30);
  restartDaemon();
  await see('alive', 0, 0);
  expect(messages()[1]).toMatch(/frozen for 20 s.*stopped on this node: vm:100, ct:200/s);
});

test('does not say that guests continue if they only shut down with their node', async () => {
  const { see, messages } = await node();
  await see('frozen', 10, 30);
  await see('stopping', 10, 30);
  expect(messages()[1]).toContain('stopped on this node: vm:100, ct:200');
});
