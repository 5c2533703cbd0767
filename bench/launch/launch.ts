/** Benchmarks a launch from a cached image, against starting the same VM when it already exists. */
import { type ImageServer, startImageServer } from '../../test/support/images/image-server.ts';
import { startNode } from '../../test/support/node/node.ts';
import { sleep } from '../../test/support/node/wait.ts';
import { type BenchContext, type Measured, overhead } from '../lib/figure.ts';
import { TaskEnds } from '../lib/task-ends.ts';

const rounds = 5;
const maxOverheadMs = 1000;
/** Lets the spare worker become ready again, as it would be in real use. */
const settleMs = 700;
const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';

export async function launch({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench', natBridge: true, controlGroups: true });
  let ends: TaskEnds | undefined;
  let server: ImageServer | undefined;
  try {
    server = await startImageServer(node);
    await server.publishEmpty('3G');
    const admin = await node.admin();
    ends = await TaskEnds.open(admin, node.url);
    const vm = `${node.path}/qemu/100`;
    const [ours, raw]: [number[], number[]] = [[], []];
    const calls = [
      [ours, `${node.path}/launch`, { image: 'debian-13', name: 'web', 'ssh-public-keys': key }],
      [raw, `${vm}/status/start`, {}],
    ] as const;
    for (let round = 0; round <= rounds; round++) {
      note(round === 0 ? 'downloading the image' : `launch ${round} of ${rounds}`);
      for (const [times, path, params] of calls) {
        await sleep(settleMs);
        const startedAt = performance.now();
        const endedAt = await ends.run('POST', path, params);
        if (round > 0) times.push(endedAt - startedAt);
        await admin.run('POST', `${vm}/status/stop`);
      }
      await admin.run('DELETE', vm);
    }
    return [
      {
        name: 'launch from a cached image until the VM runs / start of the existing VM',
        row: { id: 'launch' },
        ...overhead(ours, raw, maxOverheadMs),
      },
    ];
  } finally {
    ends?.close();
    await server?.stop();
    await node.stop();
  }
}
