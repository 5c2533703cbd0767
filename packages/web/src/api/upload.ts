/** Uploads a file and reports progress. Uses XMLHttpRequest because fetch does not report upload progress. */
import { ApiError, apiError, fillPath } from '@ryokan/api/client.ts';
import { storageUpload } from '@ryokan/api/methods/storage/uploads.ts';
import { session } from './session.ts';

export interface UploadRequest {
  readonly node: string;
  readonly storage: string;
  readonly content: 'iso' | 'vztmpl' | 'import';
  readonly file: File;
  readonly filename: string;
  readonly checksum?: string;
  readonly algorithm?: string;
  readonly onProgress: (sent: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Resolves with the UPID of the task that stores the file. Rejects with an `ApiError`, or with an
 * `AbortError` if the upload is canceled.
 */
export function upload(request: UploadRequest): Promise<string> {
  const { path } = fillPath(storageUpload.path, { node: request.node, storage: request.storage });
  const form = new FormData();
  form.append('content', request.content);
  if (request.checksum && request.algorithm) {
    form.append('checksum', request.checksum.trim().toLowerCase());
    form.append('checksum-algorithm', request.algorithm);
  }
  // The file must be the last field, because the server needs the destination before it receives the data.
  form.append('filename', request.file, request.filename);
  return new Promise((resolve, reject) => {
    const http = new XMLHttpRequest();
    http.open('POST', `/api2/json${path}`);
    http.setRequestHeader('CSRFPreventionToken', session()?.csrf ?? '');
    http.upload.onprogress = (event) => request.onProgress(event.loaded);
    http.onload = () => {
      if (http.status >= 200 && http.status < 300) resolve(upidOf(http.responseText));
      else reject(apiError(http.status, http.statusText, http.responseText));
    };
    http.onerror = () => reject(new ApiError(0, 'The connection broke during the upload.'));
    http.onabort = () => reject(new DOMException('upload cancelled', 'AbortError'));
    request.signal.addEventListener('abort', () => http.abort());
    http.send(form);
  });
}

function upidOf(body: string): string {
  try {
    return String((JSON.parse(body) as { data?: unknown } | null)?.data ?? '');
  } catch {
    return '';
  }
}

export interface SpeedSample {
  /** Timestamp in milliseconds. */
  readonly at: number;
  readonly sent: number;
}

/**
 * Returns the recent speed in bytes per second and the remaining time in seconds, or undefined if there is
 * not enough data yet.
 */
export function estimateUploadSpeed(
  samples: readonly SpeedSample[],
  total: number,
): { speed: number; left: number } | undefined {
  const last = samples.at(-1);
  const first = samples.find((sample) => last && last.at - sample.at <= 5_000);
  if (!last || !first || last.at - first.at < 500) return undefined;
  const speed = ((last.sent - first.sent) * 1000) / (last.at - first.at);
  return speed > 0 ? { speed, left: (total - last.sent) / speed } : undefined;
}
