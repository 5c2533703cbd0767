/** Benchmarks the time from `ryokan up --detach` until the API responds, with a build and an existing data folder. */
import { HttpClient } from '../test/support/node/http-client.ts';
import { startNode, type TestNode } from '../test/support/node/node.ts';
import { sleep } from '../test/support/node/wait.ts';
import { type BenchContext, type Measured, spread } from './lib/figure.ts';
import { compared, forBoth, type SideBySide, takeTurns, withNodes } from './lib/side-by-side.ts';

const rounds = 10;
const maxRatio = 0.5;
/** Lets the spare worker finish loading, so that it does not compete with the next start. */
const settleMs = 1000;
const name = 'up --detach until the API responds';

/** Measures the built program, as the Debian package installs it. */
export async function startUp({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench' });
  try {
    await shutDown(node);
    const samples: number[] = [];
    for (let round = 1; round <= rounds; round++) {
      note(`round ${round} of ${rounds}`);
      samples.push(await timedStart(node));
    }
    return [{ name, row: { id: 'start-up' }, unit: 'ms', ours: spread(samples) }];
  } finally {
    await node.stop();
  }
}

/** Measures `./ryokan up` of both checkouts, which includes the check that the build is up to date. */
export const startUpSideBySide: SideBySide = (context, checkouts) =>
  withNodes(
    checkouts,
    (checkout) => startNode({ name: 'bench', checkout, usesLauncher: true }),
    async (nodes) => {
      await forBoth((side) => shutDown(nodes[side]));
      const samples = await takeTurns(context, rounds, (side) => timedStart(nodes[side]));
      return [compared({ name, unit: 'ms', maxRatio }, samples, (ms) => ms)];
    },
  );

/** Starts the stopped node and stops it again. Returns the time until its first response, in ms. */
async function timedStart(node: TestNode): Promise<number> {
  const client = new HttpClient(node.url);
  const startedAt = performance.now();
  await node.up();
  // The daemon answers this request, and needs no login for it.
  const { status } = await client.send('/api2/json/access/domains').finally(() => client.close());
  const durationMs = performance.now() - startedAt;
  if (status !== 200) throw new Error(`the API responded with status ${status}`);
  await shutDown(node);
  return durationMs;
}

async function shutDown(node: TestNode): Promise<void> {
  await sleep(settleMs);
  await node.down();
}
