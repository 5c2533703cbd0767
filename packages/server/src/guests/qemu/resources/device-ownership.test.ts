import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { requireQemuConfig } from '../config.ts';
import { type GrantAccess, grantPortAccess, grantRenderAccess, grantUsbAccess } from './device-ownership.ts';
import { announceIfNew, deviceFilesState, grantConnectedDevices } from './device-watch.ts';
import type { VmStartContext } from './start-context.ts';

let folder: string;
const granted: string[] = [];
const grant: GrantAccess = (path) => granted.push(path);
const drainGranted = () => granted.splice(0);

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'lent-'));
  const devices = {
    usb1: ['1d6b', '0002', 1, 1],
    '1-2.3': ['046d', 'c52b', 1, 7],
    '2-1': ['0951', '1666', 2, 3],
    '2-4': ['0951', '1666', 2, 12],
  };
  for (const [name, [vendor, product, bus, number]] of Object.entries(devices)) {
    const path = join(folder, 'bus/usb/devices', name);
    mkdirSync(path, { recursive: true });
    const files = { idVendor: vendor, idProduct: product, busnum: bus, devnum: number };
    for (const [file, text] of Object.entries(files)) writeFileSync(join(path, file), `${text}\n`);
  }
});
afterAll(() => rmSync(folder, { recursive: true }));

describe('grantUsbAccess', () => {
  test.each([
    ['046d:C52B', ['/dev/bus/usb/001/007']],
    ['0x046d:0xc52b', ['/dev/bus/usb/001/007']],
    ['2-4', ['/dev/bus/usb/002/012']],
    // Access is granted to both matching devices, because QEMU may pick either.
    ['0951:1666', ['/dev/bus/usb/002/003', '/dev/bus/usb/002/012']],
  ])('grants access to the device nodes for %s', (device, paths) => {
    expect(grantUsbAccess('usb0', device, grant, folder)).toBe(true);
    expect(drainGranted()).toEqual(paths);
  });

  test.each(['1234:5678', '3-1', '1d6b:0002'])(
    'grants nothing for %s, which is missing or a root hub',
    (device) => {
      expect(grantUsbAccess('usb0', device, grant, folder)).toBe(false);
      expect(drainGranted()).toEqual([]);
    },
  );
});

test('grantPortAccess grants access to host device paths and skips sockets', () => {
  const config = requireQemuConfig(
    {
      serial0: 'socket',
      serial1: '/dev/ttyS1',
      parallel0: '/dev/parport0',
      rng0: 'source=/dev/hwrng',
    },
    100,
  );
  expect(grantPortAccess({ config, user: { uid: 0, gid: 0 } } as VmStartContext, grant)).toEqual({});
  expect(drainGranted()).toEqual(['/dev/ttyS1', '/dev/parport0', '/dev/hwrng']);
});

test('names the config key when a host device does not exist', () => {
  const config = requireQemuConfig({ serial1: '/dev/no-such-port' }, 100);
  expect(() => grantPortAccess({ config, user: { uid: 0, gid: 0 } } as VmStartContext)).toThrow(
    "serial1: '/dev/no-such-port' does not exist on this node",
  );
});

describe('devices of a running VM', () => {
  const addDeviceFile = (parent: string, name: string) => {
    mkdirSync(join(folder, 'dev', parent), { recursive: true });
    writeFileSync(join(folder, 'dev', parent, name), '');
  };

  test('notices a device that is plugged in', () => {
    const before = deviceFilesState(join(folder, 'dev'));
    addDeviceFile('bus/usb/001', '007');
    expect(deviceFilesState(join(folder, 'dev'))).not.toBe(before);
  });

  test('has udev announce a USB device once, when its file is new', async () => {
    const [path, uevent] = [join(folder, 'dev/bus/usb/002/012'), join(folder, 'dev/char/189:139/uevent')];
    addDeviceFile('char/189:139', 'uevent');
    const before = deviceFilesState(join(folder, 'dev'));
    addDeviceFile('bus/usb/002', '012');
    await announceIfNew(path, deviceFilesState(join(folder, 'dev')), folder);
    expect(readFileSync(uevent, 'utf8')).toBe('');
    await announceIfNew(path, before, folder);
    expect(readFileSync(uevent, 'utf8')).toBe('add');
  });

  test('grants the connected USB devices although another one is unplugged', () => {
    drainGranted();
    const config = requireQemuConfig(
      { usb0: 'mapping=gone', usb1: 'host=046d:c52b', usb2: 'mapping=stick' },
      100,
    );
    const resolve = (_key: string, mapping: string) => {
      if (mapping === 'gone') throw new Error('unplugged');
      return '2-4';
    };
    grantConnectedDevices(config, resolve, grant, folder);
    expect(drainGranted()).toEqual(['/dev/bus/usb/001/007', '/dev/bus/usb/002/012']);
  });

  test('grants render nodes only to a VM with virtio-gl', () => {
    for (const name of ['card0', 'renderD128']) addDeviceFile('dri', name);
    for (const vga of ['std', 'virtio-gl'])
      grantRenderAccess(requireQemuConfig({ vga }, 100), grant, join(folder, 'dev'));
    expect(drainGranted()).toEqual([join(folder, 'dev/dri/renderD128')]);
  });
});
