import { expect, it } from 'vitest';
import { pendingRows } from './config-change.ts';
import { parseConfigFile } from './config-file.ts';
import { configResponse, pendingResponse } from './config-response.ts';

it('returns integers and booleans as numbers, and decimals and the memory of a VM as strings', () => {
  const values = { cores: '2', onboot: 'yes', protection: 'off', cpulimit: '0', memory: '512', tags: '7' };
  const common = { cores: 2, onboot: 1, protection: 0, cpulimit: '0', tags: '7' };
  expect(configResponse('qemu', values)).toEqual({ ...common, memory: '512' });
  expect(configResponse('lxc', values)).toEqual({ ...common, memory: 512 });
});

it.each(['a\nb', 'a\nb\n', 'a\nb\n\n'])(
  'ends the notes %j with one line break for containers only',
  (description) => {
    expect(configResponse('lxc', { description })).toEqual({ description: 'a\nb\n' });
    expect(configResponse('qemu', { description })).toEqual({ description: 'a\nb' });
  },
);

it('gives pending values the types of the config and masks the password', () => {
  const file = parseConfigFile('cipassword: 1234\ncores: 2\nnuma: 0\n\n[PENDING]\ncores: 4\n', '100.conf');
  expect(pendingResponse('qemu', pendingRows({ file, digest: '123' }))).toEqual([
    { key: 'cipassword', value: '**********' },
    { key: 'cores', value: 2, pending: 4 },
    { key: 'numa', value: 0 },
    { key: 'digest', value: '123' },
  ]);
});
