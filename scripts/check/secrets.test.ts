import '@ryokan/api/methods/index.ts';
import { PropertyString } from '@ryokan/api/schema/property-string.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { expect, it } from 'vitest';
import { undeclaredSecrets } from './secrets.ts';

it('reports the undeclared parameters and members that look like secrets', () => {
  const params = Type.Object({
    'api-key': Type.String(),
    login: PropertyString(Type.Object({ user: Type.String(), password: Type.String() })),
    token: Type.String({ secret: true }),
    'public-key': Type.String(),
    'show-password': Type.Boolean(),
  });
  const names = undeclaredSecrets([{ id: 'sample', params }]).map((line) => line.split("'")[1]);
  expect(names).toEqual(['api-key', 'login.password']);
});

it('finds no undeclared secret in the API', () => {
  expect(undeclaredSecrets()).toEqual([]);
});
