/**
 * Runs every scenario in test/fixtures/ha-scenarios with both Proxmox VE and Ryokan timing, and expects the
 * same outcome.
 */
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { formatLogLine, play } from './play.ts';
import { fileReader, readScenario } from './scenario.ts';
import { type TimingName, timings } from './timing.ts';

const directory = fileURLToPath(new URL('../../../../../test/fixtures/ha-scenarios/', import.meta.url));
const runs = readdirSync(directory).flatMap((name) =>
  (Object.keys(timings) as TimingName[]).map((timing) => [name, timing] as const),
);

it.each(runs)('scenario %s reaches the expected state with %s timing', async (name, timing) => {
  const read = fileReader(`${directory}${name}`);
  const expected = JSON.parse(read('expect') ?? '') as Record<string, string>;
  const log: string[] = [];
  const services = await play(readScenario(read), { timing, log: (line) => log.push(formatLogLine(line)) });
  const problems = services.filter(({ sid, state, node, runs: on }) => {
    const [wantedState, wantedNode] = expected[sid]?.split(' ') ?? [];
    const matches = (wanted: string | undefined, found: string) => wanted === '*' || wanted === found;
    const runsAsExpected =
      wantedState === '*' ||
      (state === 'started' ? on.length === 1 && on[0] === node : state !== 'stopped' || on.length === 0);
    return !matches(wantedState, state) || !matches(wantedNode, node) || !runsAsExpected;
  });
  expect(problems, log.join('\n')).toEqual([]);
  expect(services.map(({ sid }) => sid).sort()).toEqual(Object.keys(expected).sort());
});
