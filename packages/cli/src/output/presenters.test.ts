import { expect, it } from 'vitest';
import type { PresenterContext } from './presenter.ts';
import { presenterOf } from './presenters.ts';

it('prints the raw LXC lines of a container after its options, as in the file', () => {
  const lxc = [
    ['lxc.mount.entry', '/dev/net dev/net none bind'],
    ['lxc.cgroup2.devices.allow', 'c 10:200 rwm'],
  ];
  expect(presenterOf('pct config')?.({ memory: 64, lxc, digest: 'a' }, {} as PresenterContext)).toBe(
    'memory: 64\nlxc.mount.entry: /dev/net dev/net none bind\nlxc.cgroup2.devices.allow: c 10:200 rwm\n',
  );
});

it.each([
  ['qm status', { status: 'running', qmpstatus: 'paused' }, 'paused'],
  ['qm status', { status: 'running', qmpstatus: '' }, 'running'],
  ['pct status', { status: 'running', frozen: 1 }, 'paused'],
  ['pct status', { status: 'stopped' }, 'stopped'],
])('%s prints the run state of %j', (command, data, state) => {
  const context = { session: { output: {} } } as PresenterContext;
  expect(presenterOf(command)?.(data, context)).toBe(`status: ${state}\n`);
});

it.each(['qm', 'pct'])('%s firewall status prints lines instead of JSON', (program) => {
  const devices = [{ name: 'net0', state: 'off' }];
  const enforcement = { state: 'inactive', devices, policy_in: 'DROP', policy_out: 'ACCEPT' };
  const data = { datacenter: 1, guest: 0, enforcement, cards: [], problems: ['no alias'], notes: [] };
  expect(presenterOf(`${program} firewall status`)?.(data, {} as PresenterContext)).toBe(
    'state: inactive\ndatacenter: 1\nguest: 0\ncards: none\nnet0: off\npolicy_in: DROP\npolicy_out: ACCEPT\nproblem: no alias\n',
  );
});

it('pveum quota list prints a row for each limit, and the end as a date', () => {
  const data = [
    { poolid: 'a', limits: { disk: 9 }, used: { disk: 2.5 }, left: { disk: 6.5 } },
    { poolid: 'b', limits: {}, used: {}, left: {}, 'effective-end': new Date(2027, 2, 31).getTime() / 1000 },
  ];
  const context = { session: { output: { human: true } } } as PresenterContext;
  expect(presenterOf('pveum quota list')?.(data, context)).toMatch(
    /a +disk \(GiB\) +2.5 +9 +6.5\s+b +2027-03-31/,
  );
});

it.each(['power', 'snapshot', 'update'])('%s-job show prints the runs as a table', (type) => {
  const runs = [
    { time: 1_800_000_000, nodes: [{ node: 'pve1', status: 'failed', guests: 2, problem: 'no quorum' }] },
  ];
  const context = { session: { output: {} }, method: { result: {} } } as PresenterContext;
  expect(presenterOf(`ryokan ${type}-job show`)?.({ id: 'nightly', runs }, context)).toMatch(
    /^id: nightly\n\n2027-01-1\d [\d:]+ +pve1 +failed +2 +no quorum\n$/,
  );
});
