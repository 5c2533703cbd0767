/**
 * Benchmarks traffic between two containers on one bridge with the firewall enabled. The baseline is two
 * namespaces on a manually created bridge. Also measures the cost of 1,000 rules compared with 10.
 *
 * Everything runs in a separate network namespace. The three setups alternate in short turns, so other load
 * on the machine affects them equally.
 */
import { spawn } from 'node:child_process';
import { run } from '@ryokan/server/host/process/exec.ts';
import { createNamespace, type NetworkNamespace } from '../../test/support/network/network-namespace.ts';
import type { ApiSession } from '../../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../../test/support/node/node.ts';
import { asRatio, type BenchContext, type Measured, pairwise, quantile, spread } from '../lib/figure.ts';
import { addBusyboxTemplate } from '../lib/storages.ts';

const rounds = 120;
/** Duration of one turn, in ms. */
const turnMs = 50;
const port = 7000;
const [fewRules, manyRules] = [10, 1000];
const minRatio = 0.9;
const maxRuleCostRatio = 1.05;

const kinds = {
  bytes: { name: 'throughput', unit: 'MB/s', scale: 1e-6 },
  answers: { name: 'small messages there and back', unit: '1/s', scale: 1 },
} as const;
type Kind = keyof typeof kinds;
const kindNames = Object.keys(kinds) as Kind[];

/**
 * Source of the traffic generator, which takes a role and an address as arguments. The client reads one
 * traffic kind per line from stdin. It then either sends bulk data as fast as possible or exchanges small
 * messages one at a time, and prints the bytes or round trips per second. Each turn has its own connection, because
 * the rates of two long-lived connections on the same link can differ by up to 20 %.
 */
const traffic = `
const net = require('node:net');
const [role, address] = process.argv.slice(1);
const server = () => {
  net.createServer((socket) => {
    socket.setNoDelay(true);
    let first = true, echo = false;
    socket.on('data', (data) => {
      if (first) echo = data[0] === 1;
      first = false;
      if (echo) socket.write(data);
    });
    socket.on('error', () => {});
  }).listen(${port}, () => console.log('ready'));
};
const connected = () => new Promise((resolve) => {
  const socket = net.connect(${port}, address, () => resolve(socket));
  socket.setNoDelay(true);
  socket.on('error', (error) => { throw error; });
});
const client = async () => {
  const piece = Buffer.alloc(262144);
  const turn = (step) => new Promise((resolve) => {
    const begun = performance.now();
    let count = 0;
    const next = (more) => {
      count += more;
      const passed = performance.now() - begun;
      if (passed < ${turnMs}) step(next);
      else resolve(count / passed * 1000);
    };
    next(0);
  });
  const turns = {
    bytes: (socket) => turn((next) => socket.write(piece, () => next(piece.length))),
    answers: (socket) => turn((next) => {
      socket.once('data', () => next(1));
      socket.write(Buffer.of(1));
    }),
  };
  require('node:readline').createInterface({ input: process.stdin })
    .on('line', async (kind) => {
      const socket = await connected();
      const rate = await turns[kind](socket);
      socket.end().resume().on('close', () => console.log(rate));
    });
  console.log('ready');
};
role === 'server' ? server() : client();
`;

/**
 * Two network endpoints. `from` and `to` are command prefixes that run a program in the endpoint's namespace.
 */
interface Pair {
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly address: string;
}

/**
 * Starts the traffic generator with the given command prefix. Each call to `ask` resolves with the next line
 * of its output.
 */
export function startTraffic(prefix: readonly string[], ...args: string[]) {
  // The scheduler's choice of cores, and whether glibc happens to return the receive buffers to the kernel, would
  // change the rate more than any firewall does. On one core, the rate is the inverse of the CPU cost.
  const env = { ...process.env, MALLOC_TRIM_THRESHOLD_: String(2 ** 30) };
  const command = ['--cpu-list', '0', ...prefix, process.execPath, '-e', traffic, ...args];
  const child = spawn('taskset', command, { env, stdio: ['pipe', 'pipe', 'pipe'] });
  let errors = '';
  child.stderr.on('data', (data: Buffer) => {
    errors += data.toString();
  });
  const ask = (line = ''): Promise<string> =>
    new Promise((resolve, reject) => {
      const ended = () => reject(new Error(`no traffic: ${errors.slice(-500)}`));
      child.once('exit', ended);
      child.stdout.once('data', (data: Buffer) => {
        child.off('exit', ended);
        resolve(data.toString());
      });
      if (line !== '') child.stdin.write(`${line}\n`);
    });
  return { end: () => child.kill('SIGKILL'), ask };
}

export async function network({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench', natBridge: true, controlGroups: true });
  const ends: (() => unknown)[] = [() => node.stop()];
  try {
    const admin = await node.admin();
    await admin.call('PUT', '/cluster/firewall/options', { enable: 1 });
    await addBusyboxTemplate(node.dataDir);
    note(`two containers with ${fewRules} rules, two with ${manyRules}`);
    const few = await containers(node, admin, [100, 101], fewRules);
    const many = await containers(node, admin, [102, 103], manyRules);
    const namespaces = [await createNamespace(), await createNamespace()] as const;
    ends.push(...namespaces.map((namespace) => () => namespace.remove()));
    const raw = await createManualBridge(node.namespace, namespaces);
    const clients: ReturnType<typeof startTraffic>[] = [];
    for (const pair of [raw, few, many]) {
      for (const [place, ...args] of [
        [pair.to, 'server'] as const,
        [pair.from, 'client', pair.address] as const,
      ]) {
        const program = startTraffic(place, ...args);
        ends.push(program.end);
        await program.ask();
        if (args[0] === 'client') clients.push(program);
      }
    }
    const samples = Object.fromEntries(kindNames.map((kind) => [kind, clients.map((): number[] => [])]));
    for (let round = 0; round < rounds; round++) {
      if (round % 30 === 0) note(`round ${round + 1} of ${rounds}`);
      for (const kind of kindNames)
        for (const [at, client] of clients.entries())
          samples[kind]?.[at]?.push(Number(await client.ask(kind)) * kinds[kind].scale);
    }
    return kindNames.flatMap((kind) => figures(kind, samples[kind] ?? []));
  } finally {
    for (const end of ends.reverse()) await end();
  }
}

/**
 * Builds the figures from three sample lists: the manual bridge, the containers with few rules and the
 * containers with many rules.
 */
function figures(kind: Kind, [raw = [], few = [], many = []]: readonly (readonly number[])[]): Measured[] {
  const { name, unit } = kinds[kind];
  const ratio = pairwise(few, raw, (a, b) => a / b);
  const cost = pairwise(few, many, (a, b) => a / b);
  return [
    {
      name: `${name} between containers, firewall on / bridge by hand`,
      row:
        kind === 'bytes'
          ? { id: 'firewall', size: `${fewRules} rules`, baseline: 'a plain bridge' }
          : undefined,
      unit,
      ours: spread(few),
      raw: spread(raw),
      comparison: asRatio(ratio),
      target: { text: `at least ×${minRatio}`, met: ratio >= minRatio },
    },
    {
      name: `${name}: ${fewRules} rules / ${manyRules} rules`,
      unit,
      ours: spread(many),
      comparison: `${asRatio(cost)} (95 %: ${medianInterval(few.map((rate, at) => rate / (many[at] ?? 0)))})`,
      target: { text: `at most ×${maxRuleCostRatio}`, met: cost <= maxRuleCostRatio },
    },
  ];
}

/** Formats the 95 % confidence interval of the median. Its rank has a standard deviation of √n / 2. */
function medianInterval(values: readonly number[]): string {
  const sorted = [...values].sort((a, b) => a - b);
  const margin = 1.96 / (2 * Math.sqrt(sorted.length));
  return [0.5 - margin, 0.5 + margin].map((q) => quantile(sorted, q).toFixed(2)).join('–');
}

async function containers(
  node: TestNode,
  admin: ApiSession,
  vmids: readonly number[],
  rules: number,
): Promise<Pair> {
  const { cidr } = await admin.get<{ cidr: string }>(`${node.path}/network/nat-bridge`);
  const [base = '', prefix] = cidr.split('/');
  const addressOf = (vmid: number) => `${base.replace(/\.\d+$/, '')}.${vmid - 90}`;
  const group = await createSecurityGroup(admin, rules);
  const places: string[][] = [];
  for (const vmid of vmids) {
    const net0 = 'name=eth0,bridge=vmbr0,firewall=1';
    await admin.run('POST', `${node.path}/lxc`, {
      vmid,
      ostemplate: 'local:vztmpl/busybox.tar.gz',
      rootfs: 'local:0.1',
      net0,
      hostname: `b${vmid}`,
    });
    const firewall = `${node.path}/lxc/${vmid}/firewall`;
    await admin.call('PUT', `${firewall}/options`, { enable: 1 });
    await admin.call('POST', `${firewall}/rules`, { type: 'group', action: group, enable: 1 });
    await admin.run('POST', `${node.path}/lxc/${vmid}/status/start`);
    const { pid } = await admin.get<{ pid: number }>(`${node.path}/lxc/${vmid}/status/current`);
    const place = ['--target', String(pid), '--net'];
    // The BusyBox template does not configure its own network.
    for (const command of [`address add ${addressOf(vmid)}/${prefix} dev eth0`, 'link set eth0 up'])
      await run('nsenter', [...place, 'ip', ...command.split(' ')]);
    places.push(['nsenter', ...place]);
  }
  const [from = [], to = []] = places;
  return { from, to, address: addressOf(vmids[1] ?? 0) };
}

/**
 * Creates a security group with `count` rules, of which only the last accepts the traffic. That rule is added
 * first because new rules are inserted at the top.
 */
async function createSecurityGroup(admin: ApiSession, count: number): Promise<string> {
  const path = '/cluster/firewall/groups';
  const group = `bench${count}`;
  await admin.call('POST', path, { group });
  const rule = { type: 'in', proto: 'tcp', enable: 1 };
  await admin.call('POST', `${path}/${group}`, { ...rule, dport: String(port), action: 'ACCEPT' });
  for (let dport = 1; dport < count; dport++)
    await admin.call('POST', `${path}/${group}`, { ...rule, dport: String(port + dport), action: 'DROP' });
  return group;
}

async function createManualBridge(
  node: NetworkNamespace,
  ends: readonly [NetworkNamespace, NetworkNamespace],
): Promise<Pair> {
  await node.run('ip', 'link', 'add', 'byhand', 'type', 'bridge');
  await node.run('ip', 'link', 'set', 'byhand', 'up');
  for (const [at, end] of ends.entries()) {
    const peer = ['peer', 'name', 'eth0', 'netns', end.name];
    await node.run('ip', 'link', 'add', `byhand${at}`, 'type', 'veth', ...peer);
    await node.run('ip', 'link', 'set', `byhand${at}`, 'master', 'byhand', 'up');
    await end.run('ip', 'address', 'add', `192.0.2.${at + 1}/24`, 'dev', 'eth0');
    await end.run('ip', 'link', 'set', 'eth0', 'up');
  }
  return { from: ends[0].prefix, to: ends[1].prefix, address: '192.0.2.2' };
}
