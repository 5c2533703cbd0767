import { describe, expect, it } from 'vitest';
import { styleProblems } from './error-style.ts';
import { errorsIn, messagesIn, problemsOf } from './messages.ts';

const source = `
  throw new RyokanError('not-found', msg\`[a.gone] '\${name}' is gone\`);
  warn(msg\`[a.nested] \${list.map((one) => \`\${one}}\`).join('}')} and \${rest}\`);
`;

describe('messages in source code', () => {
  it('are extracted with numbered placeholders', () => {
    expect(messagesIn(source, 'a.ts')).toEqual([
      { id: 'a.gone', text: "'{0}' is gone", values: ['name'], path: 'a.ts' },
      expect.objectContaining({ id: 'a.nested', text: '{0} and {1}' }),
    ]);
  });
  it('need an ID', () => {
    expect(problemsOf(messagesIn('warn(msg`gone`);', 'a.ts'), {}, {})).toContain(
      "a.ts: '' is not of the form area.whatIsWrong",
    );
  });
  it('require a Japanese translation that uses only their placeholders', () => {
    const found = messagesIn(source, 'a.ts');
    expect(problemsOf(found, {}, { 'a.gone': '{0} はありません', 'a.nested': '{1} と {0}' })).toEqual([]);
    expect(problemsOf(found, {}, { 'a.gone': '{1} はありません' })).toEqual([
      "a.ts: 'a.nested' has no Japanese text: {0} and {1}",
      "'a.gone' has a value that the message lacks: {1} はありません",
    ]);
  });
  it('are checked for conflicting texts, embedded English errors and unused translations', () => {
    const found = [
      ...messagesIn(source, 'a.ts'),
      { id: 'a.gone', text: 'gone', values: ['messageOf(error)'], path: 'b.ts' },
    ];
    expect(problemsOf(found, { 'a.old': 'Old' }, { 'a.gone': '', 'a.nested': '' })).toEqual([
      "b.ts: 'a.gone' has an error's English words in it; use textOf()",
      "b.ts: 'a.gone' has another text in a.ts; use one text or two IDs",
      "'a.old' is translated, but no message has this ID",
    ]);
  });
});

describe('the style of errors', () => {
  const problemsIn = (code: string, japanese = {}) => styleProblems(errorsIn(code, 'a.ts'), japanese);

  it('rejects an initial capital and a final period in constructors, factories and parameter errors', () => {
    expect(problemsIn("reject(new Problem('The disk is full.'))")).toEqual([
      'a.ts: begin this error in lowercase: The disk is full.',
      'a.ts: omit the final period of this error: The disk is full.',
    ]);
    expect(problemsIn(`throw refusal(name(id), msg\`[a.gone] Guest \${f(')')} is gone\`)`)).toHaveLength(1);
    expect(
      problemsIn('throw new ParameterError({ a: msg`[a.a] too long.`, b: msg`[a.b] A typo here` })'),
    ).toHaveLength(2);
  });
  it('accepts names, acronyms, inner sentences and the texts of Proxmox VE, and ignores other messages', () => {
    const code = `
      throw new Error('Ceph is full. Add an OSD');
      throw new Error('VM 1 is locked. ' + 'Wait for its task');
      throw new ParameterError({ storage: 'No such storage.' });
      task.warn(msg\`[a.full] The disk is full.\`);`;
    expect(problemsIn(code)).toEqual([]);
  });
  it('requires a final 。 after a Japanese sentence, but not after a value', () => {
    const code = 'throw stateError(msg`[a.full] the disk is full`)';
    expect(problemsIn(code, { 'a.full': '空きがありません' })).toHaveLength(1);
    expect(problemsIn(code, { 'a.full': '空きがありません: {0}' })).toEqual([]);
  });
});
