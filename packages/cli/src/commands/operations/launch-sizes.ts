/** Converts sizes such as `4G` to the units of the API. */
import { UsageError } from '../../errors.ts';

const exponents = { '': 0, K: 1, M: 2, G: 3, T: 4 } as const;

/**
 * Returns a whole number of `unit`, rounded up. A bare number already has that unit. As in `qm` and `pct`, `G`, `GB`
 * and `GiB` all mean 1024 MiB.
 */
export function sizeIn(unit: 'M' | 'G', option: string, text: string): string {
  // A Japanese input method may produce full-width letters and digits.
  const typed = text.normalize('NFKC').trim().toUpperCase();
  if (/^[-+]?[\d.]+$/.test(typed)) return typed;
  const [, number, prefix = ''] = /^(\d+(?:\.\d+)?|\.\d+) ?(?:([KMGT])(?:I?B|I)?|B)$/.exec(typed) ?? [];
  if (number === undefined)
    throw new UsageError(`--${option}: '${text}' is not a size such as 512M or 4G`, 'ryokan launch');
  const exponent = exponents[prefix as keyof typeof exponents] - exponents[unit];
  return String(Math.ceil(Number(number) * 1024 ** exponent));
}
