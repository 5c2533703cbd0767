import { readFileSync } from 'node:fs';
import { findCommand } from '@ryokan/admin/command.ts';
import { commandTable } from '@ryokan/admin/command-table.ts';
import type { Method } from '@ryokan/api/method.ts';
import { type TProperties, Type } from '@ryokan/api/schema/types.ts';
import { describe, expect, test } from 'vitest';
import { inProject } from '../../checkout.ts';
import { breakingChanges } from './changes.ts';
import { corrections } from './corrections.ts';
import { currentInterface } from './current.ts';
import { type Command, createInterfaceSnapshot, type InterfaceSnapshot } from './snapshot.ts';

/** The `./ryokan` commands of the previous release with all their options. Only the syntax of the values matters. */
const commandLines = [
  'up --data D --listen A --port 1 --node N --detach --with-nat-bridge --config-folder F --watchdog W',
  'down --data D --guests --timeout 5',
  'status --data D --output-format json',
  'login-link --data D --url U',
  'rename-node N --data D',
  'restore-config FILE --data D --list --cluster',
  'restore-node FILE --data D --force',
  'install-service --data D --listen A --port 1 --node N --with-nat-bridge --config-folder F --watchdog W',
  'serve --data D',
  'take-over',
  'shutdown-guests --data D',
  'upgrade-shell --data D',
  'cluster shutdown --data D --timeout 5 --resume-on-mains',
  'cluster update plan --data D --nodes N --reboot auto --shutdown-guests --allow-removals --no-refresh --yes --detach --output-format json',
  'witness A --data D --fingerprint F --join-token T --address A --name N --detach --service',
  'ha simulate DIR --timing pve --output-format json',
  'lab status --data D --nodes 3 --output-format json',
  'lab up --data D --nodes 3 --ceph --output-format json',
];

describe('release 0.3.0', () => {
  test('the API and the CLI have no breaking changes', () => {
    const path = inProject('scripts', 'data', 'interface-cd879e65.json');
    const old = JSON.parse(readFileSync(path, 'utf8')) as InterfaceSnapshot;
    expect(breakingChanges(old, currentInterface()).filter((line) => !(line in corrections))).toEqual([]);
  });

  test.each(commandLines)('./ryokan accepts %s', async (line) => {
    const [name = '', ...args] = line.split(' ');
    const command = findCommand(commandTable, name);
    // The parser reports the first unknown option. If that is the appended one, all others were accepted, and
    // the command has not done anything yet.
    const parse = async () => (command?.preflight ?? command?.run)?.([...args, '--end-of-line']);
    await expect(parse()).rejects.toThrow("Unknown option '--end-of-line'");
  });
});

describe('breakingChanges', () => {
  const method = (params: TProperties, returns: TProperties = {}): Method => ({
    id: 'x',
    verb: 'PUT',
    path: '/x',
    description: '',
    permission: { user: 'all' },
    params: Type.Object(params),
    returns: Type.Object(returns),
  });
  const changes = (before: TProperties, after: TProperties) =>
    breakingChanges(
      createInterfaceSnapshot([method(before)], []),
      createInterfaceSnapshot([method(after)], []),
    );
  const { Integer, Optional, String: Text } = Type;

  test.each<[TProperties, TProperties, string[]]>([
    [{ a: Optional(Text()) }, { a: Text() }, ['a is required now']],
    [{ a: Optional(Text()) }, {}, ['a is gone']],
    [{}, { a: Text() }, ['a is required now']],
    [{ a: Text() }, { a: Integer() }, ['a is integer now']],
    [{ a: Integer({ maximum: 9 }) }, { a: Integer({ maximum: 8 }) }, ['a has the maximum 8 now']],
    [{ a: Integer() }, { a: Integer({ minimum: 1 }) }, ['a has the minimum 1 now']],
    [{ a: Text({ enum: ['x', 'y'] }) }, { a: Text({ enum: ['x', 'z'] }) }, ['a does not take y any more']],
    [{ a: Text() }, { a: Text({ format: 'pve-node' }) }, ['a has the format pve-node now']],
    [{ a: Text({ default: 'x' }) }, { a: Text({ default: 'y' }) }, ['a has the default "y" now, not "x"']],
    [{ a: Integer({ minimum: 2 }) }, { a: Integer({ minimum: 1 }), b: Optional(Text()) }, []],
  ])('reports only breaking parameter changes (case %#)', (before, after, found) => {
    expect(changes(before, after)).toEqual(found.map((line) => `PUT /x: ${line}`));
  });

  test('reports breaking changes in results, operations and commands', () => {
    const command = (words: string, options: Command['spec']['params'], aliases: string[] = []): Command => ({
      spec: { words, args: [], params: options, required: [] },
      aliases,
    });
    const before = createInterfaceSnapshot(
      [method({}, { size: Integer() })],
      [command('qm old', {}), command('qm set', { on: { type: 'boolean' } }), command('qm gone', {})],
    );
    const after = createInterfaceSnapshot(
      [method({}, { size: Text() })],
      [command('qm new', {}, ['old']), command('qm set', { on: { type: 'string' } })],
    );
    expect(breakingChanges(before, after)).toEqual([
      'PUT /x: result.size is string now, not integer',
      'qm set: --on is string now',
      'qm gone is gone',
    ]);
    expect(breakingChanges(before, { ...after, operations: {} })).toContain('PUT /x is gone');
  });
});
