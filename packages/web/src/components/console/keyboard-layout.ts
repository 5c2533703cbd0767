/** Finds the keys that type a string on the keyboard layout of a guest. */
import table from './keyboard-layouts.json';
import { type Key, namedKeys } from './keys.ts';

/** Written by scripts/generate/keyboard-layouts.mjs. All entries are in the order of `positions`. */
interface Layout {
  /** The characters without a modifier, with Shift, with AltGr and with both. A combining accent is a dead key. */
  readonly levels: readonly string[];
  /**
   * For each key, a hexadecimal keysym that QEMU's keymap has only on that key, or 0 if the keymap lacks the key.
   * A key without such a keysym has one per level, separated by slashes, and QEMU finds it by the modifiers.
   */
  readonly keysyms: string;
}

const layouts: Readonly<Record<string, Layout>> = table;
export const layoutNames = Object.keys(layouts);

const named = (prefix: string, characters: string) => [...characters].map((character) => prefix + character);
const positions = [
  ...[...named('Digit', '1234567890'), 'Minus', 'Equal'],
  ...[...named('Key', 'QWERTYUIOP'), 'BracketLeft', 'BracketRight'],
  ...[...named('Key', 'ASDFGHJKL'), 'Semicolon', 'Quote', 'Backquote', 'Backslash'],
  ...[...named('Key', 'ZXCVBNM'), 'Comma', 'Period', 'Slash', 'IntlBackslash', 'IntlRo', 'IntlYen'],
];
const { Shift, AltGraph, Space, Enter, Tab } = namedKeys;
const modifiers = [[], [Shift], [AltGraph], [Shift, AltGraph]];
/** What a dead key types when a space follows it. */
const spacingAccents: Readonly<Record<string, string>> = { '\u0300': '`', '\u0302': '^', '\u0303': '~' };

/** Keys that are held down together. */
export type Chord = readonly Key[];
export type Keyboard = ReadonlyMap<string, readonly Chord[]>;

/**
 * Returns the keystrokes for each character of the guest's layout. A QEMU that was started with a layout
 * (`qemuLayout`) ignores the physical key and derives it from the keysym, so the keysym then has to name the key.
 */
export function keyboardOf(guestLayout: string, qemuLayout: string | undefined): Keyboard {
  const keysyms = layouts[qemuLayout ?? '']?.keysyms
    .split(' ')
    .map((entry) => entry.split('/').map((text) => Number.parseInt(text, 16)));
  const keys = (layouts[guestLayout]?.levels ?? []).flatMap((row, level) =>
    [...row].map((character, index) => {
      const code = positions[index] ?? '';
      const [base = 0, ...others] = keysyms?.[index] ?? [character.charCodeAt(0)];
      const keysym = others[level - 1] ?? base;
      // Many keyboards lack the key beside the left Shift key, so it comes after the others, but before AltGr.
      const rank = code === 'IntlBackslash' ? Math.max(level, 1.5) : level;
      return {
        character,
        keysym,
        rank,
        chord: [...(modifiers[level] ?? []), { keysym, releaseKeysym: base || keysym, code }],
      };
    }),
  );
  const keyboard = new Map<string, readonly Chord[]>([
    [' ', [[Space]]],
    ['\n', [[Enter]]],
    ['\t', [[Tab]]],
  ]);
  const add = (character: string | undefined, chords: readonly Chord[]) => {
    if (character?.length === 1 && !keyboard.has(character)) keyboard.set(character, chords);
  };
  const usable = keys.filter(({ keysym }) => keysym !== 0).sort((a, b) => a.rank - b.rank);
  const deadKeys = usable.filter(({ character }) => /\p{M}/u.test(character));
  for (const key of usable) {
    if (deadKeys.includes(key)) add(spacingAccents[key.character], [key.chord, [Space]]);
    else add(key.character, [key.chord]);
  }
  for (const letter of usable.filter(({ character }) => /[a-z]/i.test(character)))
    for (const dead of deadKeys)
      add((letter.character + dead.character).normalize(), [dead.chord, letter.chord]);
  return keyboard;
}

const charactersOf = (text: string) => [...text.normalize().replace(/\r\n?/g, '\n')];

export const chordsOf = (text: string, keyboard: Keyboard): Chord[] =>
  charactersOf(text).flatMap((character) => keyboard.get(character) ?? []);

/** Returns the characters that have no key, for a message. Invisible ones are given by their code point. */
export function untypable(text: string, keyboard: Keyboard): string {
  const codeOf = (character: string) =>
    `U+${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}`;
  const missing = [...new Set(charactersOf(text))].filter((character) => !keyboard.has(character));
  return missing
    .slice(0, 20)
    .map((character) => character.replace(/[\p{C}\p{Z}]/u, codeOf))
    .join(' ');
}
