import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { detectIsoSystem } from './iso-system.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-iso-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

function put(name: string, content: string | Buffer): void {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), content);
}

const detect = () => detectIsoSystem(join(folder, 'a.iso'), new AbortController().signal);

async function detectWith(file: string, label = 'DISC') {
  put(`files/${file}`, 'x');
  await run('xorriso', [
    '-as',
    'mkisofs',
    '-J',
    '-V',
    label,
    '-o',
    join(folder, 'a.iso'),
    join(folder, 'files'),
  ]);
  return detect();
}

test.each([
  [26100, 'win11'],
  [17763, 'win10'],
])(
  'recognizes Windows build %i as %s',
  async (build, ostype) => {
    const setup = Buffer.from('4d5abd04effe0000010000000a0001000000', 'hex');
    setup.writeUInt16LE(build, 16);
    put('files/setup.exe', setup);
    expect(await detectWith('sources/install.wim')).toEqual({ system: 'windows', build, ostype });
  },
  60_000,
);

test.each([
  ['README.TXT', 'SSS_X64FREE_EN-US_DV9', 'windows'],
  ['vioscsi/w11/amd64/vioscsi.inf', 'DISC', 'virtio-drivers'],
  ['isolinux/isolinux.bin', 'DISC', 'linux'],
])(
  'recognizes an image with %s and the label %s as %s',
  async (file, label, system) => {
    expect(await detectWith(file, label)).toMatchObject({ system });
  },
  60_000,
);

test('reports a file that is not an ISO image as unknown', async () => {
  put('a.iso', 'text');
  expect(await detect()).toEqual({ system: 'unknown' });
}, 60_000);
