import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { InterfacesFile } from '../interfaces-file.ts';
import { convertFromIfupdown } from './conversion.ts';
import { acceptRaCommand, definitionsIn } from './definition.ts';
import { includedFiles } from './included-files.ts';

let etc: string;
beforeEach(() => {
  etc = mkdtempSync(join(tmpdir(), 'ryokan-interfaces-'));
  mkdirSync(join(etc, 'network/interfaces.d'), { recursive: true });
  vi.stubEnv('RYOKAN_ETC', etc);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(etc, { recursive: true });
});

const include = (name: string, text = '') => writeFileSync(join(etc, 'network/interfaces.d', name), text);

function convert(text: string): string {
  const file = InterfacesFile.parse(text);
  convertFromIfupdown(file, (name) => name === 'eno1');
  return file.toString();
}

test('converts the file of the Debian installer, and changes nothing the second time', () => {
  const converted = convert(`source /etc/network/interfaces.d/*

# The primary network interface
allow-hotplug eno1 usb0
iface eno1 inet dhcp
# This is an autoconfigured IPv6 interface
iface eno1 inet6 auto
	dns-nameservers 2001:db8::53

iface usb0 inet dhcp
`);
  expect(converted).toBe(`source /etc/network/interfaces.d/*

# The primary network interface
allow-hotplug eno1 usb0
auto eno1
iface eno1 inet dhcp
	dns-nameservers 2001:db8::53
	up ${acceptRaCommand}

iface usb0 inet dhcp
`);
  expect(definitionsIn(InterfacesFile.parse(converted))[0]).toMatchObject({
    method: 'dhcp',
    method6: 'auto',
  });
  expect(convert(converted)).toBe(converted);
});

test('converts inet6 auto on an interface without IPv4', () => {
  expect(convert('iface eno1 inet6 auto\n')).toBe(`iface eno1 inet6 manual\n\tup ${acceptRaCommand}\n`);
});

test('converts source-directory and relative patterns to absolute source lines', () => {
  include('50-cloud-init');
  expect(convert('# Cloud\nsource-directory interfaces.d\nsource a b\n')).toBe(
    '# Cloud\nsource /etc/network/interfaces.d/*\nsource /etc/network/a\nsource /etc/network/b\n',
  );
});

test('does not activate a file that source-directory skips', () => {
  const text = 'source-directory /etc/network/interfaces.d\n';
  include('eno1.bak');
  expect(includedFiles(InterfacesFile.parse(convert(text))).size).toBe(0);
  include('eno1');
  expect(convert(text)).toBe('source /etc/network/interfaces.d/eno1\n');
});

test('follows nested includes and stops at a loop', () => {
  include('a', 'source b\n');
  include('b', 'source a\n');
  expect([...includedFiles(InterfacesFile.parse('source interfaces.d/a\n')).keys()]).toEqual(
    ['a', 'b'].map((name) => join(etc, 'network/interfaces.d', name)),
  );
});
