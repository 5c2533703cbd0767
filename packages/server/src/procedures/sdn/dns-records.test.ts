import { expect, test } from 'vitest';
import { recordChanges } from '../../network/sdn/ipam/external/records.ts';
import { addressTestbed, vmText } from './testing/address-testbed.ts';

test('publishes no record for a guest that takes the name of another guest or of the gateway', async () => {
  const bed = await addressTestbed(['ipam pve', 'dns pdns', 'dnszone lab.test'], {
    'sdn/dns.cfg': 'powerdns: pdns\n\turl http://127.0.0.1:1\n\tkey key\n',
  });
  for (const vmid of [100, 101, 102]) await bed.put(vmid);
  await bed.put(100, vmText(100).replace('vm100', 'vm101'));
  await bed.put(102, vmText(102).replace('vm102', 'net1-gw'));
  expect(recordChanges(bed.store).missing.map(({ name, content }) => `${name} ${content}`)).toEqual([
    'vm101.lab.test. 10.0.0.3',
    'net1-gw.lab.test. 10.0.0.1',
  ]);
});
