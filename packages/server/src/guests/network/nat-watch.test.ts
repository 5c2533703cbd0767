import { expect, it } from 'vitest';
import { changesNames, natNames, type ParsedNames } from './nat-watch.ts';

const place = { node: 'one', bridge: 'vmbr0' };
const path = 'nodes/one/qemu-server/100.conf';
const text = 'name: web\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n';
const names = natNames({ list: () => [{ path, text, revision: 1 }] }, place, []);

it.each([
  ['a lock', `${text}lock: snapshot\n`, false],
  ['a new name', text.replace('web', 'db'), true],
  ['a new MAC address', text.replace(':01', ':02'), true],
  ['another bridge', text.replace('vmbr0', 'vmbr1'), true],
  ['the conversion to a template', `${text}template: 1\n`, true],
  ['the deletion', undefined, true],
])('decides whether %s requires reading all guests again', (_title, changed, expected) => {
  const doc = changed === undefined ? undefined : { path, text: changed, revision: 2 };
  expect(changesNames({ path, doc }, place, names)).toBe(expected);
});

it('parses only the configs that have changed since the last call', () => {
  const parsed: ParsedNames = new Map();
  const hostnames = (hostname: string, revision: number) => {
    const docs = [{ path, text: text.replace('web', hostname), revision }];
    return natNames({ list: () => docs }, place, [], parsed).map((name) => name.hostname);
  };
  expect([hostnames('web', 1), hostnames('unread', 1), hostnames('db', 2)]).toEqual([
    ['web'],
    ['web'],
    ['db'],
  ]);
  expect(natNames({ list: () => [] }, place, [], parsed)).toEqual([]);
});
