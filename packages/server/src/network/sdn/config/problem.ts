/** The result of validating the SDN configuration. */

import { msg, type Text } from '@ryokan/api/text.ts';
import type { SdnObject } from '../model.ts';
import { type KindName, kinds } from './kinds.ts';

export interface SdnProblem {
  readonly severity: 'error' | 'warning';
  readonly kind: KindName;
  readonly id: string;
  /** The API parameter to correct. */
  readonly option: string;
  readonly text: Text;
  /** Marks a warning about a mistake that existing files may have, but that an edit must not introduce. */
  readonly refusesEdit?: true;
}

export type Problems = Iterable<SdnProblem>;

export const problemsOf = (kind: KindName, { id }: SdnObject) => ({
  error: (option: string, text: Text): SdnProblem => ({ severity: 'error', kind, id, option, text }),
  mistake: (option: string, text: Text): SdnProblem => ({
    severity: 'warning',
    kind,
    id,
    option,
    text,
    refusesEdit: true,
  }),
  warning: (option: string, text: Text): SdnProblem => ({ severity: 'warning', kind, id, option, text }),
});

export const describeProblem = ({ kind, id, text }: SdnProblem): Text =>
  msg`[sdnConfig.problem] ${kinds[kind].label} '${id}': ${text}`;
export const missingObject = (kind: KindName, id: string): Text =>
  msg`[sdnConfig.missing] sdn ${kinds[kind].label} '${id}' does not exist`;
export const required = (option: string): Text =>
  msg`[sdnConfig.required] the option '${option}' is required`;
export const noEffect = (option: string, needed: string): Text =>
  msg`[sdnConfig.noEffect] '${option}' has no effect without '${needed}'`;
export const outside = (address: string, network: string): Text =>
  msg`[sdnConfig.outside] ${address} is not in subnet ${network}`;
export const overlapping = (own: string, other: string): Text =>
  msg`[sdnConfig.overlap] ${own} overlaps ${other}. Choose other addresses`;
export const peersOrFabric = msg`[sdnConfig.peersOrFabric] set exactly one of 'peers' and 'fabric'`;

/** A value that only one object may use within `scope`. */
export interface Claim {
  readonly kind: KindName;
  readonly id: string;
  readonly option: string;
  readonly scope: string;
  readonly value: string | number | undefined;
}

export function* duplicateClaims(claims: readonly Claim[]): Problems {
  const groups = Map.groupBy(
    claims.filter(({ value }) => value !== undefined),
    ({ scope, value }) => `${scope}\n${value}`,
  );
  for (const group of groups.values())
    for (const claim of group) {
      const other = group.find((candidate) => candidate !== claim);
      if (!other) continue;
      const { kind, id, option, value } = claim;
      const text = msg`[sdnConfig.taken] ${option} ${String(value)} is also used by ${kinds[other.kind].label} '${other.id}'. Choose another value`;
      yield { severity: 'error', kind, id, option, text };
    }
}
