import { expect, it } from 'vitest';
import { assertValidNotesTemplate, notesFrom } from './notes.ts';

const values = { cluster: 'home', guestname: 'web {{node}}', node: 'pve1', uid: 'abc', vmid: '100' };

it('expands variables and escapes without expanding the substituted values again', () => {
  const template = '{{guestname}}, {{vmid}}\\n{{node}} of {{cluster}} C:\\\\new';
  assertValidNotesTemplate(template);
  expect(notesFrom(template, values)).toBe('web {{node}}, 100\npve1 of home C:\\new');
});

it.each(['{{user}}', 'a\\tb', 'two\nlines', '{{}}'])('rejects the invalid template %j', (template) => {
  expect(() => assertValidNotesTemplate(template)).toThrow('Parameter verification failed');
});

it('substitutes the uid of the guest', () => {
  assertValidNotesTemplate('{{uid}}');
  expect(notesFrom('{{uid}}', values)).toBe('abc');
});
