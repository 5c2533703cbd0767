import { expect, test } from 'vitest';
import { drawGraph } from './graph.ts';

test.each(['moon', 'constructor'])('rejects the unknown data source %s', async (source) => {
  const graph = drawGraph({
    points: [{ time: 60, cpu: 1 }],
    timeframe: 'hour',
    sources: [source],
    file: '/none/graph.png',
    scratch: '/none',
  });
  await expect(graph).rejects.toMatchObject({ errors: { ds: `unknown data source '${source}'` } });
});
