/** Reads the temperature sensors of hwmon. See Documentation/hwmon/sysfs-interface.rst in the kernel. */
import { readFile, readlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeTemperatures } from '@ryokan/api/methods/node/sensors.ts';
import { readDirOrEmpty } from '../files.ts';

type Temperatures = ResultOf<typeof nodeTemperatures>;

const entriesOf = (folder: string) =>
  readDirOrEmpty(folder).sort((a, b) => a.length - b.length || (a < b ? -1 : 1));

/** A sensor of a device that is powered down fails with an I/O error. */
const readValue = async (path: string) => (await readFile(path, 'utf8').catch(() => '')).trim();

/** Unconnected inputs and unset limits have values such as -128, 0, 127 or 65,261 degrees. */
async function readCelsius(path: string): Promise<number | undefined> {
  const celsius = Math.round(Number(await readValue(path)) / 100) / 10;
  return celsius > -40 && celsius < 127 && celsius !== 0 ? celsius : undefined;
}

/** Reads one file at a time, because a read can wait for a device and then occupies one of the four I/O threads. */
export async function readTemperatures(root = '/sys/class/hwmon'): Promise<Temperatures> {
  const rows: Temperatures = [];
  for (const folder of entriesOf(root).map((entry) => join(root, entry))) {
    const name = await readValue(join(folder, 'name'));
    const device = basename(await readlink(join(folder, 'device')).catch(() => folder));
    const chip = device.startsWith(name) ? device : `${name} ${device}`;
    for (const input of entriesOf(folder).flatMap((file) => /^(temp\d+)_input$/.exec(file)?.[1] ?? [])) {
      const pathOf = (item: string) => join(folder, `${input}_${item}`);
      const celsius = await readCelsius(pathOf('input'));
      if (celsius === undefined || (await readValue(pathOf('fault'))) === '1') continue;
      const sensor = (await readValue(pathOf('label'))) || input;
      const [high, critical] = [await readCelsius(pathOf('max')), await readCelsius(pathOf('crit'))];
      rows.push({ chip, sensor, celsius, ...(high ? { high } : {}), ...(critical ? { critical } : {}) });
    }
  }
  return rows;
}
