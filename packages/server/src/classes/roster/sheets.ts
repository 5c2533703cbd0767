/** Turns a roster file into sheets of rows. A text file is one sheet without a name. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { RosterEncoding } from '@ryokan/api/schema/pools/roster.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import pLimit from 'p-limit';
import { queryParser } from '../../storage/sources/import/parser-process.ts';
import { decodeRoster } from './decode.ts';
import { cleanRows, type Row } from './row.ts';
import { assertRowCount, readTable } from './table.ts';
import type { WorkbookSheet } from './workbook.ts';

export interface Sheet {
  readonly name?: string;
  /** The rows that are not blank. */
  readonly rows: readonly Row[];
  readonly warning?: Text | undefined;
}

const zipSignature = Buffer.from('PK\x03\x04', 'latin1');
/** OLE (.xls, and encrypted .xlsx), and the XML and HTML formats of Excel. */
const otherWorkbook = /^(?:\xd0\xcf\p{Cc}\xe0|(?:\xef\xbb\xbf)?\s*<(?:\?xml|!doctype|html|table))/iu;
const workbookTimeoutMs = 30_000;
const oneAtATime = pLimit(1);

const unreadableWorkbook = (cause?: unknown) =>
  new RyokanError(
    'parameter',
    msg`[roster.workbook] the workbook cannot be read. Save the list of members as an Excel workbook (.xlsx) without a password, or with the file type 'CSV UTF-8'`,
    { cause },
  );

/** Throws a `RyokanError` if the file cannot be read. */
export async function readSheets(bytes: Uint8Array, encoding: RosterEncoding | undefined): Promise<Sheet[]> {
  const start = Buffer.from(bytes.subarray(0, 1024));
  if (otherWorkbook.test(start.toString('latin1'))) throw unreadableWorkbook();
  if (start.indexOf(zipSignature) !== 0) {
    const { text, warning } = await decodeRoster(bytes, encoding);
    return [{ rows: readTable(text), warning }];
  }
  return (await oneAtATime(() => parseInSandbox(bytes)))
    .map(({ name, rows }) => {
      assertRowCount(rows.length);
      return { name, rows: cleanRows(rows) };
    })
    .filter(({ rows }) => rows.length > 0);
}

/** A small archive can expand to more than the memory of the daemon. */
async function parseInSandbox(bytes: Uint8Array): Promise<WorkbookSheet[]> {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-roster-'));
  const signal = AbortSignal.timeout(workbookTimeoutMs);
  try {
    const file = join(folder, 'roster.xlsx');
    await writeFile(file, bytes);
    return (await queryParser({ ask: 'workbook' }, file, { signal })) as WorkbookSheet[];
  } catch (error) {
    const isSandboxMissing = error instanceof RyokanError && error.text?.id === 'node.noSandbox';
    throw signal.aborted || (error instanceof RyokanError && !isSandboxMissing)
      ? unreadableWorkbook(error)
      : error;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
