/**
 * Checks every regular expression in the product and its schemas for catastrophic backtracking. Each input
 * consists of the pattern's literal prefix, a long run of a significant character, and a character that makes
 * the match fail. A quadratic or worse pattern takes seconds on this input, while a linear one takes well
 * under a millisecond.
 */
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import '@ryokan/api/methods/index.ts';
import { allMethods } from '@ryokan/api/method.ts';
import { parseAst } from 'vite';
import { expect, test } from 'vitest';
import { filesBelow } from '../build/build.ts';
import { inProject, projectRoot } from '../checkout.ts';

/** Length of each test input. A real request can be up to 512 KiB. */
const length = 20_000;
/** Time limit for a single match. */
const timeLimitMs = 100;

/** Patterns that are slow on long input but only ever receive short input. Each entry gives the reason. */
const shortInputPatterns: Readonly<Record<string, string>> = {
  '\\{([^}]+)\\}': 'paths of method records and of configuration, written by us',
  '\\s*\\\\\\n\\s*': "the node's own /etc/network/interfaces, which only root writes",
  'Failed to get .* lock': "QEMU's words; its log is read to 64 KiB at most, by lines",
  '^-+|-+$': 'names of imported machines, cut to their length before',
  '[.-]+$': 'names of imported machines, cut to their length before',
};

const runs = [
  'a',
  'A',
  '0',
  ' ',
  '\t',
  '\n',
  '-',
  '.',
  ':',
  '/',
  ',',
  ';',
  '=',
  '%',
  '_',
  '"',
  '\\',
  '#',
  '@',
  'a,',
  'a=',
  '=,',
  ' \n',
  'é',
];

interface Found {
  readonly pattern: string;
  readonly flags: string;
  readonly where: string;
}

function inSources(): Found[] {
  const files = ['api', 'server', 'cli']
    .flatMap((name) => filesBelow(inProject('packages', name, 'src'), { tests: false }))
    .filter((path) => path.endsWith('.ts') && !path.endsWith('.test.ts'));
  return files.flatMap((path) => {
    const found: Found[] = [];
    const walk = (node: unknown): void => {
      if (typeof node !== 'object' || node === null) return;
      if ('type' in node && node.type === 'Literal' && 'regex' in node && node.regex)
        found.push({ ...(node.regex as Omit<Found, 'where'>), where: relative(projectRoot, path) });
      else for (const value of Object.values(node)) walk(value);
    };
    walk(parseAst(readFileSync(path, 'utf8'), { lang: 'ts' }));
    return found;
  });
}

function inSchemas(): Found[] {
  const found: Found[] = [];
  const walk = (schema: unknown, where: string): void => {
    if (typeof schema !== 'object' || schema === null) return;
    if ('pattern' in schema && typeof schema.pattern === 'string')
      found.push({ pattern: `^(?:${schema.pattern})$`, flags: '', where });
    for (const value of Object.values(schema)) walk(value, where);
  };
  for (const method of allMethods()) walk(method.params, `parameters of ${method.id}`);
  return found;
}

/** Returns the literal prefix of a pattern. */
function literalPrefix(pattern: string): string {
  const plain = /^\^?\(?(?:\?:)?([\w :;,"'=@/-]*)/.exec(pattern)?.[1] ?? '';
  // Drop the last character if a quantifier applies to it.
  return /^[*+?{]/.test(pattern.slice(pattern.indexOf(plain) + plain.length)) ? plain.slice(0, -1) : plain;
}

function worstMatchTimeMs(pattern: string, flags: string): number {
  const regex = new RegExp(pattern, flags);
  const time = (text: string): number => {
    regex.lastIndex = 0;
    const begin = performance.now();
    regex.test(text);
    return performance.now() - begin;
  };
  let worst = 0;
  for (const start of new Set(['', literalPrefix(pattern)])) {
    for (const run of runs) {
      const text = `${start}${run.repeat(Math.ceil(length / run.length))}\u0001`;
      const first = time(text);
      // Repeat a slow measurement, in case the process was preempted.
      worst = Math.max(worst, first > timeLimitMs ? Math.min(first, time(text)) : first);
      if (worst > timeLimitMs) return worst;
    }
  }
  return worst;
}

test('no regular expression is slow on adversarial input', { timeout: 120_000 }, () => {
  const all = new Map(
    [...inSources(), ...inSchemas()].map((entry) => [`${entry.pattern}/${entry.flags}`, entry]),
  );
  expect(all.size).toBeGreaterThan(400);
  const slow: string[] = [];
  for (const { pattern, flags, where } of all.values()) {
    if (Object.hasOwn(shortInputPatterns, pattern)) continue;
    const time = worstMatchTimeMs(pattern, flags);
    if (time > timeLimitMs) slow.push(`${where}: /${pattern}/${flags} took ${Math.round(time)} ms`);
  }
  expect(slow).toEqual([]);
});

test('the timing check detects a quadratic pattern and passes a linear one', { timeout: 60_000 }, () => {
  expect(worstMatchTimeMs('\\s+$', '')).toBeGreaterThan(timeLimitMs);
  expect(worstMatchTimeMs('^x: a*$', '')).toBeLessThan(timeLimitMs);
});
