/**
 * Entry point of the import parser, which reads one untrusted file, prints the result as JSON lines and
 * exits. It runs in a sandbox that contains only that file (see storage/import/parser-process.ts).
 */

import { readFile } from 'node:fs/promises';
import { decodeText } from '@ryokan/api/decode-text.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { parseOvf } from '../import/ovf.ts';
import { recognizeMachine } from '../import/recognize.ts';
import { maxDescriptorBytes } from '../import/xml.ts';
import { withImageBytes } from '../storage/images/untrusted-image.ts';
import { checkArchive, openArchive } from '../storage/import/archive.ts';
import { detectTruncation } from '../storage/import/image-end.ts';
import { type ParserLine, type ParserRequest, parserInput } from '../storage/import/parser-process.ts';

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

async function handleQuery(query: ParserRequest): Promise<unknown> {
  switch (query.ask) {
    case 'archive':
      return checkArchive(parserInput, { ...query, onProgress });
    case 'missing-end':
      return withImageBytes(parserInput, query.range, async (image) => ({
        end: await detectTruncation(image, query.format),
      }));
    case 'ova': {
      const { members, descriptor, manifest } = await openArchive(parserInput);
      const machine = recognizeMachine(parseOvf(descriptor));
      return { machine, files: members.map(({ name }) => name), hasManifest: manifest !== undefined };
    }
    case 'ovf': {
      const text = decodeText(await readFile(parserInput));
      if (text.length > maxDescriptorBytes)
        throw new RyokanError('unsupported', msg('import.descriptorTooLong')`the OVF descriptor is too long`);
      return { machine: recognizeMachine(parseOvf(text)) };
    }
  }
}

try {
  await writeLine({ answer: await handleQuery(JSON.parse(process.argv[2] ?? '') as ParserRequest) });
} catch (error) {
  await writeLine({ problem: textOf(error) });
}
