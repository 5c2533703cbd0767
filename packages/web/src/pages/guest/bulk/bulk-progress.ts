/** The state of a bulk action, as dialogs show it. */
import type { Guest } from '../../../api/rows.ts';

export type ResultRow = Result & { readonly guest: Guest };

export interface Result {
  readonly state: 'waiting' | 'running' | 'done' | 'warned' | 'failed' | 'unknown';
  readonly reason?: string;
  readonly upid?: string;
}

export interface BulkProgress {
  readonly operation: { readonly name: string };
  readonly rows: readonly ResultRow[];
  subscribe(listener: () => void): () => void;
  /** Returns the overall result, or the progress while guests are pending. */
  summary(): { variant: 'info' | 'danger' | 'warning' | 'success'; title: string };
}
