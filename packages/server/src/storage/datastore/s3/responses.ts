/** Parses the XML bodies and the headers of S3 responses. */
import type { IncomingHttpHeaders } from 'node:http';
import { SaxesParser } from 'saxes';

export interface StoredObject {
  readonly key: string;
  readonly size: number;
  /** Milliseconds since the epoch, if the service reports it. */
  readonly modifiedMs?: number;
  /** Without the quotes. It may be the MD5 of the content, but it may also be the same for different contents. */
  readonly etag?: string;
  /** The storage class, if it is one from which the object cannot be read at once. */
  readonly archiveClass?: string;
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
    const storageClass = entry.get('StorageClass')?.trim() ?? '';
    return {
      key: decodeKey(entry.get('Key') ?? ''),
      size: Number(entry.get('Size')),
      ...(Number.isNaN(modifiedMs) ? {} : { modifiedMs }),
      ...(etag === undefined ? {} : { etag }),
      ...(isArchiveClass(storageClass) ? { archiveClass: storageClass } : {}),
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

/** Objects in these classes must be restored before they can be read. GLACIER_IR has instant access. */
export const isArchiveClass = (name: string): boolean => name === 'GLACIER' || name === 'DEEP_ARCHIVE';

/** Returns the archive class, or the archive tier of Intelligent-Tiering, from the response to a HEAD request. */
export function archiveClassOf(headers: IncomingHttpHeaders): string | undefined {
  const storageClass = String(headers['x-amz-storage-class']);
  return isArchiveClass(storageClass) ? storageClass : headers['x-amz-archive-status']?.toString();
}

export interface LifecycleRule {
  id: string;
  isEnabled: boolean;
  prefix: string;
  needsTag: boolean;
  expiresCurrent: boolean;
  expiresNoncurrent: boolean;
  /** The storage classes to which current objects move. */
  transitions: string[];
}

const emptyRule = (): LifecycleRule => ({
  id: '',
  isEnabled: false,
  prefix: '',
  needsTag: false,
  expiresCurrent: false,
  expiresNoncurrent: false,
  transitions: [],
});

/** Parses a response to GetBucketLifecycleConfiguration. Returns undefined if it does not show which rules exist. */
export function parseLifecycle(body: Buffer): LifecycleRule[] | undefined {
  if (parseError(body).code === 'NoSuchLifecycleConfiguration') return [];
  const rules: LifecycleRule[] = [];
  let rule = emptyRule();
  let isConfiguration = false;
  const isWellFormed = scanXml(body, (path, text) => {
    const [root = '', name, ...rest] = path.split('/');
    isConfiguration = root.endsWith('LifecycleConfiguration');
    if (name !== 'Rule') return;
    const field = rest.join('/').replace(/^Filter\/(And\/)?/, '');
    if (field === 'ID') rule.id = text.trim();
    else if (field === 'Status') rule.isEnabled = text.trim() === 'Enabled';
    else if (field === 'Prefix') rule.prefix ||= text;
    else if (field === 'Tag/Key') rule.needsTag ||= text !== '';
    else if (field === 'Expiration/Days') rule.expiresCurrent ||= Number(text) > 0;
    else if (field === 'Expiration/Date') rule.expiresCurrent ||= Date.parse(text.trim()) > 0;
    else if (field.startsWith('NoncurrentVersionExpiration/')) rule.expiresNoncurrent ||= Number(text) > 0;
    else if (field === 'Transition/StorageClass') rule.transitions.push(text.trim());
    else if (rest.length === 0) {
      rules.push(rule);
      rule = emptyRule();
    }
  });
  return isWellFormed && isConfiguration ? rules : undefined;
}

/** Parses a response to GetBucketVersioning. Returns undefined if it does not show whether versioning is enabled. */
export function parseVersioning(body: Buffer): boolean | undefined {
  let isEnabled: boolean | undefined;
  const isWellFormed = scanXml(body, (path, text) => {
    if (path === 'VersioningConfiguration/Status') isEnabled = text.trim() === 'Enabled';
    if (path === 'VersioningConfiguration') isEnabled ??= false;
  });
  return isWellFormed ? isEnabled : undefined;
}
