/** Recognizes and refuses the nodes that run a release before the previous one. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { NodeAddress } from '../host/net/peer-https-agent.ts';
import type { retiredFlags } from './features.ts';
import type { Member, Members } from './members-document.ts';
import { requestNode } from './rpc/node-request.ts';

export const oldestRelease = '0.3.0';
/** The last flag that `oldestRelease` has added. */
const oldestReleaseFlag: keyof typeof retiredFlags = 'ci-instance';
/** The `apiversion` that a joining node states. Releases 0.2.0 and 0.3.0 both state 3. */
export const applicantApiVersion = 4;
const probeTimeoutMs = 5000;

/**
 * Returns whether the node ran an unsupported release when it last had a quorum. A node that has just joined has not
 * published its flags yet, and was checked at its admission.
 */
export const isUnsupported = ({ features }: Pick<Member, 'features'> = {}): boolean =>
  features !== undefined && !features.includes(oldestReleaseFlag);

export const unsupportedNodes = ({ nodes }: Pick<Members, 'nodes'>): string[] =>
  Object.keys(nodes).filter((name) => isUnsupported(nodes[name]));

export const unsupportedText = (names: readonly string[]): Text =>
  msg`[cluster.unsupportedNodes] these nodes run a release before ${oldestRelease}: ${names.join(', ')}. Upgrade Ryokan on them first`;

/** Throws 'unavailable', because callers must treat the node like one that cannot be reached. */
export function assertSupported(name: string, member: Pick<Member, 'features'>): void {
  if (isUnsupported(member)) throw new RyokanError('unavailable', unsupportedText([name]));
}

/**
 * Asks the node itself, which needs neither a quorum nor a login: a release before `oldestRelease` rejects the parameter
 * `with-guests`. Returns false if the node does not respond.
 */
export function respondsAsUnsupported(node: NodeAddress): Promise<boolean> {
  const url = `/api2/json/cluster/config/former?authority=${'0'.repeat(64)}&with-guests=1`;
  return requestNode(node, { method: 'GET', url, timeout: probeTimeoutMs }).then(
    ({ status }) => status === 400,
    () => false,
  );
}

/** Throws 'unsupported' unless a joining node runs a supported release. */
export async function assertApplicantSupported(
  name: string,
  node: NodeAddress,
  apiVersion = 0,
): Promise<void> {
  if (apiVersion >= applicantApiVersion) return;
  if (apiVersion < applicantApiVersion - 1 || (await respondsAsUnsupported(node)))
    throw new RyokanError('unsupported', unsupportedText([name]));
}

/**
 * Throws 'state' if another member runs an unsupported release right now. The flags alone cannot tell: nodes that were
 * upgraded together publish their new flags only once enough of them have started to have a quorum.
 */
export async function assertNoUnsupportedPeerRuns(
  members: Pick<Members, 'nodes'>,
  self: string,
): Promise<void> {
  const suspects = Object.entries(members.nodes).filter(
    ([name, node]) => name !== self && isUnsupported(node),
  );
  const running = await Promise.all(
    suspects.map(async ([name, node]) => ((await respondsAsUnsupported(node)) ? [name] : [])),
  );
  const names = running.flat().join(', ');
  if (names === '') return;
  throw new RyokanError(
    'state',
    msg`[cluster.unsupportedPeers] this node does not start while these nodes run a release before ${oldestRelease}: ${names}. Install ${oldestRelease} on this node and then on the others, one at a time. Or stop Ryokan on all nodes, upgrade all of them, and start them again`,
  );
}
