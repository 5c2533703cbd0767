import { expect, it } from 'vitest';
import { Type } from '../schema/types.ts';
import { maskSecrets, type SecretForm, withStoredSecrets } from './secrets.ts';

const fieldsOf = (secret: SecretForm | true) => ({ value: Type.String({ secret }), name: Type.String() });

it.each<[SecretForm | true, string | string[], string | string[]]>([
  [true, 'redis-server --requirepass x', '**********'],
  ['variables', 'A=x=y\0B=\0A=z', 'A=**********\0B=**********\0A=**********'],
  ['url-password', 'http://ann:p@ss:w#rd@proxy:3128', 'http://ann:********@proxy:3128'],
  ['url-password', 'http://ann@corp:secret@proxy', 'http://ann@corp:********@proxy'],
  ['url-password', 'http://proxy:3128', 'http://proxy:3128'],
  ['url-path', 'https://chat.test/hooks/x?y', 'https://chat.test/**********'],
  ['url-path', 'https://ann:x/y@chat.test/', '**********'],
  ['header', ['name=Key,value=eA=='], ['name=Key,value=KioqKioqKioqKg==']],
  [
    'lxc-lines',
    'lxc.environment = A=x\nlxc.hook.mount: a x\nlxc.hook.mount: b y\nlxc.hook.version: 1',
    'lxc.environment = A=**********\nlxc.hook.mount: **********\nlxc.hook.mount: **********\nlxc.hook.version: 1',
  ],
])('masks a value of the form %s, and keeps it if the mask is written back', (form, value, shown) => {
  const [fields, stored] = [fieldsOf(form), { value, name: 'plain' }];
  expect(maskSecrets(fields, stored, () => true)).toEqual(stored);
  expect(maskSecrets(fields, stored, () => false)).toEqual({ value: shown, name: 'plain' });
  expect(withStoredSecrets(fields, { value: shown, name: 'plain' }, stored)).toEqual(stored);
});

it('keeps the masked variables of a list in which others change', () => {
  const changes = { value: 'C=3\0A=**********' };
  expect(withStoredSecrets(fieldsOf('variables'), changes, { value: 'A=1\0B=2' }).value).toBe('C=3\0A=1');
});

it.each<[SecretForm | true, string, string | undefined]>([
  [true, '**********', undefined],
  ['variables', 'B=**********', 'A=1'],
  ['variables', 'A=**********', 'A=1\0A=2'],
  ['url-password', 'http://ann:********@other', 'http://ann:secret@proxy'],
])('refuses a mask of the form %s that matches no single stored value', (form, value, stored) => {
  expect(() => withStoredSecrets(fieldsOf(form), { value }, { value: stored })).toThrow(
    expect.objectContaining({ code: 'parameter' }),
  );
});
