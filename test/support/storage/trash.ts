/** Empties the trash, so that a test can check that nothing else is left on a storage. */
import type { ResultOf } from '../../../packages/api/src/method.ts';
import type { trashList } from '../../../packages/api/src/methods/storage/trash.ts';

export type TrashRow = ResultOf<typeof trashList>[number];

interface Session {
  get(path: string): Promise<unknown>;
  run(verb: 'DELETE', path: string): Promise<unknown>;
}

/** Deletes through the API, so a volume that no entry records stays, and shows as a leak. */
export async function emptyTrash(session: Session): Promise<void> {
  for (const { node, id } of ((await session.get('/cluster/trash')) as TrashRow[]).reverse())
    await session.run('DELETE', `/nodes/${node}/trash/${id}`);
}
