/** Translates PC scancodes (set 1) into X11 keysyms. SPICE viewers send key positions, not characters. */
import { keysym } from '../keysyms.ts';

export type KeyboardLayout = 'en-us' | 'ja';

/** Consecutive keys: the first scancode, and their characters without and with Shift. */
type KeyRun = readonly [first: number, plain: string, shifted: string];

const layouts: Readonly<Record<KeyboardLayout, readonly KeyRun[]>> = {
  'en-us': [
    [0x02, '1234567890-=', '!@#$%^&*()_+'],
    [0x10, 'qwertyuiop[]', 'QWERTYUIOP{}'],
    [0x1e, "asdfghjkl;'`", 'ASDFGHJKL:"~'],
    [0x2b, '\\zxcvbnm,./', '|ZXCVBNM<>?'],
  ],
  ja: [
    [0x02, '1234567890-^', '!"#$%&\'()~=~'],
    [0x10, 'qwertyuiop@[', 'QWERTYUIOP`{'],
    [0x1e, 'asdfghjkl;:', 'ASDFGHJKL+*'],
    [0x2b, ']zxcvbnm,./', '}ZXCVBNM<>?'],
    [0x73, '\\', '_'],
    [0x7d, '\\', '|'],
  ],
};

/** The space bar and the keypad, which always types digits. */
const commonRuns: readonly KeyRun[] = [
  [0x37, '*', '*'],
  [0x39, ' ', ' '],
  [0x47, '789-456+1230.', '789-456+1230.'],
  [0xe035, '/', '/'],
];

const f1 = 0xffbe;
/** Extended keys have the prefix 0xe0. */
const specialKeys: Readonly<Record<number, number>> = Object.fromEntries([
  ...[
    [0x01, keysym.escape],
    [0x0e, keysym.backspace],
    [0x0f, keysym.tab],
  ],
  ...[
    [0x1c, keysym.return],
    [0xe01c, keysym.return],
  ],
  ...[
    [0x2a, keysym.shiftLeft],
    [0x36, keysym.shiftRight],
  ],
  ...[
    [0x1d, keysym.controlLeft],
    [0xe01d, keysym.controlRight],
  ],
  ...[
    [0x38, keysym.altLeft],
    [0xe038, keysym.altRight],
  ],
  // Home, Left, Up, Right, Down, Page Up, Page Down and End have consecutive keysyms.
  ...[0x47, 0x4b, 0x48, 0x4d, 0x50, 0x49, 0x51, 0x4f].map((code, index) => [0xe000 + code, 0xff50 + index]),
  ...[
    [0xe052, keysym.insert],
    [0xe053, 0xffff],
  ],
  ...Array.from({ length: 12 }, (_, index) => [index < 10 ? 0x3b + index : 0x57 + index - 10, f1 + index]),
]);

const capsLockKey = 0x3a;

export class ScancodeDecoder {
  capsLock = false;
  readonly #shiftKeys = new Set<number>();

  constructor(private readonly layout: KeyboardLayout) {}

  /** `code` is the number in a key message, which has the bytes of the scancode in little-endian order. */
  decode(code: number, down: boolean): number | undefined {
    const key = (code & 0xff) === 0xe0 ? 0xe000 | ((code >> 8) & 0x7f) : code & 0x7f;
    if (key === capsLockKey && down) this.capsLock = !this.capsLock;
    const special = specialKeys[key];
    if (special === keysym.shiftLeft || special === keysym.shiftRight)
      this.#shiftKeys[down ? 'add' : 'delete'](special);
    return special ?? this.#character(key)?.charCodeAt(0);
  }

  #character(key: number): string | undefined {
    for (const [first, plain, shifted] of [...layouts[this.layout], ...commonRuns]) {
      const character = plain[key - first];
      if (character === undefined) continue;
      const isInverted = this.capsLock && /[a-z]/.test(character);
      return this.#shiftKeys.size > 0 === isInverted ? character : shifted[key - first];
    }
    return undefined;
  }
}
