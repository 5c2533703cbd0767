/** The uploads of this browser tab. They outlive the dialog and the page that started them. */
import { useSyncExternalStore } from 'react';
import type { SpeedSample } from '../../api/upload.ts';

export interface RunningUpload {
  /** Node and volume ID of the destination. */
  readonly id: string;
  readonly name: string;
  /** Size in bytes. */
  readonly total: number;
  /** An upload cannot be canceled once the node is storing the file. */
  readonly phase: 'sending' | 'storing';
  readonly samples: readonly SpeedSample[];
  readonly cancel: () => void;
}

interface Transfer {
  readonly signal: AbortSignal;
  readonly onProgress: (sent: number) => void;
  readonly onSent: () => void;
}

let uploads: readonly RunningUpload[] = [];
const listeners = new Set<() => void>();
const subscribe = (listener: () => void) => {
  listeners.add(listener);
  return () => listeners.delete(listener);
};
const askBeforeLeaving = (event: Event) => event.preventDefault();

function set(next: readonly RunningUpload[]): void {
  uploads = next;
  if (next.some(({ phase }) => phase === 'sending'))
    window.addEventListener('beforeunload', askBeforeLeaving);
  else window.removeEventListener('beforeunload', askBeforeLeaving);
  for (const listener of listeners) listener();
}

export const useRunningUploads = (): readonly RunningUpload[] =>
  useSyncExternalStore(subscribe, () => uploads);

export function cancelUploads(): void {
  for (const { cancel } of uploads) cancel();
}

/** Lists the upload while `send` runs. Resolves to false if it was canceled. */
export async function runUpload(
  file: Pick<RunningUpload, 'id' | 'name' | 'total'>,
  send: (transfer: Transfer) => Promise<void>,
): Promise<boolean> {
  const controller = new AbortController();
  const update = (change: (upload: RunningUpload) => Partial<RunningUpload>) =>
    set(uploads.map((upload) => (upload.id === file.id ? { ...upload, ...change(upload) } : upload)));
  const sample = (sent: number) => ({ at: performance.now(), sent });
  set([...uploads, { ...file, phase: 'sending', samples: [sample(0)], cancel: () => controller.abort() }]);
  try {
    await send({
      signal: controller.signal,
      onProgress: (sent) => update(({ samples }) => ({ samples: [...samples.slice(-200), sample(sent)] })),
      onSent: () => update(() => ({ phase: 'storing' })),
    });
    return true;
  } catch (error) {
    if (controller.signal.aborted) return false;
    throw error;
  } finally {
    set(uploads.filter(({ id }) => id !== file.id));
  }
}
