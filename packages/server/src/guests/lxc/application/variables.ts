/** Changes the option `env` of a container. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { distinctVariables, hasLineBreak, variableName } from '@ryokan/api/schema/lxc-formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { everyNodeHas } from '../../../cluster/features.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { withPending } from '../../core/config/config-change.ts';
import type { ConfigChange, GuestConfigFile } from '../../core/config/config-file.ts';

export interface VariableEdits {
  readonly 'env-set'?: readonly string[] | undefined;
  readonly 'env-delete'?: readonly string[] | undefined;
}

export const editsVariables = (edits: VariableEdits): boolean =>
  edits['env-set'] !== undefined || edits['env-delete'] !== undefined;

/** Adds the resulting value of `env` to the change. The edits build on a pending value. */
export function withVariableEdits(
  change: ConfigChange,
  edits: VariableEdits,
  file: GuestConfigFile,
): ConfigChange {
  if (!editsVariables(edits)) return change;
  if ([...Object.keys(change.set), ...change.delete, ...change.revert].includes('env'))
    throw new ParameterError({
      env: msg`[application.editsAndEnv] change either all variables with 'env', or some with 'env-set' and 'env-delete'`,
    });
  const { 'env-set': added = [], 'env-delete': deleted = [] } = edits;
  const present = withPending(file.properties, file.pending).env?.split('\0') ?? [];
  const kept = present.filter((variable) => !deleted.includes(variableName(variable)));
  const env = distinctVariables([...kept, ...added]).join('\0');
  return env === ''
    ? { ...change, delete: [...change.delete, 'env'] }
    : { ...change, set: { ...change.set, env } };
}

/** Throws if a node to which the container could move would not start it. */
export function assertVariablesSupported(store: ConfigStore, env = ''): void {
  const members = hasLineBreak(env) && readMembers(store);
  if (members && !everyNodeHas(members, 'multi-line-variables'))
    throw new ParameterError({
      env: msg`[application.multiLineTooEarly] a value can have several lines only after all nodes have been upgraded`,
    });
}
