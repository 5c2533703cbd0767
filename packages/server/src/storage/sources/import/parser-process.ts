/**
 * Client for the parser process, which reads archives and descriptors in a sandbox (see import-parser.ts).
 * Each request gets a new process, so that one untrusted file cannot affect the next.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type ImportableFormat, isPlainFileName } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, textFromWire, type WireText } from '@ryokan/api/text.ts';
import { installedPath } from '../../../host/install-layout.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import { nodeMounts, sandboxed, sandboxNode } from '../../../host/process/sandbox.ts';
import type { ByteRange } from '../../images/untrusted-image.ts';
import type { TarMember } from './tar-index.ts';

/**
 * A request to verify an archive, detect the format or the truncation of a disk image, read the VM description
 * from an OVA or OVF, or read the cells of a roster's workbook.
 */
export type ParserRequest =
  | { readonly ask: 'archive'; readonly only?: string }
  | { readonly ask: 'missing-end'; readonly format: ImportableFormat; readonly range?: ByteRange }
  | { readonly ask: 'format'; readonly name: string; readonly range?: ByteRange }
  | { readonly ask: 'ova' }
  | { readonly ask: 'ovf' }
  | { readonly ask: 'workbook' };

/** One JSON line of parser output. The pieces add up to the answer in JSON. The last line is `done` or `problem`. */
export type ParserLine =
  | { readonly progress: number }
  | { readonly piece: string }
  | { readonly done: true }
  | { readonly problem: AnyText | WireText };

/** Path of the input file inside the sandbox. */
export const parserInput = '/input';

export interface ParserOptions {
  readonly signal?: AbortSignal;
  /** Called with the fraction completed, from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
}

const maxAnswerLength = 8 * 1024 * 1024;

const script = installedPath('import-parser.js');

/**
 * Runs the parser and returns its response, which the caller must validate. Rejects with the problem that the
 * parser found in the file.
 */
export async function queryParser(
  request: ParserRequest,
  path: string,
  { signal, onProgress }: ParserOptions = {},
): Promise<unknown> {
  const read = { ...nodeMounts(), '/program/parser.mjs': script, [parserInput]: path };
  const command = await sandboxed({ read }, sandboxNode, [
    ...['--max-old-space-size=256', '/program/parser.mjs', JSON.stringify(request)],
  ]);
  let last: ParserLine | undefined;
  let answer = '';
  const onLine = (line: string, stream: 'stdout' | 'stderr') => {
    if (stream === 'stderr') return;
    last = parseObject(line) as ParserLine | undefined;
    if (last && 'piece' in last && answer.length <= maxAnswerLength) answer += last.piece;
    if (last && 'progress' in last) onProgress?.(Math.min(1, Math.max(0, Number(last.progress) || 0)));
  };
  try {
    await run(command.program, command.args, {
      ...(signal ? { signal, waitForExitOnAbort: true } : {}),
      onLine,
    });
  } catch (error) {
    if (!(error instanceof ExecError) || signal?.aborted) throw error;
    // If the dynamic loader or bubblewrap has failed, the parser never read the file.
    if (error.code === 127 || error.stderr.startsWith('bwrap:')) throw error;
    throw new RyokanError('unsupported', unreadable, {
      cause: error,
    });
  }
  const end = last as ParserLine | undefined;
  const parsed = end && 'done' in end ? parseObject(answer) : undefined;
  if (parsed) return parsed;
  throw new RyokanError('unsupported', end && 'problem' in end ? problemText(end.problem) : unreadable);
}

const unreadable = msg`[import.parserFailed] the file could not be read as OVA or OVF`;

/**
 * Converts a parser problem to an error message of limited length, because the text may come from the
 * untrusted file.
 */
function problemText(problem: unknown): AnyText {
  const text = textFromWire(problem);
  return text && JSON.stringify(text).length <= 2000 ? text : String(text ?? problem).slice(0, 500);
}

/** Parses output of the parser. Returns undefined if it is not a JSON object. */
function parseObject(json: string): object | undefined {
  try {
    const value: unknown = JSON.parse(json);
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Verifies a whole OVA or one of its members, and returns the member list. */
export async function inspectArchive(
  path: string,
  size: number,
  options: ParserOptions & { readonly only?: string } = {},
): Promise<TarMember[]> {
  const { only, ...rest } = options;
  const request = { ask: 'archive', ...(only === undefined ? {} : { only }) } as const;
  const { members } = (await queryParser(request, path, rest)) as { members?: unknown };
  if (!Array.isArray(members)) throw new Error('the parser gave no list of members');
  return members.map((member) => checkedMember(member as Partial<TarMember>, size));
}

/**
 * Validates a member reported by the parser. The input may have compromised the parser, and these values are
 * used as file offsets.
 */
export function checkedMember({ name, offset, size }: Partial<TarMember>, fileSize: number): TarMember {
  const isNonNegativeInteger = (value: number | undefined): value is number =>
    Number.isSafeInteger(value) && Number(value) >= 0;
  if (
    typeof name !== 'string' ||
    !isPlainFileName(name) ||
    !isNonNegativeInteger(offset) ||
    !isNonNegativeInteger(size) ||
    offset + size > fileSize
  ) {
    throw new Error('the parser gave a member that cannot be');
  }
  return { name, offset, size };
}
