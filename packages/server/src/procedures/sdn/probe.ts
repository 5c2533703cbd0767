/** Checks with small and full-size frames that each VNet connects every pair of its nodes. */
import { textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { nodeSdnProbe } from '@ryokan/api/methods/sdn/node-steps.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { type Finding, finding, listOf } from '../../host/health-check.ts';
import { readRunningConfig } from '../../network/sdn/config/documents.ts';
import { readApplied } from '../../network/sdn/runtime/applied.ts';
import { FrameProbe, probeFailed } from '../../network/sdn/runtime/frames.ts';
import type { Services } from '../../node/services.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { newRunId } from './agent.ts';

type Report = ResultOf<typeof nodeSdnProbe>;
type Step = ParamsOf<typeof nodeSdnProbe>['step'];

interface Fault {
  readonly id: string;
  readonly text: AnyText;
  readonly remedy: AnyText;
}

/** Frames are repeated for this long before they count as lost. Routing protocols need time to converge. */
const patienceMs = { switched: 3000, routed: 45_000 };

export const clusterNodeNames = ({ membership, settings }: Services): string[] =>
  membership.members ? Object.keys(membership.members.nodes).sort() : [settings.node];

const probes = new Map<string, FrameProbe>();

/** Runs one step on this node. */
export async function probeStep({ paths, settings }: Services, id: string, step: Step): Promise<Report> {
  if (step === 'listen' && !probes.has(id)) {
    const vnets = readApplied(paths.root).plan.vnets.filter(({ transport }) => transport !== 'none');
    if (vnets.length === 0) return [];
    probes.set(id, new FrameProbe(id, settings.node, vnets, () => void probes.delete(id)));
  }
  const probe = probes.get(id);
  if (step === 'close') {
    probe?.close();
    return [];
  }
  if (!probe) throw probeFailed();
  await (step === 'send' ? probe.send() : probe.flush());
  return probe.vnets.map(({ name, zone, transport, mtu }) => ({
    vnet: name,
    zone,
    transport,
    mtu,
    received: [...(probe.received.get(name) ?? [])].map(([node, size]) => ({ node, size })),
  }));
}

export async function probeVnets(services: Services, nodes: readonly string[]) {
  const { zones } = readRunningConfig(services.store);
  const spansNodes = nodes.length > 1 && zones.some(({ type }) => type !== 'simple');
  const client = clusterClient(services);
  const run = newRunId();
  const reports = new Map<string, Report>(spansNodes ? nodes.map((node) => [node, []]) : []);
  const skipped: { node: string; text: AnyText }[] = [];
  const runStep = async (node: string, step: Step) => {
    const report = await client
      .getOnce(node, nodeSdnProbe, { node, run, step })
      .catch((error: unknown): Report => {
        skipped.push({
          node,
          text: msg`[sdnNode.notProbed] The VNets of node '${node}' could not be probed: ${textOf(error)}`,
        });
        return [];
      });
    if (report.length > 0) reports.set(node, report);
    else reports.delete(node);
  };
  const onAll = (step: Step) => Promise.all([...reports.keys()].map((node) => runStep(node, step)));
  await onAll('listen');
  const passes = async () => {
    await onAll('send');
    await onAll('read');
    return judgeReports(reports).faults.length === 0;
  };
  const isRouted = zones.some(({ type, fabric }) => type === 'evpn' || fabric);
  await waitUntil(passes, {
    intervalMs: 200,
    maxIntervalMs: 2000,
    timeoutMs: patienceMs[isRouted ? 'routed' : 'switched'],
  });
  const result = judgeReports(reports);
  await onAll('close');
  return { ...result, skipped };
}

/** Returns one fault for each zone, pair of nodes and cause. `paths` counts the pairs of all VNets. */
export function judgeReports(reports: ReadonlyMap<string, Report>): { paths: number; faults: Fault[] } {
  const nodes = [...reports.keys()].sort();
  const pairs = nodes.flatMap((a, index) => nodes.slice(index + 1).map((b) => [a, b] as const));
  const affected = new Map<string, string[]>();
  const faults = new Map<string, Fault>();
  let paths = 0;
  for (const [a, b] of pairs) {
    const others = new Map(reports.get(b)?.map((row) => [row.vnet, row] as const));
    for (const here of reports.get(a) ?? []) {
      const there = others.get(here.vnet);
      if (!there) continue;
      paths++;
      const size = Math.min(largestFrom(here, b), largestFrom(there, a));
      const mtu = Math.max(here.mtu, there.mtu);
      if (size >= mtu) continue;
      const id = `sdn-${size === 0 ? 'unreachable' : 'mtu'}-${here.zone}-${a}-${b}`;
      const vnets = [...(affected.get(id) ?? []), here.vnet];
      affected.set(id, vnets);
      faults.set(id, { id, ...describeFault({ ...here, mtu }, [a, b], listOf(vnets), size > 0) });
    }
  }
  return { paths, faults: [...faults.values()] };
}

const largestFrom = ({ received }: Report[number], source: string): number =>
  received.find(({ node }) => node === source)?.size ?? 0;

function describeFault(
  { zone, transport, mtu }: Report[number],
  [a, b]: readonly [string, string],
  vnets: string,
  passesSmallFrames: boolean,
): Omit<Fault, 'id'> {
  if (passesSmallFrames)
    return {
      text: msg`[sdnNode.largeFramesLost] Small frames pass between ${a} and ${b}, but frames of ${mtu} bytes do not. Affected VNets: ${vnets}.`,
      remedy: msg`[sdnNode.mtuRemedy] Lower the MTU of zone '${zone}', or raise the MTU of the interfaces and switches between the nodes.`,
    };
  return {
    text: msg`[sdnNode.framesLost] Frames do not pass between ${a} and ${b}. Affected VNets: ${vnets}.`,
    remedy:
      transport === 'vlan'
        ? msg`[sdnNode.vlanRemedy] The switch probably does not carry the VLANs of zone '${zone}'. Allow them as tagged VLANs on the ports of both nodes.`
        : msg`[sdnNode.vxlanRemedy] Check that both nodes are peers of zone '${zone}', and that no firewall between them blocks VXLAN (UDP port 4789 by default).`,
  };
}

export async function probeFindings(services: Services): Promise<Finding[]> {
  const { faults, skipped } = await probeVnets(services, clusterNodeNames(services));
  return [
    ...faults.map(({ id, text, remedy }) => finding(id, 'warning', text, { remedy })),
    ...skipped.map(({ node, text }) =>
      finding(`sdn-unprobed-${node}`, 'unknown', text, { subject: `node/${node}` }),
    ),
  ];
}
