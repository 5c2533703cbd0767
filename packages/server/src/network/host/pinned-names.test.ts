import { expect, test } from 'vitest';
import { pinnable } from './pinned-names.ts';

test('pins interfaces to their permanent MAC address and skips duplicate addresses', () => {
  const link = (ifname: string, address: string, more = {}) => ({
    ifname,
    address,
    link_type: 'ether',
    ...more,
  });
  const links = [
    link('eno1', '02:00:00:00:00:01'),
    link('eno2', '02:00:00:00:00:01', { permaddr: '02:00:00:00:00:02' }),
    link('eno3', '02:00:00:00:00:03'),
    link('eno4', '02:00:00:00:00:03'),
    link('ib0', '80:00:02:08', { link_type: 'infiniband' }),
  ];
  expect([...pinnable(links)]).toEqual([
    ['eno1', '02:00:00:00:00:01'],
    ['eno2', '02:00:00:00:00:02'],
  ]);
});
