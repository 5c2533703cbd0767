/**
 * Parses multipart uploads in the unprivileged gateway and streams the file into DATA/spool. The daemon
 * authorizes the upload before any byte is stored, and takes the file over in a task afterwards. A failed
 * upload leaves nothing in the spool.
 */
import { randomBytes } from 'node:crypto';
import { unlink } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import busboy from 'busboy';
import type { UploadHead } from '../api/request.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import type { DaemonLink, ReplyHead } from './daemon-link.ts';
import type { NodeRelay } from './node-relay.ts';
import { requestHeadOf } from './request-head.ts';
import { relayCall, sendErrorResponse, sendReply } from './response.ts';
import { spoolWriter } from './spool-writer.ts';

export interface UploadContext {
  readonly link: DaemonLink;
  readonly spool: string;
  readonly relay: NodeRelay;
  /** Name of this node. */
  readonly node: string;
}

const uploadPath = /^\/api2\/(?:json|extjs)\/nodes\/([^/?]+)\/storage\/[^/?]+\/upload\/?(?:\?|$)/;
/** Idle timeout for an uploading client, in ms. */
const idleTimeoutMs = 120_000;
/**
 * Timeout in ms for the file part to begin. The fields before it are small, and the client is not
 * authenticated yet.
 */
const fieldsTimeoutMs = 30_000;

export function isUpload(request: IncomingMessage): boolean {
  return (
    request.method === 'POST' &&
    uploadPath.test(request.url ?? '') &&
    /^multipart\/form-data/i.test(request.headers['content-type'] ?? '')
  );
}

export function receiveUpload(
  context: UploadContext,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const node = uploadPath.exec(request.url ?? '')?.[1];
  if (node === context.node || node === 'localhost') return receiveLocalUpload(context, request, response);
  // Ask the daemon to authenticate the caller and resolve the target node.
  context.link.request(requestHeadOf(request), Buffer.alloc(0)).then(
    ({ head }) => {
      if (head.forward) relayCall(context, head.forward, request, response);
      else receiveLocalUpload(context, request, response);
    },
    () => response.destroy(),
  );
}

/** Receives an upload for a storage on this node. */
function receiveLocalUpload(
  context: UploadContext,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const fields: Record<string, string> = {};
  const size = Number(request.headers['content-length'] ?? 0);
  let file: Promise<void> | undefined;
  let responded = false;
  const respond = (head: ReplyHead, body: Buffer) => {
    if (responded) return;
    responded = true;
    sendReply(request, response, head, body);
  };
  const refuse = (status: number, text: AnyText) => {
    if (responded) return;
    responded = true;
    sendErrorResponse(response, status, text);
  };
  const ask = (phase: UploadHead['phase'], more: Record<string, string>) =>
    context.link.request(
      {
        ...requestHeadOf(request),
        contentType: undefined,
        upload: { phase, fields: { ...fields, ...more }, size },
      },
      Buffer.alloc(0),
    );

  let parser: busboy.Busboy;
  try {
    parser = busboy({
      headers: request.headers,
      limits: { files: 1, fields: 16, fieldSize: 4096, parts: 20 },
    });
  } catch {
    return refuse(400, msg`[upload.malformed] the upload is not valid multipart/form-data`);
  }
  request.setTimeout(idleTimeoutMs, () => request.destroy());
  const fieldsTimer = setTimeout(
    () => refuse(408, msg`[upload.timeout] the upload timed out before the file was sent. Try again`),
    fieldsTimeoutMs,
  );
  request.once('close', () => clearTimeout(fieldsTimer));
  parser.on('field', (name, value) => {
    // Only the gateway may set the path of the temporary file.
    if (name !== 'tmpfilename') fields[name] = value;
  });
  parser.on('file', (_name, stream, info) => {
    clearTimeout(fieldsTimer);
    file = receiveFile(stream, info.filename ?? '').catch((error: unknown) => {
      recordUnexpected(error, 'an upload');
      response.destroy();
    });
  });
  parser.on('error', () => refuse(400, msg`[upload.malformed] the upload is not valid multipart/form-data`));
  parser.on('close', () => {
    if (!file) refuse(400, msg`[upload.noFile] the upload does not contain a file`);
  });
  request.pipe(parser);

  async function receiveFile(stream: Readable, fileName: string): Promise<void> {
    stream.pause();
    stream.on('error', () => {});
    fields.filename ??= fileName;
    const begin = await ask('begin', {});
    if (begin.head.status !== 200 || isFailure(begin.body)) {
      respond(begin.head, begin.body);
      // Keep reading until shortly after the response is sent, so that the client sees the response instead
      // of a connection reset. After a failed login, the response is delayed.
      stream.resume();
      response.once('finish', () => setTimeout(() => request.destroy(), 2000).unref());
      return;
    }
    const path = join(context.spool, `pveupload-${randomBytes(16).toString('hex')}`);
    try {
      await store(stream, request, path);
    } catch (error) {
      await unlink(path).catch(() => {});
      refuse(400, textOf(error));
      return;
    }
    const commit = await ask('commit', { tmpfilename: path });
    if (commit.head.status !== 200 || isFailure(commit.body)) await unlink(path).catch(() => {});
    respond(commit.head, commit.body);
  }
}

/** Detects an error in an extjs response, whose HTTP status is always 200. */
const isFailure = (body: Buffer): boolean => body.subarray(0, 12).toString() === '{"success":0';

const aborted = () =>
  new RyokanError('failed', msg`[upload.aborted] the upload was aborted before the file was complete`);

/** Streams a file part to disk. Rejects if the client aborts the upload. */
function store(stream: Readable, request: IncomingMessage, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const out = spoolWriter(path);
    const fail = (error: Error) => {
      stream.unpipe(out);
      stream.resume();
      out.destroy();
      out.once('close', () => reject(error));
    };
    // `close` without `complete` means that the connection dropped before the whole body arrived.
    const onClose = () => {
      if (!request.complete) fail(aborted());
    };
    // The part may have failed while the daemon was checking the request, and then emits no further event.
    if (stream.destroyed || (request.destroyed && !request.complete)) return fail(aborted());
    request.once('close', onClose);
    // Fires if the body is complete but its file part is unterminated.
    stream.once('error', fail);
    out.once('error', (error: NodeJS.ErrnoException) =>
      fail(
        error.code === 'ENOSPC'
          ? new RyokanError(
              'no-space',
              msg`[upload.noSpace] the node has no space left for the upload. Free up space in the data folder of the node`,
            )
          : error,
      ),
    );
    out.once('finish', () => {
      request.off('close', onClose);
      resolve();
    });
    stream.pipe(out);
  });
}
