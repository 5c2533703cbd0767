/** Recognizes the text in a console screenshot by matching it against the glyphs of the console font. */
import { cellHeight, cellWidth, Font } from '../../../packages/server/src/console/screen/font.ts';
import type { Picture } from './png.ts';

const font = Font.read();

/**
 * Builds a map from glyph bitmap to character. Among characters with identical glyphs, the lowest code point
 * wins.
 */
function buildGlyphMap(): ReadonlyMap<string, string> {
  const known = new Map<string, string>();
  for (let code = 0x20; code < 0x10000; code++) {
    const { width, rows } = font.glyph(code);
    const key = `${width}:${rows.join()}`;
    if (!known.has(key)) known.set(key, String.fromCharCode(code));
  }
  return known;
}

const known = buildGlyphMap();

/**
 * Returns the text on the screen with trailing spaces trimmed from each line. Unrecognized glyphs become `?`.
 * Every non-black pixel counts as foreground.
 */
export function screenText(picture: Picture): string {
  const lines: string[] = [];
  for (let y = 0; y + cellHeight <= picture.height; y += cellHeight) {
    let line = '';
    for (let x = 0; x + cellWidth <= picture.width;) {
      const narrow = known.get(glyphAt(picture, x, y, 8));
      const wide = x + 16 <= picture.width ? known.get(glyphAt(picture, x, y, 16)) : undefined;
      // Half of a wide character may look like a narrow character.
      const isWide = wide !== undefined && wide !== '\u3000';
      line += isWide ? wide : (narrow ?? '?');
      x += isWide ? 16 : 8;
    }
    lines.push(line.trimEnd());
  }
  return lines.join('\n').trimEnd();
}

function glyphAt({ pixels, width }: Picture, left: number, top: number, size: 8 | 16): string {
  const rows = Array.from({ length: cellHeight }, (_, y) => {
    let bits = 0;
    for (let x = 0; x < size; x++) {
      const at = ((top + y) * width + left + x) * 3;
      const isForeground = pixels[at] !== 0 || pixels[at + 1] !== 0 || pixels[at + 2] !== 0;
      bits = bits * 2 + (isForeground ? 1 : 0);
    }
    return bits;
  });
  return `${size}:${rows.join()}`;
}
