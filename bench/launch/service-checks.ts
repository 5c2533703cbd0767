/**
 * Measures the CPU time that a node spends on 50 idle containers with service checks. For the check of a stack, the
 * containers run the real script with this machine's curl, and this process responds in place of Docker.
 */
import { once } from 'node:events';
import { chmod, copyFile, mkdir } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { commandSpacingSeconds } from '@ryokan/server/guests/service-check/monitor.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { ticksPerSecond } from '@ryokan/server/host/process/procfs.ts';
import { mapConcurrent } from '@ryokan/server/util/map-concurrent.ts';
import { busyboxTemplate, openContainerLab } from '../../test/support/containers/containers.ts';
import { writeBusyboxTemplate } from '../../test/support/images/busybox-template.ts';
import { waitFor } from '../../test/support/node/wait.ts';
import { type BenchContext, type Measured, single } from '../lib/figure.ts';
import { nodeProcesses, procFile } from '../lib/processes.ts';

const guestCount = 50;
const maxPercent = 2;
const idleSeconds = 20;
/** Each kind is measured for one of its intervals, in which every check runs once. */
const kinds: readonly { name: string; change: Record<string, string>; seconds: number }[] = [
  { name: 'HTTP checks', change: { check: 'http:80/ok' }, seconds: 30 },
  { name: 'stacks', change: { delete: 'check' }, seconds: guestCount * commandSpacingSeconds },
];

/** Replaces the polling loop of the template's init, so that the containers are idle. */
const bootScript = `mkdir -p /www /lib; : >/www/ok; busybox httpd -h /www
busybox ln -s /engine /lib64; busybox ln -s /engine /lib/x86_64-linux-gnu
busybox ln -s /engine/curl /bin; busybox ln -s /engine/docker.sock /run
while :; do sleep 3600 & wait $!; done`;

const containerList = ['web', 'app', 'db'].map((name, index) => ({
  Id: String(index).repeat(64),
  Names: [`/stack-${name}-1`],
  Image: name,
  State: 'running',
  Status: 'Up 2 hours (healthy)',
  Labels: { 'com.docker.compose.service': name },
  Ports: [],
}));

/** Puts curl, its libraries and Docker's socket into the folder. */
async function startEngine(folder: string): Promise<Server> {
  const curl = '/usr/bin/curl';
  await mkdir(folder);
  for (const file of [curl, ...((await run('ldd', [curl])).stdout.match(/\/\S+/g) ?? [])])
    await copyFile(file, join(folder, basename(file)));
  const socket = join(folder, 'docker.sock');
  const server = createServer((_request, response) => response.end(JSON.stringify(containerList)));
  await once(server.listen(socket), 'listening');
  await chmod(socket, 0o666);
  return server;
}

/**
 * Returns the share of one core. Fields 14 to 17 of proc(5) are the CPU times of a process and its reaped children, which
 * include the commands that it has run in a container.
 */
async function cpuPercent(pids: readonly number[], seconds: number): Promise<number> {
  const ticks = () =>
    pids
      .flatMap((pid) => procFile(pid, 'stat').split(') ').at(-1)?.split(' ').slice(11, 15) ?? [])
      .reduce((sum, field) => sum + Number(field), 0);
  const before = ticks();
  await sleep(seconds * 1000);
  return (100 * (ticks() - before)) / ticksPerSecond / seconds;
}

export async function serviceChecks({ note }: BenchContext): Promise<Measured[]> {
  const lab = await openContainerLab('bench', { withoutTrash: true });
  const forEach = (work: (vmid: number) => Promise<unknown>) =>
    mapConcurrent(guestCount, 4, async (index) => void (await work(100 + index)));
  const areHealthy = async () =>
    (await lab.admin.get<{ service?: string }[]>('/cluster/resources?type=vm')).every(
      ({ service }) => service === 'healthy',
    );
  const folder = join(lab.folder, 'engine');
  let engine: Server | undefined;
  try {
    engine = await startEngine(folder);
    await writeBusyboxTemplate(join(lab.node.dataDir, 'storage/template/cache/busybox.tar.gz'), bootScript);
    note(`starting ${guestCount} containers`);
    const options = `--rootfs local:0.03 --mp0 ${folder},mp=/engine,ro=1 --stack 1 --check none --start 1`;
    await forEach((vmid) =>
      lab.node.cli('pct', 'create', String(vmid), busyboxTemplate, ...options.split(' ')),
    );
    const monitors: number[] = [];
    await forEach(async (vmid) => monitors.push(await lab.monitor(vmid)));
    const daemon = await lab.node.daemonPid();
    const measure = (seconds: number) =>
      cpuPercent([...new Set([...nodeProcesses(daemon), ...monitors])], seconds);
    const busy: number[] = [];
    for (const { name, change, seconds } of kinds) {
      note(`measuring ${name}`);
      await forEach((vmid) => lab.set(vmid, change));
      await waitFor(areHealthy, { timeout: 120, every: 1000, what: 'the first verdicts' });
      busy.push(await measure(seconds));
    }
    await forEach((vmid) => lab.set(vmid, { check: 'none' }));
    await sleep(3000);
    const idle = await measure(idleSeconds);
    await forEach((vmid) => lab.admin.run('DELETE', lab.path(vmid), { force: 1 }));
    return kinds.map(({ name }, index) => {
      const percent = busy[index] ?? Number.NaN;
      return {
        name: `${guestCount} idle ${name} / containers without checks`,
        unit: '%',
        ours: single(percent),
        raw: single(idle),
        target: { text: `under ${maxPercent} % of a core on top`, met: percent - idle < maxPercent },
      };
    });
  } finally {
    engine?.close();
    await lab.close();
  }
}
