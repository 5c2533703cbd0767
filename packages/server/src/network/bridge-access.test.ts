import { expect, test } from 'vitest';
import { authorizeBridgeUse, type BridgePort } from './bridge-access.ts';

const checkedPaths = (port: BridgePort) => {
  const paths: string[] = [];
  authorizeBridgeUse({ get: () => undefined }, { authorize: (path) => void paths.push(path) }, port);
  return paths.map((path) => path.replace('/sdn/zones/localnetwork/', ''));
};

test('checks the permission for every VLAN that a network device can reach', () => {
  expect(checkedPaths({})).toEqual([]);
  expect(checkedPaths({ bridge: 'vmbr0' })).toEqual(['vmbr0']);
  expect(checkedPaths({ bridge: 'vmbr0', tag: 5 })).toEqual(['vmbr0/5']);
  expect(checkedPaths({ bridge: 'vmbr0', tag: 5, trunks: '6;8-10' })).toEqual([
    ...['vmbr0/5', 'vmbr0/6', 'vmbr0/8', 'vmbr0/9', 'vmbr0/10'],
  ]);
  expect(checkedPaths({ bridge: 'vmbr0', trunks: '6' })).toEqual(['vmbr0', 'vmbr0/6']);
});
