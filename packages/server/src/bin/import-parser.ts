/**
 * Entry point of the import parser, which reads one untrusted file, prints the result as JSON lines and
 * exits. It runs in a sandbox that contains only that file (see storage/import/parser-process.ts).
 */

import { readFile } from 'node:fs/promises';
import { decodeText } from '@ryokan/api/decode-text.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { parseOvf } from '../import/ovf.ts';
import { recogniseMachine } from '../import/recognize.ts';
import { longestDocument } from '../import/xml.ts';
import { withImageBytes } from '../storage/images/untrusted-image.ts';
import { checkArchive, openArchive } from '../storage/import/archive.ts';
import { missingEnd } from '../storage/import/image-end.ts';
import { type ParserLine, type ParserQuestion, parserInput } from '../storage/import/parser-process.ts';

/** Writes a line and waits until it is flushed, because the process may exit right afterwards. */
function say(line: ParserLine): Promise<void> {
  return new Promise((resolve) => process.stdout.write(`${JSON.stringify(line)}\n`, () => resolve()));
}

let reported = 0;

function onProgress(fraction: number): void {
  if (fraction - reported < 0.01) return;
  reported = fraction;
  void say({ progress: fraction });
}

async function answerTo(question: ParserQuestion): Promise<unknown> {
  switch (question.ask) {
    case 'archive':
      return checkArchive(parserInput, { ...question, onProgress });
    case 'missing-end':
      return withImageBytes(parserInput, question.range, async (image) => ({
        end: await missingEnd(image, question.format),
      }));
    case 'ova': {
      const { members, descriptor, manifest } = await openArchive(parserInput);
      const machine = recogniseMachine(parseOvf(descriptor));
      return { machine, files: members.map(({ name }) => name), hasManifest: manifest !== undefined };
    }
    case 'ovf': {
      const text = decodeText(await readFile(parserInput));
      if (text.length > longestDocument)
        throw new RyokanError('unsupported', msg('import.descriptorTooLong')`the OVF descriptor is too long`);
      return { machine: recogniseMachine(parseOvf(text)) };
    }
  }
}

try {
  await say({ answer: await answerTo(JSON.parse(process.argv[2] ?? '') as ParserQuestion) });
} catch (error) {
  await say({ problem: textOf(error) });
}
