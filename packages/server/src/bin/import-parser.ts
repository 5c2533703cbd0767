/**
 * Entry point of the import parser, which reads one untrusted file, prints the result as JSON lines and
 * exits. It runs in a sandbox that contains only that file (see storage/sources/import/parser-process.ts).
 */

import { textOf } from '@ryokan/api/errors.ts';
import { handleQuery } from '../import/parser-queries.ts';
import type { ParserLine, ParserRequest } from '../storage/sources/import/parser-process.ts';

/** Writes a line and waits until it is flushed, because the process may exit right afterwards. */
function writeLine(line: ParserLine): Promise<void> {
  return new Promise((resolve) => process.stdout.write(`${JSON.stringify(line)}\n`, () => resolve()));
}

let reported = 0;

function onProgress(fraction: number): void {
  if (fraction - reported < 0.01) return;
  reported = fraction;
  void writeLine({ progress: fraction });
}

/** Even with every character escaped, a piece stays below the line length that `run` accepts. */
const pieceLength = 8192;

try {
  const answer = JSON.stringify(
    await handleQuery(JSON.parse(process.argv[2] ?? '') as ParserRequest, onProgress),
  );
  for (let at = 0; at < answer.length; at += pieceLength)
    await writeLine({ piece: answer.slice(at, at + pieceLength) });
  await writeLine({ done: true });
} catch (error) {
  await writeLine({ problem: textOf(error) });
}
