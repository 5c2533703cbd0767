/** Tests how `ryokan network apply` obtains confirmation and reports the outcome. */
import { partial } from '@ryokan/api/testing/partial.ts';
import { beforeEach, expect, it } from 'vitest';
import { networkStatus } from '../output/network-presenters.ts';
import { runTest, type TestRun } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const phases: string[] = [];
beforeEach(() => {
  daemon.handle = ({ verb }) => {
    if (verb === 'PUT') return {};
    const phase = phases.length > 1 ? phases.shift() : phases[0];
    return {
      body: { data: { trial: { phase, remaining: 40, log: ['reverting: not in time', 'as before'] } } },
    };
  };
});

const apply = (options: TestRun = {}) =>
  runTest(['ryokan', 'network', 'apply'], { socket: daemon.socket, sleep: async () => {}, ...options });
const confirmations = () =>
  daemon.received.filter(({ verb, path }) => verb === 'PUT' && path.endsWith('/pending-change')).length;

it('prompts for confirmation on a local terminal', async () => {
  phases.splice(0, 9, 'kept', 'applying', 'waiting');
  let asked = '';
  const askLine = async (prompt: string) => {
    asked = prompt;
    return '';
  };
  const { code, out } = await apply({ askLine });
  expect([code, out, confirmations()]).toEqual([0, 'The new network configuration is kept.\n', 1]);
  expect(asked).toContain('within 40 seconds');
});

it('requires confirmation from a new login when run in a remote session', async () => {
  phases.splice(0, 9, 'waiting', 'waiting', 'kept');
  const kept = await apply({ remoteSessionStart: () => 5 });
  expect(kept.out).toContain("log in to the node again and run 'ryokan network keep' within 40 seconds");
  expect([kept.code, confirmations()]).toEqual([0, 0]);

  phases.splice(0, 9, 'waiting', 'reverting', 'reverted');
  const reverted = await apply({ remoteSessionStart: () => 5 });
  expect(reverted.err).toContain('not kept: reverting: not in time; as before');
  expect(reverted.code).not.toBe(0);
});

it('waits for ryokan network keep when stdin is not a terminal', async () => {
  phases.splice(0, 9, 'waiting', 'kept');
  const { code, out } = await apply();
  expect(out).toContain("To keep it, run 'ryokan network keep' within 40 seconds");
  expect([code, confirmations()]).toEqual([0, 0]);
});

it('formats pending changes, problems and the trial state as text', () => {
  const show = (data: object) => networkStatus(data, partial({}));
  const problems = [{ severity: 'error', text: 'The bond bond0 has no ports.' }];
  const trial = {
    phase: 'waiting',
    remaining: 40,
    log: ['waiting'],
    checks: [{ target: '192.0.2.1', now: 0 }],
  };
  expect(show({ diff: ['+iface bond0 inet manual', '+\tmtu 1400'], problems, trial })).toBe(`Pending changes:
  +iface bond0 inet manual
  +    mtu 1400
Error: The bond bond0 has no ports.
A change is on trial for another 40 s: waiting
  192.0.2.1 does not respond
`);
  expect(show({ diff: [], problems: [], trial: { phase: 'kept', log: ['a', 'b', 'c'] } })).toBe(
    'No pending changes.\nLast change: c\n',
  );
  expect(show({ reason: { text: 'read-only' }, diff: [], problems: [] })).toBe('read-only\n');
});
