import { expect, test } from 'vitest';
import { glossaryViolations, readGlossary } from './glossary.ts';

const glossary = readGlossary(`
| English | Japanese | Avoid |
|---|---|---|
| Source | 送信元 | \`sender\` |
| Default, Default gateway | 既定値, デフォルトゲートウェイ | \`デフォルト\` |
`);

test('reports discouraged words with their location and matches whole words only', () => {
  const texts = [['a', 'Sender of the packet'] as const, ['b', 'A resender'] as const];
  expect(glossaryViolations(glossary, 'en', texts)).toEqual(["a: avoid 'sender': Sender of the packet"]);
});

test('allows a glossary term that contains a discouraged word', () => {
  const texts = [['a', 'デフォルトゲートウェイ'] as const, ['b', 'デフォルトの値'] as const];
  expect(glossaryViolations(glossary, 'ja', texts)).toHaveLength(1);
});
