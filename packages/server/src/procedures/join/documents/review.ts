/** Shows what a join does to each document of the node, and saves those that it does not keep. */
import { dirname, join } from 'node:path';
import { msg, type Text } from '@ryokan/api/text.ts';
import { identifyDocument } from '../../../config-store/catalog/catalog.ts';
import { bytesOfText } from '../../../config-store/documents/file-content.ts';
import { ensureDir, writeFileAtomic } from '../../../host/files.ts';
import type { Renames } from '../join-plan.ts';
import type { Parts } from '../merged-documents.ts';
import type { Documents } from '../plan-parts.ts';
import { joinActionOf } from './rules.ts';

/** Paths by what happens to them. */
export type JoinReview = Record<'keep' | 'merge' | 'replace', string[]>;

export function reviewJoin(parts: Parts, renames: Renames): JoinReview {
  const review: JoinReview = { keep: [], merge: [], replace: [] };
  for (const doc of parts.own.list('')) {
    const { kind } = identifyDocument(doc.path);
    const action = joinActionOf(doc, parts, renames);
    if (action === 'discard' || kind?.file === 'hidden') continue;
    review[action].push(doc.path);
  }
  return review;
}

export const describeReview = ({ keep, merge, replace }: JoinReview): Text[] => [
  ...(keep.length > 0 ? [msg`[join.kept] Kept: ${keep.join(', ')}`] : []),
  ...(merge.length > 0 ? [msg`[join.merged] Merged with the cluster's: ${merge.join(', ')}`] : []),
  ...(replace.length > 0
    ? [msg`[join.replaced] Replaced by the cluster's, and saved on this node: ${replace.join(', ')}`]
    : []),
];

/** Returns the new folder. Merged documents are saved too, because the cluster's entries win over the node's. */
export async function saveReplaced(
  root: string,
  own: Documents,
  { merge, replace }: JoinReview,
): Promise<string> {
  const folder = join(root, 'before-join', new Date().toISOString().replace(/[-:.]/g, ''));
  await ensureDir(folder, { mode: 0o700 });
  for (const path of [...merge, ...replace]) {
    const file = join(folder, join('/', path));
    await ensureDir(dirname(file), { mode: 0o700 });
    await writeFileAtomic(file, bytesOfText(own.get(path)?.text ?? ''), { mode: 0o600 });
  }
  return folder;
}
