/**
 * Prints packages/web/src/components/console/keyboard-layouts.json from QEMU's keymaps. Needs x11proto-dev.
 * Usage: node scripts/generate/keyboard-layouts.mjs /usr/share/qemu/keymaps LAYOUT...
 */
import { readFileSync } from 'node:fs';

const range = (first, last) => Array.from({ length: last - first + 1 }, (_, index) => first + index);
/** In the order of `positions` in keyboard-layout.ts. */
const scanCodes = [...range(0x02, 0x0d), ...range(0x10, 0x1b), ...range(0x1e, 0x29), ...range(0x2b, 0x35), 0x56, 0x73, 0x7d];
const accents = { grave: 0x300, acute: 0x301, circumflex: 0x302, tilde: 0x303, diaeresis: 0x308, caron: 0x30c, cedilla: 0x327 };
/** QEMU describes `de` and `fr` without the dead keys that guests have by default. Shift+0 is empty on Windows in Japan. */
const corrections = {
  de: ['dead_circumflex 0x29', 'dead_acute 0x0d', 'dead_grave 0x0d shift'],
  fr: ['dead_circumflex 0x1a', 'dead_diaeresis 0x1a shift'],
  ja: ['space 0x0b shift'],
};

const symbols = new Map();
const definition = /^#define XK_(\w+)\s+(0x\w+)(?: *\/\*[ (<]U\+(\w+))?/gm;
for (const [, name, keysym, unicode] of readFileSync('/usr/include/X11/keysymdef.h', 'utf8').matchAll(definition)) {
  const accent = name.startsWith('dead_') ? accents[name.slice('dead_'.length)] : undefined;
  const point = Number(keysym) < 0x100 ? Number(keysym) : (accent ?? Number.parseInt(unicode ?? '20', 16));
  symbols.set(name, { keysym: Number(keysym), character: String.fromCodePoint(point) });
}

function entriesOf(line) {
  const [name, code, ...flags] = line.trim().split(/\s+/);
  if (!symbols.has(name)) return [];
  const level = Number(flags.includes('shift')) + 2 * Number(flags.includes('altgr'));
  const upper = flags.includes('addupper') ? entriesOf(`${name.toUpperCase()} ${code} shift`) : [];
  return [{ ...symbols.get(name), code: Number(code), level }, ...upper];
}

function layoutOf(folder, name) {
  const entries = readFileSync(`${folder}/${name}`, 'utf8').split('\n').flatMap(entriesOf);
  const corrected = [...entries, ...(corrections[name] ?? []).flatMap(entriesOf)];
  const at = (code, level) => corrected.findLast((entry) => entry.code === code && entry.level === level);
  const keysymOf = (code) => {
    // QEMU truncates keysyms to 16 bits and converts A to Z to lowercase.
    const own = entries.filter((entry) => entry.code === code && entry.keysym < 0x10000 && !/[A-Z]/.test(entry.character));
    const uses = ({ keysym }) => entries.filter((entry) => entry.keysym === keysym);
    const unique = own.find((entry) => uses(entry).every((use) => use.code === code));
    const chosen = unique ? [unique] : range(0, 3).map((level) => own.find((entry) => entry.level === level));
    return own.length === 0 ? '0' : chosen.map((entry) => (entry?.keysym ?? 0).toString(16)).join('/');
  };
  return {
    levels: range(0, 3).map((level) => scanCodes.map((code) => at(code, level)?.character ?? ' ').join('').trimEnd()),
    keysyms: scanCodes.map(keysymOf).join(' '),
  };
}

const [folder, ...names] = process.argv.slice(2);
const layouts = Object.fromEntries(names.map((name) => [name, layoutOf(folder, name)]));
const escaped = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
process.stdout.write(`${JSON.stringify(layouts, null, 2).replace(/[\p{M}\p{Cf}\u00a0]/gu, escaped)}\n`);
