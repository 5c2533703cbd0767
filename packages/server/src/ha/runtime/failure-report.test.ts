import { expect, it } from 'vitest';
import { formatLogLine, play } from '../simulator/play.ts';
import { readScenario } from '../simulator/scenario.ts';

const scenario = (commands: unknown): Record<string, unknown> => ({
  cmdlist: commands,
  hardware_status: Object.fromEntries(
    ['node1', 'node2', 'node3'].map((node) => [node, { power: 'off', network: 'off' }]),
  ),
  manager_status: {},
  service_config: { 'vm:101': { node: 'node1', state: 'started' } },
});

async function emails(commands: unknown): Promise<string[]> {
  const files = scenario(commands);
  const read = (name: string) => (files[name] === undefined ? undefined : JSON.stringify(files[name]));
  const log: string[] = [];
  await play(readScenario(read), { timing: 'ryokan', log: (line) => log.push(formatLogLine(line)) });
  return log.filter((line) => line.includes('email:')).map((line) => line.slice(line.indexOf('email:')));
}

const start = ['power node1 on', 'power node2 on', 'power node3 on'];

it('sends one notification for a failed node and none for a clean shutdown', async () => {
  expect(await emails([start, ['power node1 off']])).toEqual(["email: FENCE: Node 'node1' failed"]);
  expect(await emails([start, ['shutdown node1']])).toEqual([]);
});
