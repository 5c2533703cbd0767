/**
 * Benchmarks the launch of nginx, a small program and PostgreSQL as a stack, against `docker compose up --wait` on a
 * running engine. Both get their images from a registry on the node.
 */
import {
  notesFiles,
  startStackNode,
  startStackRegistry,
  writeFiles,
} from '../../test/support/containers/stack-project.ts';
import { ensureDockerImage } from '../../test/support/images/docker-image.ts';
import { type BenchContext, type Measured, overhead } from '../lib/figure.ts';

const rounds = 3;
const maxOverheadMs = 10_000;

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

export async function stack({ note }: BenchContext): Promise<Measured[]> {
  await ensureDockerImage();
  const site = await startStackNode('bench');
  let registry: Awaited<ReturnType<typeof startStackRegistry>> | undefined;
  const [ours, raw]: [number[], number[]] = [[], []];
  try {
    registry = await startStackRegistry(site);
    const env = `REGISTRY=${registry.forGuests}\nDB_REGISTRY=${registry.forGuests}\nDB_PASSWORD=secret\n`;
    await writeFiles(site.folder, { ...notesFiles, '.env': env });
    const compose = (words: string) =>
      site.ryokan(`exec wiki -- docker compose --project-directory /srv/stack ${words}`);
    for (let round = 1; round <= rounds; round++) {
      note(`round ${round} of ${rounds}`);
      ours.push(await timed(() => site.ryokan('launch ./compose.yaml wiki --disk 3')));
      await compose('down --volumes --rmi all');
      raw.push(await timed(() => compose('up --wait')));
      await site.ryokan('stop wiki --force');
      await site.ryokan('remove wiki --yes');
      await site.ryokan('remove --from-trash all --yes');
    }
  } finally {
    await registry?.stop();
    await site.stop();
  }
  return [
    {
      name: 'launch of a stack until it is healthy / docker compose up --wait',
      ...overhead(ours, raw, maxOverheadMs),
      row: { id: 'stack', baseline: '`docker compose up --wait`' },
    },
  ];
}
