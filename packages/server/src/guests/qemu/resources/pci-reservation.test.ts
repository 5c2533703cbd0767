import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { PciHost } from '../../../host/hardware/pci-binding.ts';
import { dataPaths } from '../../../host/paths.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { releasePci, reservedPci, reservePci } from './pci-reservation.ts';

let root: string;
let sys: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-reserved-'));
  sys = join(root, 'sys');
  mkdirSync(dataPaths(root).qemuRun, { recursive: true });
  for (const address of ['0000:01:00.0', '0000:01:00.1', '0000:02:00.0']) {
    const folder = join(sys, 'bus/pci/devices', address);
    mkdirSync(folder, { recursive: true });
    for (const name of ['class', 'vendor', 'device']) writeFileSync(join(folder, name), '0x1\n');
    symlinkSync(join(sys, 'bus/pci/drivers/vfio-pci'), join(folder, 'driver'));
  }
});
afterEach(() => rmSync(root, { recursive: true }));

test('rebinds only functions that had a driver, and continues when one of them fails', () => {
  const paths = dataPaths(root);
  const probed: string[] = [];
  const host: PciHost = {
    sys,
    loadDriver: async () => {},
    write(path, text) {
      if (text === '0000:01:00.0') throw new Error('EBUSY');
      if (path.endsWith('unbind')) rmSync(join(sys, 'bus/pci/devices', text, 'driver'));
      if (path.endsWith('drivers_probe')) probed.push(text);
    },
  };
  reservePci(paths, 100, {
    '0000:01:00.0': 'nouveau',
    '0000:01:00.1': 'snd_hda_intel',
    '0000:02:00.0': null,
  });
  expect(Object.keys(reservedPci(paths, 100))).toHaveLength(3);
  releasePci(paths, 100, host);
  expect(probed).toEqual(['0000:01:00.1']);
  expect(existsSync(qemuRunPaths(paths, 100).hostpci)).toBe(false);
  releasePci(paths, 100, host);
  expect(probed).toHaveLength(1);
});

test('releases a storage controller without giving its disks to the node', () => {
  const paths = dataPaths(root);
  const written: string[] = [];
  writeFileSync(join(sys, 'bus/pci/devices/0000:02:00.0/class'), '0x010700\n');
  reservePci(paths, 100, { '0000:02:00.0': 'mpt3sas' });
  releasePci(paths, 100, { sys, loadDriver: async () => {}, write: (path) => void written.push(path) });
  expect(written).toEqual([]);
  expect(reservedPci(paths, 100)).toEqual({});
});

test('returns a storage controller to the node if vfio-pci did not bind to it', () => {
  const paths = dataPaths(root);
  const written: string[] = [];
  writeFileSync(join(sys, 'bus/pci/devices/0000:02:00.0/class'), '0x010700\n');
  rmSync(join(sys, 'bus/pci/devices/0000:02:00.0/driver'));
  reservePci(paths, 100, { '0000:02:00.0': 'mpt3sas' });
  releasePci(paths, 100, { sys, loadDriver: async () => {}, write: (path) => void written.push(path) });
  expect(written).toContain(join(sys, 'bus/pci/drivers_probe'));
});
