/** The part of a network trial that loads an SDN plan. The SDN interfaces file changes only if the plan is kept. */
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../../host/files.ts';
import { listOf } from '../../../host/health-check.ts';
import { type DataPaths, dataPaths } from '../../../host/paths.ts';
import { writeSystemFile } from '../../../host/system-files.ts';
import { interfaces } from '../../bridge.ts';
import type { IfupdownResult } from '../../host/trial/ifupdown.ts';
import type { NodePlan } from '../compiler/plan.ts';
import { isRouted } from '../compiler/routed-zones.ts';
import { formatStanzas } from '../compiler/stanzas.ts';
import { devicesInUntaggedVlans } from '../compiler/untagged-vlans.ts';
import { activatePlan, loadRuleset } from './activate.ts';
import { type AppliedSdn, appliedFile, isAppliedDamaged, readApplied, sdnInterfacesPath } from './applied.ts';
import {
  adjustLink,
  brokenDevices,
  driftedDevices,
  removeLeftovers,
  removeOutdated,
  vnetsWithoutGateway,
} from './devices.ts';
import { hostFiles, namesInSdnFile, readBridgeVlans, storedStanzas } from './host-facts.ts';
import { extendHostLinks, releaseHostLinks } from './host-links.ts';
import { failedDevices, linkChanges, type ReloadInput, reloadArguments, reloadSteps } from './reload.ts';

export const sdnFileText = ({ version, plan }: AppliedSdn): string =>
  `#version:${version}\n${formatStanzas(plan.interfaces)}`;

export type Ifupdown = (program: string, args: readonly string[]) => Promise<IfupdownResult>;

interface Side {
  readonly plan: NodePlan;
  /** The stanzas of the interfaces file. They can differ from the plan, as when Proxmox VE has written them. */
  readonly stanzas: string;
}

const vrfMembers = (vrf: string): string[] =>
  readDirOrEmpty(`/sys/class/net/${vrf}`).flatMap((entry) => /^lower_(.+)/.exec(entry)?.slice(1) ?? []);

export const reloadInput = (from: Side, to: Side, excluded: readonly string[] = []): ReloadInput => ({
  from: from.stanzas,
  to: to.stanzas,
  plans: [from.plan, to.plan],
  broken: brokenDevices(to.plan),
  excluded,
  hostFiles: hostFiles(),
  membersOf: vrfMembers,
});

export const storedSide = ({ plan }: AppliedSdn): Side => ({ plan, stanzas: storedStanzas() });
export const plannedSide = ({ plan }: AppliedSdn): Side => ({
  plan,
  stanzas: formatStanzas(plan.interfaces),
});

export class SdnTrial {
  private readonly paths: DataPaths;
  private readonly old: AppliedSdn;
  private readonly next: AppliedSdn;
  /** Read once, because a failed `keep` may have replaced the file before the revert. */
  private readonly stored: Side;

  constructor(private readonly folder: string) {
    this.paths = dataPaths(dirname(folder));
    this.old = readApplied(this.paths.root);
    this.next = readApplied(folder);
    this.stored = storedSide(this.old);
  }

  /** Rejects if a device of the plan did not come up. */
  async load(ifupdown: Ifupdown): Promise<void> {
    const { old, next, paths } = this;
    // The rules come first, so that a new gateway is never open to guests.
    await loadRuleset(paths, next);
    await removeOutdated(old.plan, next.plan);
    const { failure, errors } = await this.switchDevices(this.stored, plannedSide(next), ifupdown);
    await removeLeftovers(old.plan, next.plan);
    // Only the forwarding for gateways depends on the devices and routes.
    await activatePlan(paths, next, { hasRules: !next.plan.vnets.some(isRouted) });
    const broken = [
      ...new Set([
        ...brokenDevices(next.plan),
        ...failedDevices(next.plan, failure),
        ...(failure ? vnetsWithoutGateway(next.plan, await interfaces()) : []),
      ]),
    ];
    if (broken.length > 0)
      throw new RyokanError(
        'failed',
        msg`[sdnNode.notCreated] these interfaces did not come up: ${listOf(broken)}. ${errors || failure}`,
      );
  }

  /** Runs every step even if an earlier one fails, and resolves with the first error message or ''. */
  async revert(ifupdown: Ifupdown): Promise<string> {
    const { old, next, paths } = this;
    const failures = [
      await removeOutdated(next.plan, old.plan).catch(messageOf),
      await this.switchDevices(plannedSide(next), this.stored, ifupdown).then(
        ({ failure }) => failure,
        messageOf,
      ),
      await removeLeftovers(next.plan, old.plan, namesInSdnFile()).catch(messageOf),
      isAppliedDamaged(paths.root) ? '' : await activatePlan(paths, old).catch(messageOf),
    ];
    return failures.filter(Boolean).slice(0, 1).join('');
  }

  async keep(): Promise<void> {
    await writeSystemFile(sdnInterfacesPath(), sdnFileText(this.next));
    await appliedFile.write(this.paths.root, this.next);
  }

  /** Resolves with the result of ifup. `removeLeftovers` makes up for the errors of ifdown. */
  private async switchDevices(from: Side, to: Side, ifupdown: Ifupdown): Promise<IfupdownResult> {
    const file = join(this.folder, 'sdn');
    let result: IfupdownResult = { failure: '', errors: '' };
    // A new plan with such a device is refused, but the old plan can have one, and removing its VNet must be safe.
    const bridges = await readBridgeVlans();
    const excluded = [from, to].flatMap(({ plan }) =>
      devicesInUntaggedVlans(plan, bridges).map(({ name }) => name),
    );
    await releaseHostLinks(from.plan, to.plan);
    const input = reloadInput(from, to, excluded);
    const adjusted = linkChanges(input).flatMap((change) => (adjustLink(change) ? change.name : []));
    const broken = [...input.broken, ...(await driftedDevices(to.plan))];
    for (const step of reloadSteps({ ...input, adjusted, broken })) {
      await writeFile(file, step.text);
      const stepResult = await ifupdown(step.program, reloadArguments(step, file));
      if (step.program === 'ifup') result = stepResult;
    }
    await extendHostLinks(to.plan);
    return result;
  }
}
