import { expect, test } from 'vitest';
import { inputBetween, terminalData } from './touch-input.ts';

test('retypes the end of a word that the keyboard has corrected', () => {
  expect(inputBetween([...'lz'], [...'ls '])).toEqual([{ key: 'Backspace' }, { text: 's' }, { text: ' ' }]);
});

test('encodes modifiers, Enter and cursor keys for a terminal', () => {
  expect(terminalData({ text: 'c' }, ['Control'], false)).toBe('\x03');
  expect(terminalData({ text: '\n' }, ['Alt'], false)).toBe('\x1b\r');
  expect(terminalData({ key: 'ArrowUp' }, [], true)).toBe('\x1bOA');
  expect(terminalData({ key: 'ArrowLeft' }, ['Control'], false)).toBe('\x1b[1;5D');
});
