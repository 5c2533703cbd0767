/**
 * Benchmarks access control: permission checks on many objects, login excluding the password hash, and API
 * token requests with the node pinned to one core.
 */
import { privilegesOnPath } from '@ryokan/server/access/permissions.ts';
import { parseUserConfig } from '@ryokan/server/access/user-config.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { ApiSession } from '../test/support/node/api-session.ts';
import { tokenSession } from '../test/support/node/api-session.ts';
import type { TestNode } from '../test/support/node/node.ts';
import { Helper } from './lib/children.ts';
import { asDifference, type BenchContext, type Measured, quantile, single, spread } from './lib/figure.ts';
import { firstVmid, nodeWithGuests } from './lib/guests.ts';
import { nodeProcesses } from './lib/processes.ts';
import type { LoadRequest, LoadResult } from './load.ts';

const resources = 10_000;
const entries = 200;
/** Target for checking permissions on all resources once, in ms. */
const targetCheckMs = 20;
const checkRounds = 15;
/** Target for a login, in ms. */
const targetLoginMs = 10;
const logins = 200;
/** Target rate of API token requests per second, and the maximum p99 latency at that rate in ms. */
const targetRate = 500;
const targetP99Ms = 50;
const connections = 8;
/**
 * Warm-up time before the first measurement, in ms. V8 optimizes hot code only after a few thousand calls.
 */
const warmUpMs = 3000;
const loadDurationMs = 8000;

export async function access(context: BenchContext): Promise<Measured[]> {
  context.note(`rights on ${resources} objects`);
  const checks = checkFigures();
  const node = await nodeWithGuests(resources);
  const load = new Helper('load');
  try {
    const admin = await node.admin();
    context.note('logins');
    const login = await loginFigure(node, admin);
    context.note('calls with a token');
    return [...checks, login, ...(await tokenFigures(node, admin, load))];
  } finally {
    await load.stop();
    await node.stop();
  }
}

/**
 * Returns a user.cfg that gives one user every kind of ACL entry: entries on single guests, entries through
 * groups, entries on pools, and entries that deny access.
 */
function userConfigText(): string {
  const lines = ['user:ann@pve:1:0:::::', 'group:ops:ann@pve:', 'group:dev:ann@pve:'];
  const pools = 20;
  const perPool = resources / 2 / pools;
  for (let pool = 0; pool < pools; pool++) {
    const vmids = Array.from({ length: perPool }, (_, i) => firstVmid + pool * perPool + i);
    lines.push(`pool:pool${pool}::${vmids.join(',')}::`, `acl:1:/pool/pool${pool}:ann@pve:PVEVMUser:`);
  }
  lines.push('acl:1:/:@ops:PVEAuditor:', 'acl:1:/vms:@dev:PVEVMUser:');
  for (let i = 0; i < entries - pools - 2; i++) {
    const role = ['PVEVMAdmin', 'NoAccess', 'PVETemplateUser'][i % 3];
    lines.push(`acl:1:/vms/${firstVmid + i * 37}:${i % 2 === 0 ? '@ops' : 'ann@pve'}:${role}:`);
  }
  return `${lines.join('\n')}\n`;
}

/**
 * Measures permission checks with a cold cache, as after a change to user.cfg, and then with a warm cache.
 */
function checkFigures(): Measured[] {
  const text = userConfigText();
  const first: number[] = [];
  const again: number[] = [];
  for (let round = 0; round < checkRounds + 3; round++) {
    const config = parseUserConfig(text);
    const check = () => {
      const startedAt = performance.now();
      let seen = 0;
      for (let i = 0; i < resources; i++) {
        if (privilegesOnPath(config, 'ann@pve', `/vms/${firstVmid + i}`).set.has('VM.Audit')) seen++;
      }
      const took = performance.now() - startedAt;
      if (seen < resources / 2 || seen === resources) throw new Error(`${seen} of ${resources} seen`);
      return took;
    };
    const times = [check(), check()] as const;
    // Discard the first rounds as V8 warm-up.
    if (round < 3) continue;
    first.push(times[0]);
    again.push(times[1]);
  }
  const name = `rights on ${resources.toLocaleString('en')} guests, user with ${entries} rules`;
  const { median } = spread(first);
  const target = { text: `at most ${targetCheckMs} ms`, met: median <= targetCheckMs };
  return [
    { name: `${name}, just after a change`, unit: 'ms', ours: spread(first), target },
    { name: '  again', unit: 'ms', ours: spread(again) },
  ];
}

/**
 * Measures a login that uses a ticket as the password, which covers everything except password hashing. The
 * baseline is a no-op API call.
 */
async function loginFigure(node: TestNode, admin: ApiSession): Promise<Measured> {
  const username = 'admin@pve';
  const { ticket } = await admin.call<{ ticket: string }>('POST', '/access/ticket', {
    username,
    password: await node.adminPassword(),
  });
  const timed = async (call: () => Promise<unknown>) => {
    const startedAt = performance.now();
    await call();
    return performance.now() - startedAt;
  };
  const login: number[] = [];
  const noOp: number[] = [];
  for (let i = 0; i < logins; i++) {
    login.push(await timed(() => admin.call('POST', '/access/ticket', { username, password: ticket })));
    noOp.push(await timed(() => admin.get('/access/ticket')));
  }
  const [ours, raw] = [spread(login), spread(noOp)];
  return {
    name: 'login, without the hash of the password',
    unit: 'ms',
    ours,
    raw,
    comparison: asDifference(ours.median - raw.median, 'ms'),
    target: { text: `at most ${targetLoginMs} ms`, met: ours.median <= targetLoginMs },
  };
}

/**
 * Measures API token requests for one guest's config, made by a user with few ACL entries. The daemon and the
 * gateway share one core.
 */
async function tokenFigures(node: TestNode, admin: ApiSession, load: Helper): Promise<Measured[]> {
  await admin.call('POST', '/access/users', { userid: 'robot@pve' });
  await admin.call('PUT', '/access/acl', { path: '/vms', roles: 'PVEAuditor', users: 'robot@pve' });
  const { value } = await admin.call<{ value: string }>('POST', '/access/users/robot@pve/token/bench', {
    privsep: 0,
  });
  const robot = tokenSession(node.url, `robot@pve!bench=${value}`);
  const { headers } = robot;
  robot.close();
  for (const pid of nodeProcesses(await node.daemonPid())) await run('taskset', ['-acp', '0', String(pid)]);
  const path = `/api2/json${node.path}/qemu/${firstVmid}/config`;
  const common = { port: node.port, path, headers, connections };
  const ask = (request: Partial<LoadRequest>) =>
    load.ask<LoadResult>({ ...common, duration: loadDurationMs, ...request } satisfies LoadRequest);
  await ask({ duration: warmUpMs });
  const steady = await ask({ rate: targetRate });
  const saturated = await ask({});
  const rate = (steady.latencies.length / steady.elapsed) * 1000;
  const p99 = quantile(
    [...steady.latencies].sort((a, b) => a - b),
    0.99,
  );
  const met = rate >= targetRate * 0.99 && p99 <= targetP99Ms;
  return [
    {
      name: `p99 of ${targetRate}/s with an API token, node on one core`,
      unit: 'ms',
      ours: single(p99),
      target: { text: `at most ${targetP99Ms} ms`, met },
    },
    { name: '  rate reached', unit: '1/s', ours: single(rate) },
    {
      name: '  most it can',
      unit: '1/s',
      ours: single((saturated.latencies.length / saturated.elapsed) * 1000),
    },
  ];
}
