/** Benchmarks the start and the launch of nginx from a cached OCI image, against `podman run` of the same image. */
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { type DockerRegistry, startDockerRegistry } from '../../test/support/containers/docker-registry.ts';
import { nginxImage } from '../../test/support/images/application-images.ts';
import { startNode } from '../../test/support/node/node.ts';
import { sleep } from '../../test/support/node/wait.ts';
import { asRatio, type BenchContext, type Measured, pairwise, spread } from '../lib/figure.ts';
import { TaskEnds } from '../lib/task-ends.ts';

const rounds = 7;
const maxRatio = 1.5;
/** Lets the spare worker become ready again, as it would be in real use. */
const settleMs = 700;

/** podman's default runtime, crun, refuses a host with both cgroup versions. */
const needsRunc = () => existsSync('/sys/fs/cgroup/unified');

/** Runs podman with its own store. It gets no network, so that it leaves the machine's firewall alone. */
async function openPodman(folder: string, archive: string): Promise<() => Promise<number>> {
  const podman = (...args: string[]) =>
    run('podman', [
      ...['root', 'runroot', 'tmpdir'].map((name) => `--${name}=${join(folder, name)}`),
      ...['--storage-driver=overlay', '--storage-opt=overlay.skip_mount_home=true'],
      ...(needsRunc() ? ['--runtime=runc'] : []),
      ...['--cgroup-manager=cgroupfs', '--events-backend=none', ...args],
    ]);
  const image = (await podman('pull', '--quiet', `oci-archive:${archive}`)).stdout.trim();
  const measure = async () => {
    const startedAt = performance.now();
    try {
      // podman's default limits can be above those that this process may set.
      await podman(
        'run',
        '--detach',
        '--name=web',
        '--network=none',
        '--ulimit=nofile=1024',
        '--ulimit=nproc=1024',
        image,
      );
      return performance.now() - startedAt;
    } finally {
      await podman('rm', '--force', '--ignore', '--time=0', 'web');
    }
  };
  await measure();
  return measure;
}

export async function application({ note }: BenchContext): Promise<Measured[]> {
  const archive = await nginxImage();
  const node = await startNode({ name: 'bench', natBridge: true, controlGroups: true });
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-podman-'));
  let ends: TaskEnds | undefined;
  let registry: DockerRegistry | undefined;
  const times = {
    launch: [] as number[],
    dhcp: [] as number[],
    start: [] as number[],
    podman: [] as number[],
  };
  try {
    const podmanRun = await openPodman(folder, archive).catch((error: unknown) => {
      note(`not measured: podman run (${messageOf(error)})`);
    });
    registry = await startDockerRegistry({ enter: node.namespace.prefix });
    const image = await registry.push(archive, 'library/nginx:stable');
    const admin = await node.admin();
    const tasks = await TaskEnds.open(admin, node.url);
    ends = tasks;
    const container = `${node.path}/lxc/100`;
    for (let round = 0; round <= rounds; round++) {
      note(round === 0 ? 'pulling the image' : `round ${round} of ${rounds}`);
      const measure = async (list: number[], path: string, params = {}) => {
        await sleep(settleMs);
        const startedAt = performance.now();
        const endedAt = await tasks.run('POST', path, params);
        if (round > 0) list.push(endedAt - startedAt);
        await admin.run('POST', `${container}/status/stop`);
      };
      await measure(times.launch, `${node.path}/launch`, { image, name: 'web' });
      await measure(times.dhcp, `${container}/status/start`);
      await admin.call('PUT', `${container}/config`, { delete: 'net0' });
      await measure(times.start, `${container}/status/start`);
      await admin.run('DELETE', container);
      await sleep(settleMs);
      if (podmanRun && round > 0) times.podman.push(await podmanRun());
    }
  } finally {
    ends?.close();
    await registry?.stop();
    await node.stop();
    await rm(folder, { recursive: true, force: true });
  }
  return [
    {
      ...figure('start of nginx until it listens, without a network', times.start, times.podman, true),
      row: { id: 'application', baseline: needsRunc() ? '`podman run` with runc' : '`podman run`' },
    },
    figure('the same with an address from DHCP', times.dhcp, []),
    figure('launch from the cached image, with a new disk and DHCP', times.launch, times.podman),
  ];
}

function figure(name: string, ours: number[], podman: number[], hasTarget = false): Measured {
  if (podman.length === 0) return { name, unit: 'ms', ours: spread(ours) };
  const ratio = pairwise(ours, podman, (a, b) => a / b);
  return {
    name: `${name} / podman run`,
    unit: 'ms',
    ours: spread(ours),
    raw: spread(podman),
    comparison: asRatio(ratio),
    ...(hasTarget ? { target: { text: `at most ×${maxRatio}`, met: ratio <= maxRatio } } : {}),
  };
}
