import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { dataPaths } from '../../host/paths.ts';
import { natNamesFile } from '../../network/nat-bridge.ts';
import { testServices } from '../../node/testing/services.ts';
import { leasedNatNames } from './nat-names.ts';

test('records the name that a guest has sent by DHCP, but only the first time', async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-data-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  const services = testServices({ paths });
  const mac = 'BC:24:11:00:00:01';
  const bridge = { name: 'nat0', address: '10.77.0.1', prefix: 24, mac: '02:00:00:00:00:01' };
  mkdirSync(paths.run, { recursive: true });
  writeFileSync(join(paths.root, 'nat-bridge.json'), JSON.stringify(bridge));
  await registerGuest(
    services.store,
    'qemu',
    'pve1',
    100,
    `name: files\nnet0: virtio=${mac},bridge=nat0\n`,
    'test',
  );
  for (const sent of ['nas', 'other']) {
    writeFileSync(
      join(paths.run, 'dnsmasq-nat0.leases'),
      `4102444800 ${mac.toLowerCase()} 10.77.0.51 ${sent} *\n`,
    );
    await leasedNatNames.run(services, { isUpgrade: true });
    expect(natNamesFile.read(services)).toEqual([{ vmid: 100, mac, hostname: 'files', formerName: 'nas' }]);
  }
});
