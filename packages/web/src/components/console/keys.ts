/** Maps keys and key combinations to X11 keysyms (RFC 6143, section 7.5.4, and X11 keysymdef). */

export interface Key {
  readonly keysym: number;
  /** If a keysym is on several keys, QEMU finds the pressed one only by the keysym that it has without modifiers. */
  readonly releaseKeysym?: number;
  /**
   * Physical key (the UI Events `code`), which lets QEMU identify the key regardless of the keyboard layout.
   */
  readonly code: string;
}

const key = (keysym: number, code: string): Key => ({ keysym, code });
const control = key(0xffe3, 'ControlLeft');
const alt = key(0xffe9, 'AltLeft');
const functionKey = (n: number) => key(0xffbd + n, `F${n}`);

export const namedKeys = {
  Control: control,
  Alt: alt,
  Shift: key(0xffe1, 'ShiftLeft'),
  AltGraph: key(0xffea, 'AltRight'),
  Space: key(0x20, 'Space'),
  Backspace: key(0xff08, 'Backspace'),
  Tab: key(0xff09, 'Tab'),
  Enter: key(0xff0d, 'Enter'),
  Escape: key(0xff1b, 'Escape'),
  ArrowLeft: key(0xff51, 'ArrowLeft'),
  ArrowUp: key(0xff52, 'ArrowUp'),
  ArrowRight: key(0xff53, 'ArrowRight'),
  ArrowDown: key(0xff54, 'ArrowDown'),
} as const;

export interface Combination {
  readonly name: string;
  readonly keys: readonly Key[];
}

/** Key combinations that the browser or desktop would intercept. */
export const combinations: readonly Combination[] = [
  ...[1, 2, 3, 4, 5, 6, 7].map((n) => ({ name: `Ctrl+Alt+F${n}`, keys: [control, alt, functionKey(n)] })),
  { name: 'Ctrl+Alt+Backspace', keys: [control, alt, namedKeys.Backspace] },
  { name: 'Alt+Tab', keys: [alt, namedKeys.Tab] },
  { name: 'Alt+F4', keys: [alt, functionKey(4)] },
  { name: 'Super', keys: [key(0xffeb, 'MetaLeft')] },
  { name: 'Esc', keys: [namedKeys.Escape] },
  { name: 'PrintScreen', keys: [key(0xff61, 'PrintScreen')] },
  { name: 'Alt+PrintScreen+B', keys: [alt, key(0xff61, 'PrintScreen'), key(0x62, 'KeyB')] },
];
