/** Answers the queries of the import parser. Runs only in its sandbox, because the input is untrusted. */
import { readFile } from 'node:fs/promises';
import { decodeText } from '@ryokan/api/decode-text.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readWorkbook } from '../classes/roster/workbook.ts';
import { imageFormatOf, withImageBytes } from '../storage/images/untrusted-image.ts';
import { checkArchive, openArchive } from '../storage/sources/import/archive.ts';
import { detectTruncation } from '../storage/sources/import/image-end.ts';
import { type ParserRequest, parserInput } from '../storage/sources/import/parser-process.ts';
import { maxDescriptorBytes } from '../storage/sources/import/xml.ts';
import { parseOvf } from './ovf.ts';
import { recognizeMachine } from './recognize.ts';

export async function handleQuery(
  query: ParserRequest,
  onProgress: (fraction: number) => void,
): Promise<unknown> {
  switch (query.ask) {
    case 'archive':
      return checkArchive(parserInput, { ...query, onProgress });
    case 'format':
      return { format: await imageFormatOf(query.name, parserInput, query.range) };
    case 'missing-end':
      return withImageBytes(parserInput, query.range, async (image) => ({
        end: await detectTruncation(image, query.format),
      }));
    case 'workbook':
      return readWorkbook(await readFile(parserInput));
    case 'ova': {
      const { members, descriptor, manifest } = await openArchive(parserInput);
      const machine = recognizeMachine(parseOvf(descriptor));
      return { machine, members, hasManifest: manifest !== undefined };
    }
    case 'ovf': {
      const text = decodeText(await readFile(parserInput));
      if (text.length > maxDescriptorBytes)
        throw new RyokanError('unsupported', msg`[import.descriptorTooLong] the OVF descriptor is too long`);
      return { machine: recognizeMachine(parseOvf(text)) };
    }
  }
}
