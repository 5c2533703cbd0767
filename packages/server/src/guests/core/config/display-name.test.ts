import { checkValue } from '@ryokan/api/check-value.ts';
import { DisplayName } from '@ryokan/api/schema/types.ts';
import { expect, test } from 'vitest';
import { rolledBack, withFinished, withPrepared } from '../snapshots/section.ts';
import { type ConfigProperties, newConfigFile, parseConfigFile, serializeConfigFile } from './config-file.ts';

const write = (properties: ConfigProperties) => serializeConfigFile(newConfigFile(properties));
const read = (text: string) => parseConfigFile(text, '100.conf').properties;

test.each(['経理サーバ', '1 組: 100% --> 𠮷田', '%41'])(
  'keeps the display name %s apart from the notes',
  (name) => {
    const named = { name: 'web', 'display-name': name };
    for (const properties of [named, { ...named, description: '\nメモ\n' }])
      expect(read(write(properties))).toEqual(properties);
  },
);

test('writes the same ASCII bytes as a node that knows only notes', () => {
  const text = write({ 'display-name': '経理', description: 'notes', cores: '2' });
  expect(text).toBe('#<!-- display-name%3A %E7%B5%8C%E7%90%86 -->\n#notes\ncores: 2\n');
  expect(text).toBe(write({ description: '<!-- display-name: 経理 -->\nnotes', cores: '2' }));
});

test('stores nothing for a blank display name', () => {
  expect(write({ 'display-name': '\u3000', cores: '2' })).toBe('cores: 2\n');
});

test.each(['a\nb', 'a\u001b[2J', 'a\u202eb', 'あ'.repeat(65)])(
  'rejects %j, and reads it as a note',
  (name) => {
    expect(checkValue(DisplayName(), name).error).toBeDefined();
    const description = `<!-- display-name: ${name} -->`;
    expect(read(write({ description }))).toEqual({ description });
  },
);

test('keeps the current display name in a rollback', () => {
  const file = withFinished(
    withPrepared(newConfigFile({ 'display-name': '旧' }), { name: 's1', time: 1 }),
    's1',
  );
  expect(file.snapshots.s1).toEqual({ snaptime: '1' });
  const renamed = { ...file, properties: { 'display-name': '新' } };
  expect(rolledBack(renamed, 's1', '').properties['display-name']).toBe('新');
});
