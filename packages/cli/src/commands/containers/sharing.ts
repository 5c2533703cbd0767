/** Decides whether root's environment, which may hold secrets of the node, can be passed to a container. */
import type { Session } from '../../session.ts';

interface Holder {
  readonly userid: string;
  readonly privs: string;
}

async function holdersOf(session: Session, path: string): Promise<Map<string, string[]>> {
  const { data } = await session.api.call('GET', '/access/permissions/who', { path });
  return new Map((data as Holder[]).map(({ userid, privs }) => [userid, privs.split(',')]));
}

const isBeyondAudit = (privilege: string): boolean =>
  privilege.startsWith('VM.') && !privilege.endsWith('.Audit');

/**
 * Returns true if a user or API token who does not administer the cluster can do more than view the container.
 * Disabled users count, because programs that they have installed still run.
 */
export async function hasOrdinaryUser(session: Session, vmid: string): Promise<boolean> {
  const [ofContainer, ofCluster] = await Promise.all([
    holdersOf(session, `/vms/${vmid}`),
    holdersOf(session, '/'),
  ]);
  const isAdministrator = (userid: string) =>
    ['Sys.Modify', 'Permissions.Modify'].every((privilege) => ofCluster.get(userid)?.includes(privilege));
  return [...ofContainer].some(
    ([userid, privileges]) => privileges.some(isBeyondAudit) && !isAdministrator(userid),
  );
}
