/**
 * Toast notifications. Toasts dismiss themselves: successes after a few seconds and failures after 15
 * seconds. Failures remain visible in the task bar, either as failed tasks or as notices.
 */
import { useSyncExternalStore } from 'react';
import { translate, useT } from '../../i18n/index.ts';
import { Dot, type Tone } from '../badge.tsx';
import { describeError } from './error-notice.tsx';

export interface Toast {
  readonly id: number;
  readonly variant: 'success' | 'danger' | 'warning' | 'info';
  readonly title: string;
  readonly body?: string | undefined;
  readonly link?: { readonly text: string; readonly onClick: () => void };
  /** Overrides the time for which the variant is shown. */
  readonly durationMs?: number;
}

/** A failure that is not associated with a task. */
export interface Notice {
  readonly id: number;
  /** Seconds since the epoch. */
  readonly at: number;
  readonly title: string;
  readonly body: string;
}

const maxToasts = 4;
const maxNotices = 50;
const durationMs: Readonly<Record<Toast['variant'], number>> = {
  success: 5_000,
  info: 8_000,
  warning: 15_000,
  danger: 15_000,
};
const tones: Readonly<Record<Toast['variant'], Tone>> = {
  success: 'good',
  info: 'info',
  warning: 'warn',
  danger: 'bad',
};

let toasts: readonly Toast[] = [];
let notices: readonly Notice[] = [];
let nextId = 1;
const listeners = new Set<() => void>();
const subscribe = (listener: () => void) => {
  listeners.add(listener);
  return () => listeners.delete(listener);
};

function set(next: readonly Toast[]): void {
  toasts = next;
  for (const listener of listeners) listener();
}

export function dismissToast(id: number): void {
  set(toasts.filter((toast) => toast.id !== id));
}

export function clearToasts(): void {
  notices = [];
  set([]);
}

/** Shows a toast and returns its ID. */
export function toast(message: Omit<Toast, 'id'>): number {
  const id = nextId++;
  set([{ ...message, id }, ...toasts].slice(0, maxToasts));
  setTimeout(() => dismissToast(id), message.durationMs ?? durationMs[message.variant]);
  return id;
}

/** Shows a toast for a failed user action, with the reason and any advice, and records it as a notice. */
export function toastError(title: string, error: unknown, link?: Toast['link']): void {
  const { text, advice } = describeError(error, translate);
  const body = [text, advice].filter(Boolean).join('\n');
  notices = [{ id: nextId++, at: Math.floor(Date.now() / 1000), title, body }, ...notices].slice(
    0,
    maxNotices,
  );
  toast({ variant: 'danger', title, body, ...(link ? { link } : {}) });
}

export function useNotices(): readonly Notice[] {
  return useSyncExternalStore(subscribe, () => notices);
}

export function Toasts() {
  const t = useT();
  const list = useSyncExternalStore(subscribe, () => toasts);
  return (
    <section aria-label={t('toast.region')} aria-live="polite">
      <ul className="ry-toasts">
        {list.map((item) => (
          <li key={item.id} className="ry-toast">
            <Dot tone={tones[item.variant]} />
            <div>
              <p className="ry-toast-title">{item.title}</p>
              {item.body ? <p className="ry-toast-body">{item.body}</p> : null}
              {item.link ? (
                <button
                  type="button"
                  className="ry-link"
                  onClick={() => {
                    dismissToast(item.id);
                    item.link?.onClick();
                  }}
                >
                  {item.link.text}
                </button>
              ) : null}
            </div>
            <button
              type="button"
              className="ry-toast-close"
              aria-label={t('action.close')}
              onClick={() => dismissToast(item.id)}
            >
              ×
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}
