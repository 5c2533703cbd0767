import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Caller } from '../../access/caller.ts';
import { testServices } from '../../node/testing/services.ts';
import type { ConfigChange } from '../core/config/config-file.ts';
import { authorizeLxcCreate } from './permissions.ts';

const token = partial<Caller>({ isRoot: false, can: () => true, authorize: () => {} });

function authorize(features: string): void {
  const change: ConfigChange = { set: { features }, delete: [], revert: [], force: false };
  authorizeLxcCreate(testServices(), token, { vmid: 100 }, change);
}

test('lets a token list the features that are off, as Terraform does, but not enable them', () => {
  expect(() => authorize('fuse=0,keyctl=0,nesting=1,mknod=0')).not.toThrow();
  for (const features of ['fuse=0,keyctl=1', 'mount=0'])
    expect(() => authorize(features)).toThrow('only root');
});

test('lets the token of a remote migration create an application with the settings of its image', () => {
  const set = { 'oci-config': '{"Cmd":["app"]}', 'oci-image': 'postgres:17', restart: 'always' };
  const change: ConfigChange = { set, delete: [], revert: [], force: false };
  expect(() => authorizeLxcCreate(testServices(), token, { vmid: 100 }, change)).not.toThrow();
});
