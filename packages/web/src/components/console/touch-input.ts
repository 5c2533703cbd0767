/** Converts the input of an on-screen keyboard for the consoles. */

const controls = { Escape: '\x1b', Tab: '\t', Backspace: '\x7f' } as const;
const arrows = { ArrowUp: 'A', ArrowDown: 'B', ArrowRight: 'C', ArrowLeft: 'D' } as const;

export type TouchKey = keyof typeof controls | keyof typeof arrows;
export type Modifier = 'Control' | 'Alt';
export type TouchInput = { readonly key: TouchKey } | { readonly text: string };

/** Returns the input that turns one text into the other. On-screen keyboards report edits, not keys. */
export function inputBetween(before: readonly string[], after: readonly string[]): TouchInput[] {
  let same = 0;
  while (same < before.length && before[same] === after[same]) same++;
  return [
    ...before.slice(same).map(() => ({ key: 'Backspace' as const })),
    ...after.slice(same).map((text) => ({ text })),
  ];
}

/** Returns what xterm sends for the input. `isApplicationMode` is the cursor key mode (DECCKM). */
export function terminalData(
  input: TouchInput,
  held: readonly Modifier[],
  isApplicationMode: boolean,
): string {
  const [control, alt] = [held.includes('Control'), held.includes('Alt')];
  const prefix = alt ? '\x1b' : '';
  if ('text' in input) {
    const isControlCode = control && /^[ @-_a-z]$/.test(input.text);
    return (
      prefix +
      (isControlCode ? String.fromCharCode(input.text.charCodeAt(0) & 0x1f) : input.text.replace('\n', '\r'))
    );
  }
  const { key } = input;
  if (key === 'Escape' || key === 'Tab' || key === 'Backspace') return prefix + controls[key];
  if (control || alt) return `\x1b[1;${1 + 2 * Number(alt) + 4 * Number(control)}${arrows[key]}`;
  return `\x1b${isApplicationMode ? 'O' : '['}${arrows[key]}`;
}
