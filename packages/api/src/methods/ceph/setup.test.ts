import { expect, test } from 'vitest';
import { allMethods } from '../../method.ts';
import './osd.ts';
import { cephSetupStart } from './setup.ts';

test('the setup needs the same permission as creating an OSD', () => {
  const create = allMethods().find(({ cli }) => cli?.command === 'pveceph osd create');
  expect(cephSetupStart.permission).toEqual(create?.permission);
});
