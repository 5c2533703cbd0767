/** Moves services away from nodes that are online but do not start them. */
import { isRunning } from '../placement/load.ts';
import type { ServiceStatus } from '../status.ts';
import { recoveryRank } from './recovery-rank.ts';
import type { RoundView } from './round-view.ts';

export async function moveStalledStarts(view: RoundView): Promise<void> {
  const { services, configuration, nodes, memory } = view;
  const stalledBefore = new Map(memory.stalledSince);
  memory.stalledSince.clear();
  for (const [sid, status] of services.entries()) {
    const config = configuration.services.get(sid);
    const isStarting = status.state === 'started' && !status.running && config?.state === 'started';
    if (isStarting && config.node === status.node && nodes.isOnline(status.node))
      await moveIfStalled(view, sid, status, config.maxRelocate, stalledBefore.get(sid));
  }
}

async function moveIfStalled(
  view: RoundView,
  sid: string,
  status: ServiceStatus,
  maxRelocate: number,
  stalledSince = view.env.now(),
): Promise<void> {
  const { env, services, nodes, placement, memory, options } = view;
  const { node, cmd, maintenance_node } = status;
  const agent = env.agentStatus(node);
  const result = agent?.results[status.uid];
  if (result?.exit_code === 0) return;
  const epoch = env.epoch(sid);
  // Every start begins a new epoch before it runs the guest. While the epoch is that of the recovery, the
  // guest has not run on this node, and it can be taken away without the node's help.
  const isUnstarted = status.unstarted_epoch === epoch;
  const hasObstacle = env.startObstacle?.(sid) !== undefined;
  const isGivenUp = result !== undefined || nodes.isAgentDown(node);
  const isStalled = isUnstarted
    ? isGivenUp || hasObstacle || agent?.state !== 'active'
    : !isGivenUp && hasObstacle && !isRunning(env.load(), sid, node);
  const failed = result ? [...(status.failed_nodes ?? []), node] : status.failed_nodes;
  if (!isStalled || (result && (failed?.length ?? 0) > maxRelocate)) return;
  const target = placement.choose(sid, {
    without: result ? [] : [node],
    failed: failed ?? [],
    rank: recoveryRank(view, sid),
  });
  if (target === undefined) return;
  memory.stalledSince.set(sid, stalledSince);
  if (!isGivenUp && env.now() - stalledSince < options.stallTime) return;
  if (isUnstarted && !(await env.reassign({ sid, from: node, to: target, epoch }))) return;
  env.log('warning', `node '${node}' does not start service '${sid}', trying node '${target}'`);
  memory.stalledSince.delete(sid);
  const details = { cmd, maintenance_node, failed_nodes: failed };
  if (isUnstarted)
    services.change(sid, 'started', { ...details, node: target, unstarted_epoch: env.epoch(sid) });
  else services.change(sid, 'relocate', { ...details, target });
}
