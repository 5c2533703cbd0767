/**
 * Determines whether a node can run a guest that belongs to another node. Recovery, HA migration, the failure
 * forecast and the protection status all use this one check, so that they cannot contradict each other. It
 * never blocks: it reads only the config and what the node's agent has reported.
 */

import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import { unconfirmedRestoreReason } from '../cluster/unconfirmed-nodes.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { loadGuest } from '../guests/guest.ts';
import { compare } from '../placement/compare.ts';
import type { NodeFacts } from '../placement/facts.ts';
import { factsOf } from '../placement/facts.ts';
import type { MoveKind } from '../placement/requirements.ts';
import { requirementsOf, storageProbes } from '../placement/requirements.ts';
import { permanentLockReason } from './failover-locks.ts';
import type { NodeReadiness } from './status.ts';

type PreflightServices = Pick<GuestServices, 'store' | 'storage' | 'paths'>;

export interface Target {
  readonly node: string;
  readonly isAgentDown: boolean;
  /** Undefined if the node has not reported yet. */
  readonly readiness: NodeReadiness | undefined;
}

/** Returns why the target cannot run the guest, or undefined if no reason is known. */
export function preflight(
  services: PreflightServices,
  vmid: number,
  target: Target,
  kind: Extract<MoveKind, 'migration' | 'recovery'>,
): AnyText | undefined {
  const owner = guestOwner(services.store, vmid);
  if (!owner || owner.node === target.node) return undefined;
  try {
    const guest = loadGuest(services, vmid);
    return (
      unconfirmedRestoreReason(services.store) ??
      permanentLockReason(guest) ??
      compare(requirementsOf(services, guest, kind), publishedFacts(services, target)).unmet[0]?.reason
    );
  } catch (error) {
    return textOf(error);
  }
}

/**
 * Returns why a guest's own node cannot start it at present. Only causes that can end without a change of
 * the guest's config count. For any other cause, the start is attempted and fails with its own message.
 */
export function startObstacle(
  services: PreflightServices,
  vmid: number,
  { node, readiness }: Target,
): AnyText | undefined {
  const restoreReason = unconfirmedRestoreReason(services.store);
  if (restoreReason || !readiness) return restoreReason;
  try {
    return (
      textIn(readiness, 'problem') ??
      compare(storageProbes(loadGuest(services, vmid)), factsOf(services, node, readiness)).unmet[0]?.reason
    );
  } catch {
    return undefined;
  }
}

function publishedFacts(services: PreflightServices, { node, isAgentDown, readiness }: Target): NodeFacts {
  const haProblem = isAgentDown
    ? msg`[ha.agentDown] the HA agent of node '${node}' does not respond`
    : textIn(readiness ?? {}, 'problem');
  return factsOf(services, node, { ...readiness, haProblem });
}
