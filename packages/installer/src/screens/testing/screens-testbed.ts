/** Runs the screens in a terminal emulator, and operates them with keys as a user does. */
import { PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import xterm from '@xterm/headless';
import type { Inventory } from '../../inventory/inventory.ts';
import type { LiveSystem } from '../../run/live-system.ts';
import { fakeSystem } from '../../run/testing/live-testbed.ts';
import { runScreens } from '../screens.ts';
import { Terminal } from '../terminal/terminal.ts';

export const keys = {
  enter: '\r',
  tab: '\t',
  up: '\x1b[A',
  down: '\x1b[B',
  left: '\x1b[D',
  home: '\x1b[1~',
  pageDown: '\x1b[6~',
  backspace: '\x7f',
  clear: '\x15',
  redraw: '\x0c',
};

interface Options {
  readonly inventory?: Inventory;
  readonly system?: Partial<LiveSystem>;
  readonly canShowJapanese?: boolean;
}

export async function startScreens({ inventory, system, canShowJapanese = false }: Options = {}) {
  const fake = fakeSystem(inventory, system);
  const emulator = new xterm.Terminal({ cols: 80, rows: 24, allowProposedApi: true });
  const input = new PassThrough();
  let sent = '';
  const write = (text: string) => {
    sent += text;
    emulator.write(text);
  };
  // A serial line reports no size.
  const ending = runScreens(fake.system, new Terminal(input, { write, columns: 0, rows: 0 }), {
    canShowJapanese,
  });
  const line = (row: number) => emulator.buffer.active.getLine(row)?.translateToString(true).trimEnd() ?? '';
  const user = {
    ...fake,
    ending,
    screen: () => Array.from({ length: 24 }, (_, row) => line(row)).join('\n'),
    title: () => line(2).trim(),
    /** Returns the bytes that the last `press` caused. */
    sent: () => sent,

    async press(...sequence: string[]) {
      sent = '';
      for (const key of sequence) input.write(key);
      await nextTurn();
      await new Promise<void>((resolve) => emulator.write('', resolve));
    },

    /** Presses Tab until the cursor is on the field or button with this label. */
    async goTo(label: string) {
      for (let count = 0; count < 50; count++) {
        const { cursorX, cursorY } = emulator.buffer.active;
        const focused =
          emulator.buffer.active.getLine(cursorY)?.translateToString(true, cursorY === 22 ? cursorX : 0) ??
          '';
        if (
          cursorY === 22
            ? focused.startsWith(`${label} >`)
            : focused.replace(/^ *> (\[.\] )?/, '').startsWith(label)
        )
          return;
        await user.press(keys.tab);
      }
      throw new Error(`'${label}' cannot be reached:\n${user.screen()}`);
    },

    /** Presses a button or toggles a check box. */
    async click(label: string) {
      await user.goTo(label);
      await user.press(keys.enter);
    },

    async fill(label: string, text: string) {
      await user.goTo(label);
      await user.press(keys.clear, text);
    },

    async choose(label: string, search: string) {
      await user.goTo(label);
      await user.press(keys.enter, search, keys.enter);
    },
  };
  await user.press();
  return user;
}

export type User = Awaited<ReturnType<typeof startScreens>>;
