/** Renders terminal cells into a framebuffer, redrawing only the cells that have changed. */
import type { IBufferCell, Terminal } from '@xterm/headless';
import { cellHeight, cellWidth, type Font } from './font.ts';
import type { Framebuffer } from './framebuffer.ts';
import { blendColors, defaultBackground, defaultForeground, paletteColor } from './palette.ts';

interface CellAppearance {
  readonly chars: string;
  /** Width in cells. A wide character has width 2, and the placeholder cell after it has width 0. */
  readonly width: number;
  readonly foreground: number;
  readonly background: number;
  readonly underline: boolean;
  readonly strike: boolean;
  readonly overline: boolean;
}

export interface CellPosition {
  readonly column: number;
  readonly row: number;
}

interface PaintOptions {
  /** Undefined when the cursor is hidden. */
  readonly cursor: CellPosition | undefined;
  readonly isMarked: (column: number, row: number) => boolean;
}

/** Pixel row, out of a glyph's 16, on which each line decoration is drawn. */
const lineRows = { overline: 0, strike: 8, underline: 15 } as const;

export class Painter {
  readonly #shown: Array<CellAppearance | undefined> = [];
  #columns = 0;

  constructor(
    private readonly font: Font,
    private readonly picture: Framebuffer,
  ) {}

  /** Renders the visible cells. The framebuffer must be at least as large as the terminal. */
  paint(terminal: Terminal, { cursor, isMarked }: PaintOptions): void {
    if (terminal.cols !== this.#columns) this.#shown.length = 0;
    this.#columns = terminal.cols;
    const buffer = terminal.buffer.active;
    const cell = buffer.getNullCell();
    for (let row = 0; row < terminal.rows; row++) {
      const line = buffer.getLine(buffer.viewportY + row);
      for (let column = 0; column < terminal.cols; column++) {
        if (!line?.getCell(column, cell)) continue;
        // If the cursor is on either half of a wide character, highlight the whole character.
        const isCursor =
          row === cursor?.row && column <= cursor.column && cursor.column < column + (cell.getWidth() || 1);
        this.#show(column, row, appearanceOf(cell, isCursor !== isMarked(column, row)));
      }
    }
  }

  #show(column: number, row: number, cellAppearance: CellAppearance): void {
    const index = row * this.#columns + column;
    const before = this.#shown[index];
    if (before && isSame(before, cellAppearance)) return;
    this.#shown[index] = cellAppearance;
    // A placeholder cell is drawn as part of the preceding wide character. It is still recorded above, so
    // that the cell is redrawn when the wide character is replaced.
    if (cellAppearance.width === 0) return;
    const width = cellAppearance.width * cellWidth;
    drawCell(this.picture, column * cellWidth, row * cellHeight, cellAppearance, this.font);
    this.picture.damage({ x: column * cellWidth, y: row * cellHeight, width, height: cellHeight });
  }
}

function appearanceOf(cell: IBufferCell, reversed: boolean): CellAppearance {
  let foreground = foregroundOf(cell);
  let background = cell.isBgDefault() ? defaultBackground : resolveColor(cell.isBgRGB(), cell.getBgColor());
  if (Boolean(cell.isInverse()) !== reversed) [foreground, background] = [background, foreground];
  if (cell.isDim()) foreground = blendColors(foreground, background);
  if (cell.isInvisible()) foreground = background;
  return {
    chars: cell.getChars(),
    width: cell.getWidth(),
    foreground,
    background,
    underline: cell.isUnderline() !== 0,
    strike: cell.isStrikethrough() !== 0,
    overline: cell.isOverline() !== 0,
  };
}

/**
 * Returns the foreground color of a cell. Bold text uses the bright colors because the font has only one
 * weight.
 */
function foregroundOf(cell: IBufferCell): number {
  const bold = cell.isBold() !== 0;
  if (cell.isFgDefault()) return bold ? paletteColor(15) : defaultForeground;
  const color = cell.getFgColor();
  if (cell.isFgRGB()) return color;
  return paletteColor(bold && color < 8 ? color + 8 : color);
}

const resolveColor = (isRgb: boolean, color: number) => (isRgb ? color : paletteColor(color));

function isSame(appearance: CellAppearance, other: CellAppearance): boolean {
  return (
    appearance.chars === other.chars &&
    appearance.width === other.width &&
    appearance.foreground === other.foreground &&
    appearance.background === other.background &&
    appearance.underline === other.underline &&
    appearance.strike === other.strike &&
    appearance.overline === other.overline
  );
}

/** Draws a cell whose upper left pixel is at `left`, `top`. */
function drawCell(
  picture: Framebuffer,
  left: number,
  top: number,
  cellAppearance: CellAppearance,
  font: Font,
): void {
  const width = Math.min(cellAppearance.width * cellWidth, picture.width - left);
  const rows = cellRows(cellAppearance, font);
  for (let y = 0; y < cellHeight; y++) {
    const at = (top + y) * picture.width + left;
    const bits = rows[y] as number;
    for (let x = 0; x < width; x++) {
      const isInk = bits & (1 << (cellAppearance.width * cellWidth - 1 - x));
      picture.pixels[at + x] = isInk ? cellAppearance.foreground : cellAppearance.background;
    }
  }
}

/**
 * Returns the bitmap of a cell, including combining characters and line decorations. It has 16 rows, with the
 * leftmost pixel in the most significant bit.
 */
function cellRows(cellAppearance: CellAppearance, font: Font): number[] {
  const width = cellAppearance.width * cellWidth;
  const rows = Array<number>(cellHeight).fill(0);
  for (const char of cellAppearance.chars) {
    const glyph = font.glyph(char.codePointAt(0) ?? 0);
    for (const [y, bits] of glyph.rows.entries())
      rows[y] = (rows[y] as number) | fitToWidth(bits, glyph.width, width);
  }
  const full = 2 ** width - 1;
  if (cellAppearance.underline) rows[lineRows.underline] = full;
  if (cellAppearance.strike) rows[lineRows.strike] = full;
  if (cellAppearance.overline) rows[lineRows.overline] = full;
  return rows;
}

/**
 * Fits a glyph row to the cell width when the font and the terminal disagree on a character's width. A wide
 * glyph is squeezed into one cell, and a narrow glyph is centered in two.
 */
function fitToWidth(bits: number, from: number, to: number): number {
  if (from === to) return bits;
  if (from < to) return bits << ((to - from) / 2);
  let squeezed = 0;
  for (let x = 0; x < to; x++) if (bits & (3 << (2 * x))) squeezed |= 1 << x;
  return squeezed;
}
