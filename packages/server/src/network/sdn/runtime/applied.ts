/** The SDN state that this node has applied. It is local, so that the node restores its networks without a quorum. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import { reviveTexts } from '@ryokan/api/text.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';
import { systemFile } from '../../../host/system-files.ts';
import { includedFiles } from '../../host/included-files.ts';
import { InterfacesFile } from '../../interfaces-file.ts';
import { mergeParts, type NodePlan } from '../compiler/plan.ts';

export interface AppliedSdn {
  readonly version: number;
  /** Identifies the configuration and the node addresses from which the plan was compiled. */
  readonly digest: string;
  readonly nodeAddresses: readonly string[];
  /** Further addresses of the nodes. They affect only the packet rules, so they are not part of the digest. */
  readonly hostAddresses?: readonly string[];
  readonly plan: NodePlan;
}

export const nothingApplied: AppliedSdn = { version: 0, digest: '', nodeAddresses: [], plan: mergeParts([]) };

const list = Type.Array(Type.Unknown());

/** Located by a folder: the data folder, or that of the trial for a state that is not confirmed yet. */
export const appliedFile = defineStateFile<AppliedSdn, string>({
  path: (folder) => join(folder, 'sdn-applied.json'),
  schema: Type.Object({
    version: Type.Integer(),
    nodeAddresses: list,
    plan: Type.Object({ interfaces: list, vnets: list, peerTraffic: list, problems: list }),
  }),
  // The node compiles the state again from the running configuration.
  onDamage: 'reset',
  mode: 0o600,
});

export function readApplied(folder: string): AppliedSdn {
  const applied = appliedFile.read(folder) ?? nothingApplied;
  const problems = reviveTexts(applied.plan.problems) as NodePlan['problems'];
  return { ...applied, plan: { ...applied.plan, problems } };
}

/** A damaged state reads as empty, but the rules and services of the VNets must stay. */
export const isAppliedDamaged = (folder: string): boolean =>
  existsSync(appliedFile.path(folder)) && appliedFile.read(folder) === undefined;

export const sdnInterfacesPath = (): string => systemFile('network/interfaces.d/sdn');

/** Adds a `source` line for the SDN file to the text of /etc/network/interfaces, unless it is included already. */
export function withSdnSource(text: string): string {
  if (includedFiles(InterfacesFile.parse(text)).has(sdnInterfacesPath())) return text;
  return `${text.trimEnd()}\n\nsource /etc/network/interfaces.d/sdn\n`;
}
