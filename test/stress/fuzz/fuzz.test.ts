/**
 * Calls every API method on a running node with generated parameters. Checks that the node does not crash or
 * hang, returns only documented errors, creates no files outside the data directory, and can still read all
 * documents afterwards.
 *
 * By default it sends 2,000 requests with a seed that changes daily. `./ryokan test exploration` sends 20,000. Set
 * RYOKAN_FUZZ_SEED to reproduce a run and RYOKAN_FUZZ_CALLS to change the number of requests.
 *
 * @module-tag safety
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { allMethods, type Method } from '../../../packages/api/src/method.ts';
import '../../../packages/api/src/methods/index.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import type { TestResponse } from '../../support/node/http-client.ts';
import { projectRoot, startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { type FuzzCall, fuzzCall, fuzzedMethods, isLogin } from './calls.ts';
import { Random } from './random.ts';
import type { FuzzContext } from './values.ts';

const seed = Number(process.env.RYOKAN_FUZZ_SEED ?? Math.floor(Date.now() / 86_400_000));
const count = Number(process.env.RYOKAN_FUZZ_CALLS ?? 2000);
const responseTimeoutMs = 5000;
/**
 * Time limit for a request that finds the guest locked. As in the public API, the request waits for the task
 * that holds the lock, and then fails with the name of that task.
 */
const lockedResponseTimeoutMs = 12_000;
/** One in this many requests is a login. Logins are rare because their responses are deliberately slow. */
const loginEvery = 400;

let node: TestNode;
let admin: ApiSession;
let context: FuzzContext;

beforeAll(async () => {
  node = await startNode({ natBridge: true });
  admin = await node.admin();
  const folder = join(node.dataDir, 'fuzz');
  await mkdir(folder);
  context = { node: node.name, folder, mark: `ryfz${seed.toString(36)}` };
  await admin.call('POST', '/access/users', { userid: 'victim@pve', password: 'victim-1234' });
  await admin.call('POST', '/access/groups', { groupid: 'g1' });
  await admin.call('POST', '/access/roles', { roleid: 'r1', privs: 'VM.Audit' });
  for (const vmid of [100, 101, 102])
    await admin.run('POST', `${node.path}/qemu`, { vmid, memory: 16, scsi0: 'local:1' });
});
afterAll(() => node?.stop());

const send = (call: FuzzCall): Promise<TestResponse> =>
  admin.client.send(`/api2/json${call.target}`, {
    method: call.method.verb,
    headers: { ...admin.headers, ...(call.contentType ? { 'Content-Type': call.contentType } : {}) },
    ...(call.body === undefined ? {} : { body: call.body }),
    timeout: 60_000,
  });

/**
 * Sends the request. Returns the response, or an error message if there is none, and the elapsed time in ms.
 */
async function timed(call: FuzzCall): Promise<{ answer: TestResponse | string; time: number }> {
  const begin = performance.now();
  // Retry once, because the server may have just closed the connection. The second attempt must get a
  // response.
  const answer = await send(call).catch(() =>
    send(call).catch((error: unknown) => `no answer: ${String(error)}`),
  );
  return { answer, time: performance.now() - begin };
}

const limitOf = (answer: TestResponse | string): number =>
  typeof answer !== 'string' && answer.body.includes('"code":"locked"')
    ? lockedResponseTimeoutMs
    : responseTimeoutMs;

/** Describes what is wrong with a response. Returns undefined if the API documents such a response. */
function findProblem(answer: TestResponse, method: Method): string | undefined {
  if (answer.status === 401) return isLogin(method) ? undefined : 'the session is over';
  if (answer.status < 400) return undefined;
  const text = answer.body.toString();
  // The transport layer enforces its size limits before routing, so these responses have no error code.
  if (answer.status === 501 && text.includes('for data too large')) return undefined;
  if ([414, 431].includes(answer.status)) return undefined;
  return text.includes('"code":"') ? undefined : `status ${answer.status}: ${text.slice(0, 300)}`;
}

const formatCall = (call: FuzzCall): string =>
  `${call.method.id}: ${call.method.verb} ${call.target} ${call.body ?? ''}`.slice(0, 1500);

test(
  `handles ${count} generated requests without a crash, hang or undocumented error (seed ${seed})`,
  async () => {
    const random = new Random(seed);
    const methods = fuzzedMethods(allMethods());
    const ordinary = methods.filter((method) => !isLogin(method));
    const logins = methods.filter(isLogin);
    const daemon = await node.daemonPid();
    const problems: string[] = [];
    const pendingLogins: Promise<void>[] = [];
    const check = async (call: FuzzCall) => {
      let { answer, time } = await timed(call);
      // Retry a slow request once. A busy machine may delay one response, but is unlikely to delay the same
      // request twice.
      if (time > limitOf(answer)) ({ answer, time } = await timed(call));
      if (time > limitOf(answer)) problems.push(`${Math.round(time)} ms: ${formatCall(call)}`);
      const problem = typeof answer === 'string' ? answer : findProblem(answer, call.method);
      if (problem) problems.push(`${problem} for ${formatCall(call)}`);
    };
    for (let i = 0; i < count; i++) {
      const isLoginTurn = i % loginEvery === loginEvery - 1 && logins.length > 0;
      const method = isLoginTurn
        ? random.pick(logins)
        : (ordinary[i % ordinary.length] as (typeof ordinary)[0]);
      const call = fuzzCall(random, method, context);
      if (isLoginTurn) pendingLogins.push(check(call));
      else await check(call);
      if (problems.length > 40) break;
    }
    await Promise.all(pendingLogins);
    if (process.env.RYOKAN_FUZZ_REPORT)
      await writeFile(process.env.RYOKAN_FUZZ_REPORT, problems.join('\n\n'));
    expect(problems).toEqual([]);
    expect(await node.daemonPid()).toBe(daemon);
  },
  1_200_000 + count * 150,
);

test('the daemon logs no internal errors', async () => {
  const faults = (await node.daemonLog())
    .split('\n')
    .filter((line) => line.includes('call failed') || line.includes('an error that nobody handled'));
  expect(faults.map((line) => line.slice(0, 1500))).toEqual([]);
});

test('no files are created outside the data directory', async () => {
  // Directories that a malicious name could reach, by an absolute path or relative to the daemon's working
  // directory.
  const places = [
    '/',
    '/etc',
    '/root',
    '/run',
    '/tmp',
    '/usr',
    '/var',
    '/var/lib',
    projectRoot,
    join(projectRoot, 'dist'),
  ];
  const { stdout } = await run(
    'find',
    [
      ...places,
      '-maxdepth',
      '2',
      '-path',
      node.dataDir,
      '-prune',
      '-o',
      '-name',
      `*${context.mark}*`,
      '-print',
    ],
    { timeout: 120_000, okCodes: [0, 1] },
  );
  expect(stdout.trim()).toBe('');
});

test('every document is readable after a restart', async () => {
  const active = () => admin.get<{ upid: string }[]>(`${node.path}/tasks`, { source: 'active' });
  // Stop the remaining tasks. Some would wait minutes for machines that do not exist.
  for (const { upid } of await active())
    await admin.call('DELETE', `${node.path}/tasks/${upid}`).catch(() => {});
  await waitFor(async () => (await active()).length === 0 || undefined, {
    timeout: 240,
    every: 1000,
    what: 'the end of all tasks',
  });
  await node.down();
  await node.up();
  const session = await node.admin();
  const getMethods = allMethods().filter(
    (method) => method.verb === 'GET' && method.transport === undefined && !/\{(?!node\})/.test(method.path),
  );
  const problems: string[] = [];
  const checkPath = async (path: string) => {
    const answer = await session.request('GET', path);
    if (answer.status >= 500 && !answer.body.toString().includes('"code":"'))
      problems.push(`${path}: ${answer.reason}`);
  };
  for (const method of getMethods.filter((candidate) =>
    (candidate.params.required ?? []).every((name) => name === 'node'),
  ))
    await checkPath(method.path.replace('{node}', node.name));
  const guests = await session.get<{ vmid: number; type: string; error?: string }[]>('/cluster/resources', {
    type: 'vm',
  });
  for (const { vmid, type, error } of guests) {
    if (error) problems.push(`guest ${vmid}: ${error}`);
    const answer = await session.request('GET', `${node.path}/${type}/${vmid}/config`);
    if (answer.status !== 200) problems.push(`guest ${vmid}: ${answer.reason}`);
  }
  expect(problems).toEqual([]);
});
