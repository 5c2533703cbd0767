/**
 * The program `cli.cjs`. It runs the bundle of main.ts with V8's code cache from the build, which saves parsing it. V8
 * ignores a cache of another version of Node.js.
 */
import { readFileSync } from 'node:fs';
import { Script } from 'node:vm';

declare const __dirname: string;

/** V8 compares only the length of the source, so both files begin with the same line, which has its hash. */
function readCache(source: string): Buffer | undefined {
  const firstLine = source.slice(0, source.indexOf('\n') + 1);
  try {
    const bytes = readFileSync(`${__dirname}/cli-main.cache`);
    return bytes.toString('utf8', 0, firstLine.length) === firstLine
      ? bytes.subarray(firstLine.length)
      : undefined;
  } catch {
    return undefined;
  }
}

const filename = `${__dirname}/cli-main.js`;
const source = readFileSync(filename, 'utf8');
new Script(source, { filename, cachedData: readCache(source) }).runInThisContext()(require, __dirname);
