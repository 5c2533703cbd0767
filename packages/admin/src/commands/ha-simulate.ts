/**
 * Implements `./ryokan ha simulate DIR`, which runs a scenario against the real HA manager classes with a
 * simulated clock.
 */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { formatLogLine, play } from '@ryokan/server/ha/simulator/play.ts';
import { fileReader, readScenario } from '@ryokan/server/ha/simulator/scenario.ts';
import { type TimingName, timings } from '@ryokan/server/ha/simulator/timing.ts';
import { Problem, parseOptions, printLine } from '../terminal.ts';

export async function ha(args: string[]): Promise<number> {
  const options = {
    timing: { type: 'string', default: 'pve' },
    'output-format': { type: 'string' },
  } as const;
  const { values, positionals } = parseOptions(args, options, true);
  const [command, directory, ...more] = positionals;
  if (command !== 'simulate' || directory === undefined || more.length > 0)
    throw new Problem("use 'ryokan ha simulate DIR'", 2);
  const { timing } = values;
  if (!isTiming(timing)) throw new Problem(`--timing is one of: ${Object.keys(timings).join(', ')}`, 2);
  const path = resolve(directory);
  if (!existsSync(path)) throw new Problem(`there is no folder ${path}`);
  const isJson = values['output-format'] === 'json';
  const lines: unknown[] = [];
  try {
    const scenario = readScenario(fileReader(path));
    const services = await play(scenario, {
      timing,
      log: (line) => (isJson ? lines.push(line) : printLine(formatLogLine(line))),
    });
    if (isJson) printLine(JSON.stringify({ log: lines, services }));
    else
      for (const { sid, state, node, runs } of services)
        printLine(`service ${sid} (${node}, ${state}${runs.length > 0 ? ', running' : ''})`);
    return 0;
  } catch (error) {
    throw new Problem(`cannot play ${path}: ${messageOf(error)}`);
  }
}

const isTiming = (name: string): name is TimingName => Object.hasOwn(timings, name);
