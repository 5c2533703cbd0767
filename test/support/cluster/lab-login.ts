/** Logs in to a lab node without a password. */
import type { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { ApiSession } from '../node/api-session.ts';

/** Returns the headers of a session of root@pam, which all nodes of the cluster accept. */
export async function rootHeaders(node: Pick<LabNode, 'url' | 'cli'>): Promise<Record<string, string>> {
  const link = await node.cli(['pvesh', 'create', '/access/login-link', '--output-format', 'json']);
  const { code } = JSON.parse(link) as { code: string };
  const anonymous = new ApiSession(node.url ?? '', {});
  const login = await anonymous
    .call<{ ticket: string; CSRFPreventionToken: string }>('POST', '/access/login-link/redeem', { code })
    .finally(() => anonymous.close());
  return { Cookie: `PVEAuthCookie=${login.ticket}`, CSRFPreventionToken: login.CSRFPreventionToken };
}
