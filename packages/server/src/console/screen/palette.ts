/**
 * The xterm 256-color palette, which consists of 16 named colors, a 6x6x6 color cube and 24 grays. Colors are
 * 0xRRGGBB values.
 */

export const defaultForeground = 0xd0d0d0;
export const defaultBackground = 0x000000;

/**
 * Black, red, green, yellow, blue, magenta, cyan and white, followed by their bright variants. The shades are
 * chosen to be readable on black.
 */
const named = [
  ...[0x000000, 0xd03030, 0x30b030, 0xc09020, 0x4878e0, 0xb050c0, 0x20a8b0, 0xd0d0d0],
  ...[0x707070, 0xff6060, 0x70e870, 0xf0d860, 0x80b0ff, 0xe890f0, 0x60e0e8, 0xffffff],
];

const cubeLevels = [0, 95, 135, 175, 215, 255];

export function paletteColor(index: number): number {
  const namedColor = named[index];
  if (namedColor !== undefined) return namedColor;
  if (index < 232) {
    const cubeIndex = index - 16;
    const [red, green, blue] = [Math.floor(cubeIndex / 36), Math.floor(cubeIndex / 6) % 6, cubeIndex % 6].map(
      (level) => cubeLevels[level] as number,
    ) as [number, number, number];
    return (red << 16) | (green << 8) | blue;
  }
  const gray = 8 + 10 * (Math.min(index, 255) - 232);
  return (gray << 16) | (gray << 8) | gray;
}

/** Returns the average of two colors. */
export function blendColors(color: number, other: number): number {
  return ((color & 0xfefefe) >> 1) + ((other & 0xfefefe) >> 1);
}
