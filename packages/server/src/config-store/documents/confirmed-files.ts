/**
 * Earlier releases stored certificates and notification templates in /etc/pve and ignored them. An upgrade must not
 * activate such a forgotten file, so it applies only with a confirmation of its content. Saving the file confirms it.
 */
import { randomUUID } from 'node:crypto';
import { catalog } from '../catalog/catalog.ts';
import { configDigest } from '../digest.ts';
import type { ConfigStore, Doc, Write } from '../store.ts';

const confirmationPath = (path: string): string => path.replace(/\/([^/]+)$/, '/.$1.confirmed');

export const isConfirmation = (path: string): boolean =>
  [catalog.certificateConfirmation, catalog.templateConfirmation].some((kind) => kind.match(path));

/** Returns the writes that keep the confirmations in step with `writes`. */
export const confirmationWrites = (writes: readonly Write[]): Write[] =>
  writes.flatMap(({ path, text }) =>
    isConfirmation(confirmationPath(path))
      ? [
          {
            path: confirmationPath(path),
            text: text === null ? null : `${configDigest(text)} ${randomUUID()}\n`,
          },
        ]
      : [],
  );

/** Returns an ID that changes with every save, or undefined if the content is not confirmed. */
export function confirmationOf(store: Pick<ConfigStore, 'get'>, { path, text }: Doc): string | undefined {
  const [digest, id] = store.get(confirmationPath(path))?.text.trim().split(' ') ?? [];
  return digest === configDigest(text) ? id : undefined;
}
