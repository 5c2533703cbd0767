/** Parses the XML bodies and the headers of S3 responses. */
import { SaxesParser } from 'saxes';

export interface StoredObject {
  readonly key: string;
  readonly size: number;
  /** Milliseconds since the epoch, if the service reports it. */
  readonly modifiedMs?: number;
  /** Without the quotes. It may be the MD5 of the content, but it may also be the same for different contents. */
  readonly etag?: string;
}

/** Returns a string that changes when the object is replaced, if the service reports an ETag or a time. */
export const versionOf = ({ key, size, etag, modifiedMs }: StoredObject): string =>
  `${key} ${size} ${etag} ${modifiedMs}`;

export interface ListPage {
  readonly objects: StoredObject[];
  /** Continuation token, or undefined on the last page. */
  readonly next: string | undefined;
}

/**
 * Calls `onElement` at the end of each element, with a path such as `Error/Code` and the text. Returns false if
 * the document is not well-formed.
 */
function scanXml(body: Buffer, onElement: (path: string, text: string) => void): boolean {
  const parser = new SaxesParser();
  const path: string[] = [];
  let text = '';
  const append = (part: string) => {
    text += part;
  };
  parser.on('opentag', ({ name }) => {
    path.push(name.slice(name.indexOf(':') + 1));
    text = '';
  });
  parser.on('text', append);
  parser.on('cdata', append);
  parser.on('closetag', () => {
    onElement(path.join('/'), text);
    path.pop();
  });
  try {
    parser.write(body.toString('utf8').trimStart()).close();
    return true;
  } catch {
    return false;
  }
}

/** Parses a response to ListObjectsV2. Returns undefined unless it is complete and well-formed. */
export function parseListPage(body: Buffer): ListPage | undefined {
  const fields = new Map<string, string>();
  const rows: Map<string, string>[] = [];
  let row = new Map<string, string>();
  const isWellFormed = scanXml(body, (path, text) => {
    const [root, name, field, nested] = path.split('/');
    if (root !== 'ListBucketResult' || name === undefined || nested !== undefined) return;
    if (name !== 'Contents') fields.set(name, text.trim());
    else if (field !== undefined) row.set(field, text);
    else {
      rows.push(row);
      row = new Map();
    }
  });
  const next =
    fields.get('IsTruncated') === 'false' ? undefined : (fields.get('NextContinuationToken') ?? '');
  if (!isWellFormed || next === '' || rows.some((entry) => !entry.get('Key'))) return undefined;
  const objects = rows.map((entry) => {
    const modifiedMs = Date.parse(entry.get('LastModified') ?? '');
    const etag = entry.get('ETag')?.replaceAll('"', '').toLowerCase();
    return {
      key: decodeKey(entry.get('Key') ?? ''),
      size: Number(entry.get('Size')),
      ...(Number.isNaN(modifiedMs) ? {} : { modifiedMs }),
      ...(etag === undefined ? {} : { etag }),
    };
  });
  return { objects, next };
}

/** A service that ignores `encoding-type=url` may return a key that is not valid percent-encoding. */
function decodeKey(key: string): string {
  try {
    return decodeURIComponent(key.replaceAll('+', ' '));
  } catch {
    return key;
  }
}

/** Returns empty strings for a body that is not an S3 error, such as the HTML page of a proxy. */
export function parseError(body: Buffer): { readonly code: string; readonly message: string } {
  const error = { code: '', message: '' };
  scanXml(body, (path, text) => {
    if (/(^|\/)Code$/.test(path)) error.code = text.trim();
    if (/(^|\/)Message$/.test(path)) error.message = text.trim().slice(0, 300);
  });
  return error;
}
