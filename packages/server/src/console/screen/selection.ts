/** Tracks the terminal text selected with the mouse, as a range of cells in reading order. */
import type { Terminal } from '@xterm/headless';
import type { CellPosition } from './painter.ts';

/** A text selection. Rows are counted from the first line of the buffer, including the scrollback. */
export class Selection {
  #anchor: CellPosition | undefined;
  #end: CellPosition | undefined;

  constructor(private readonly terminal: Terminal) {}

  clear(): void {
    this.#anchor = undefined;
    this.#end = undefined;
  }

  /** Starts a selection, which stays empty until the pointer moves to another cell. */
  begin(position: CellPosition): void {
    this.#anchor = position;
    this.#end = undefined;
  }

  extend(position: CellPosition): void {
    const anchor = this.#anchor;
    if (!anchor) return;
    const moved = anchor.column !== position.column || anchor.row !== position.row;
    if (moved || this.#end) this.#end = position;
  }

  has({ column, row }: CellPosition): boolean {
    const range = this.#range();
    if (!range) return false;
    const { first, last } = range;
    const afterStart = row > first.row || (row === first.row && column >= first.column);
    const beforeEnd = row < last.row || (row === last.row && column <= last.column);
    return afterStart && beforeEnd;
  }

  /** Returns the selected text. Soft-wrapped lines are joined. */
  text(): string {
    const range = this.#range();
    if (!range) return '';
    const { first, last } = range;
    const buffer = this.terminal.buffer.active;
    let text = '';
    for (let row = first.row; row <= last.row; row++) {
      const line = buffer.getLine(row);
      const from = row === first.row ? first.column : 0;
      const to = row === last.row ? last.column + 1 : this.terminal.cols;
      if (row > first.row && !line?.isWrapped) text += '\n';
      text += line?.translateToString(true, from, to) ?? '';
    }
    return text;
  }

  #range(): { first: CellPosition; last: CellPosition } | undefined {
    const [anchor, other] = [this.#anchor, this.#end];
    if (!anchor || !other) return undefined;
    const inOrder = anchor.row < other.row || (anchor.row === other.row && anchor.column <= other.column);
    return inOrder ? { first: anchor, last: other } : { first: other, last: anchor };
  }
}
