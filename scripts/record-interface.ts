/**
 * Prints a snapshot of the checkout's interface (scripts/check/interface/snapshot.ts). To record the interface
 * of a release, run these commands in its checkout:
 *
 *   npx esbuild scripts/record-interface.ts --bundle --platform=node --format=esm --outfile=dist/record.js
 *   node dist/record.js >interface-COMMIT.json
 *
 * Then replace the snapshot in scripts/data, name the new one in scripts/check/interface/interface.test.ts, and empty
 * scripts/check/interface/corrections.ts.
 */
import { currentInterface } from './check/interface/current.ts';

const { shapes, ...rest } = currentInterface();
const lines = (entries: readonly string[]) => entries.join(',\n');
const table = (values: object) =>
  lines(Object.entries(values).map(([name, value]) => `${JSON.stringify(name)}:${JSON.stringify(value)}`));
process.stdout.write(
  `{"operations":{\n${table(rest.operations)}\n},"commands":{\n${table(rest.commands)}\n},"shapes":[\n${lines(shapes.map((shape) => JSON.stringify(shape)))}\n]}\n`,
);
