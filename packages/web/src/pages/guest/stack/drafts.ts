/**
 * Remembers Compose files that were sent but have not been applied, because their dialog may be closed before the
 * task fails. They can contain passwords, so they are only in the query cache, which a logout clears.
 */
import { queryClient } from '../../../api/query.ts';

export interface ProjectTexts {
  readonly compose: string;
  readonly env: string;
}

/** The VMID of a stack, or 'new' for the launch form. */
export type DraftOwner = number | 'new';

const prefix = 'stack-draft';
queryClient.setQueryDefaults([prefix], { gcTime: Number.POSITIVE_INFINITY });

export const draftOf = (owner: DraftOwner) => queryClient.getQueryData<ProjectTexts>([prefix, { owner }]);

export const keepDraft = (owner: DraftOwner, texts: ProjectTexts): void =>
  void queryClient.setQueryData([prefix, { owner }], texts);

export const forgetDraft = (owner: DraftOwner): void =>
  queryClient.removeQueries({ queryKey: [prefix, { owner }] });
