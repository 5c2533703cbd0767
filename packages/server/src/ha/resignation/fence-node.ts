/** Implements `ha-manager fence`: makes a node that still sends heartbeats stop its HA guests and release them. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { currentHaState, type HaServices } from '../cluster-state.ts';
import { armFirst } from '../request-checks.ts';

/** A node confirms within three heartbeats. One that resets instead is shown as offline after five seconds. */
const confirmationTimeoutMs = 15_000;

const refusal = (node: string, reason: AnyText): RyokanError =>
  new RyokanError('state', msg`[ha.notFenced] node '${node}' was not fenced: ${reason}`);

/** Returns why stopping the node's guests would be impossible, or would not let any of them start elsewhere. */
function obstacle(services: HaServices, node: string): AnyText | undefined {
  const { env } = services.ha;
  const { members } = services.membership;
  const { nodes, isQuorum } = currentHaState(services);
  const others = nodes.filter(({ name, online }) => online && name !== node);
  if (!env.hasQuorum()) return msg`[ha.noQuorum] this node has no quorum`;
  if (!members || others.every(({ hasResigned, isAgentDown }) => hasResigned || isAgentDown))
    return msg`[ha.fenceNoOthers] no other node could take over its guests`;
  if (env.managerStatus()?.value.disarm) return armFirst;
  if (!env.beatOf(node) || !nodes.some(({ name, online }) => name === node && online))
    return msg`[ha.fenceNoHeartbeats] it sends no heartbeats, so it has no protected guests, or HA fences it by itself. 'ha-manager status' shows what its guests wait for`;
  const { unfreezable = {}, hasGuestsOnNfs } = env.agentStatus(node)?.readiness ?? {};
  const mayReset = hasGuestsOnNfs || Object.values(unfreezable).includes('reset');
  if (mayReset && !isQuorum(others.map(({ name }) => name)))
    return msg`[ha.noQuorumLeft] the other nodes have no quorum without this node`;
  return undefined;
}

/** Resolves when the node has confirmed the order, or has gone silent as in a reset. Throws 'state' otherwise. */
export async function fenceNode(services: HaServices, node: string): Promise<void> {
  const { env } = services.ha;
  if (env.isFenced(node) || env.resignationOf(node) === 'fenced') return;
  const reason = obstacle(services, node);
  if (reason) throw refusal(node, reason);
  if (skipInDryRun(`stops the HA guests of node '${node}', and recovers them on other nodes`)) return;
  const isOffline = () => env.hasQuorum() && env.nodes().some(({ name, online }) => name === node && !online);
  const hasObeyed = async () => {
    if (env.resignationOf(node) === 'fenced' || isOffline()) return true;
    // The order names the node's terms, which can change at any time.
    await env.fences.orderFence(node);
    return false;
  };
  const isConfirmed = await waitUntil(hasObeyed, { intervalMs: 500, timeoutMs: confirmationTimeoutMs });
  await env.fences.cancelFenceOrder(node);
  if (!isConfirmed)
    throw refusal(
      node,
      msg`[ha.fenceUnconfirmed] it has not confirmed the order. Power the node off instead`,
    );
}
