/**
 * Serves the Web UI files from memory. Each file and compressed variant is loaded on its first
 * request. Unknown paths return index.html to support client-side routing. Files under assets/ have a content
 * hash in their name, so browsers may cache them indefinitely. The manual is under manual/.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { extname, join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';

/** Minimum file size for compression, in bytes. Smaller files already fit in one packet. */
const minCompressBytes = 1024;

type Encoding = 'br' | 'gzip';

/**
 * Encodings in order of preference, each with the extension of the precompressed file that the build writes.
 */
const encodings: readonly (readonly [Encoding, string])[] = [
  ['br', '.br'],
  ['gzip', '.gz'],
];

interface StaticFile {
  readonly path: string;
  readonly bytes: Buffer;
  /** Compressed variants by content encoding. The value is undefined if a variant is unavailable. */
  readonly variants: Map<Encoding, Buffer | undefined>;
  readonly type: string;
  readonly etag: string;
}

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html;charset=UTF-8',
  '.js': 'text/javascript;charset=UTF-8',
  '.css': 'text/css;charset=UTF-8',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.webp': 'image/webp',
  '.ico': 'image/x-icon',
  '.json': 'application/json;charset=UTF-8',
  '.woff2': 'font/woff2',
  '.txt': 'text/plain;charset=UTF-8',
  '.ps1': 'text/plain;charset=UTF-8',
  '.yml': 'text/plain;charset=UTF-8',
  '.webmanifest': 'application/manifest+json',
};

const securityHeaders: Readonly<Record<string, string>> = {
  'Content-Security-Policy':
    // Guest mouse cursors are loaded from data: URLs.
    "default-src 'self'; img-src 'self' data: blob:; frame-ancestors 'none'; base-uri 'self'; form-action 'self'; object-src 'none'",
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
  'Referrer-Policy': 'no-referrer',
};

export class StaticFiles {
  /** Maps URL paths to file paths. No other file is served. */
  private readonly paths = new Map<string, string>();
  private readonly files = new Map<string, StaticFile>();

  /**
   * `folder` is the node's own copy, which an upgrade does not change. If it does not exist, the server responds with a
   * hint on how to build the Web UI.
   */
  constructor(folder: string) {
    for (const path of listFilesRecursively(folder)) this.paths.set(`/${relative(folder, path)}`, path);
  }

  private load(urlPath: string): StaticFile | undefined {
    const path = this.paths.get(urlPath);
    if (path !== undefined && !this.files.has(urlPath)) {
      const bytes = readFileSync(path);
      const type = types[extname(path)] ?? 'application/octet-stream';
      const etag = `"${createHash('sha256').update(bytes).digest('base64url').slice(0, 22)}"`;
      this.files.set(urlPath, { path, bytes, variants: new Map(), type, etag });
    }
    return this.files.get(urlPath);
  }

  serve(request: IncomingMessage, response: ServerResponse): void {
    const path = (request.url ?? '/').split('?')[0] ?? '/';
    const asset = path.startsWith('/assets/');
    const isRoute = !asset && !/^\/manual(?:\/|$)/.test(path);
    const file =
      this.load(path.replace(/^\/manual\/?$/, '/manual/index.html')) ??
      (isRoute ? this.load('/index.html') : undefined);
    if (!file)
      return notFound(response, isRoute ? 'the Web UI is not built: run ./ryokan up' : 'no such file');
    const headers: Record<string, string> = {
      ...securityHeaders,
      'Content-Type': file.type,
      ETag: file.etag,
      Vary: 'Accept-Encoding',
      'Cache-Control': asset ? 'public, max-age=31536000, immutable' : 'no-cache',
    };
    if (request.headers['if-none-match'] === file.etag) {
      response.writeHead(304, headers).end();
      return;
    }
    const body = this.encoded(file, request, headers);
    headers['Content-Length'] = String(body.length);
    response.writeHead(200, headers).end(body);
  }

  /** Returns the smallest variant that the browser accepts and sets Content-Encoding in `headers`. */
  private encoded(file: StaticFile, request: IncomingMessage, headers: Record<string, string>): Buffer {
    if (file.bytes.length < minCompressBytes) return file.bytes;
    const accepted = request.headers['accept-encoding'] ?? '';
    for (const [name, extension] of encodings) {
      const variant = new RegExp(`\\b${name}\\b`).test(accepted)
        ? compressedVariant(file, name, extension)
        : undefined;
      if (!variant) continue;
      headers['Content-Encoding'] = name;
      return variant;
    }
    return file.bytes;
  }
}

function compressedVariant(file: StaticFile, name: Encoding, extension: string): Buffer | undefined {
  if (!file.variants.has(name)) {
    const built = readIfPresent(file.path + extension);
    const canCompress = name === 'gzip' && file.type.startsWith('text/');
    file.variants.set(name, built ?? (canCompress ? gzipSync(file.bytes, { level: 9 }) : undefined));
  }
  return file.variants.get(name);
}

function listFilesRecursively(folder: string): string[] {
  try {
    return readdirSync(folder, { withFileTypes: true, recursive: true })
      .filter((entry) => entry.isFile() && !/\.(gz|br)$/.test(entry.name))
      .map((entry) => join(entry.parentPath, entry.name));
  } catch {
    return [];
  }
}

function notFound(response: ServerResponse, text: string): void {
  response
    .writeHead(404, { ...securityHeaders, 'Content-Type': 'text/plain;charset=UTF-8' })
    .end(`${text}\n`);
}

function readIfPresent(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch {
    return undefined;
  }
}
