import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readPressure } from './pressure.ts';

it('reads the ten-second averages and omits the resources without a file', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-pressure-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(
    join(folder, 'io'),
    'some avg10=1.50 avg60=9.00 total=7\nfull avg10=0.25 avg60=8.00 total=3\n',
  );
  expect(readPressure((resource) => join(folder, resource))).toEqual({
    pressureiosome: 1.5,
    pressureiofull: 0.25,
  });
});
