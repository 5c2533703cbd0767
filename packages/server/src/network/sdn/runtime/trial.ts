/** The part of a network trial that loads an SDN plan. It runs in the mount namespace of the trial process. */
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { listOf } from '../../../host/health-check.ts';
import { type DataPaths, dataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { writeSystemFile } from '../../../host/system-files.ts';
import { interfaces } from '../../bridge.ts';
import type { NodePlan } from '../compiler/plan.ts';
import { formatStanzas } from '../compiler/stanzas.ts';
import { activatePlan, loadRuleset } from './activate.ts';
import { type AppliedSdn, appliedFile, isAppliedDamaged, readApplied, sdnInterfacesPath } from './applied.ts';
import { brokenDevices, removeLeftovers, removeOutdated, vnetsWithoutGateway } from './devices.ts';
import { namesInSdnFile, storedStanzas } from './host-facts.ts';
import { manuallyEditedInterfaces } from './manual-edits.ts';
import { failedDevices, fullReload, type IfupdownCommand, partialReload } from './reload.ts';

export const sdnFileText = ({ version, plan }: AppliedSdn): string =>
  `#version:${version}\n${formatStanzas(plan.interfaces)}`;

/** Runs ifupdown2 and resolves with its error messages, or with '' on success. */
type Reload = (command: IfupdownCommand) => Promise<string>;

export class SdnTrial {
  private readonly paths: DataPaths;
  private readonly old: AppliedSdn;
  private readonly next: AppliedSdn;
  private isMounted = false;
  /** False if the state of the devices may differ from both plans. */
  private isStateKnown: boolean;

  constructor(private readonly folder: string) {
    this.paths = dataPaths(dirname(folder));
    this.old = readApplied(this.paths.root);
    this.next = readApplied(folder);
    this.isStateKnown = storedStanzas() === formatStanzas(this.old.plan.interfaces);
  }

  /** Rejects if a device of the plan did not come up. */
  async load(reload: Reload): Promise<void> {
    const { old, next, paths } = this;
    const file = join(this.folder, 'sdn');
    await writeFile(file, sdnFileText(next));
    await run('mount', ['--bind', file, sdnInterfacesPath()]);
    this.isMounted = true;
    // The rules come first, so that a new gateway is never open to guests.
    await loadRuleset(paths, next);
    await removeOutdated(old.plan, next.plan);
    const failure = await this.switchDevices(old.plan, next.plan, reload);
    await removeLeftovers(old.plan, next.plan);
    await activatePlan(paths, next);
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
        msg('sdnNode.notCreated')`These interfaces did not come up: ${listOf(broken)}. ${failure}`,
      );
  }

  /** Runs every step even if an earlier one fails, and resolves with the first error message or ''. */
  async revert(reload: Reload): Promise<string> {
    const { old, next, paths } = this;
    const failures = [
      await this.unmount().catch(messageOf),
      await removeOutdated(next.plan, old.plan).catch(messageOf),
      await this.switchDevices(next.plan, old.plan, reload),
      await removeLeftovers(next.plan, old.plan, namesInSdnFile()).catch(messageOf),
      isAppliedDamaged(paths.root) ? '' : await activatePlan(paths, old).catch(messageOf),
    ];
    if (failures.some(Boolean)) {
      // The next attempt reloads everything, unless that could load manual edits.
      const devices = [...old.plan.interfaces, ...next.plan.interfaces];
      const edited = await manuallyEditedInterfaces(devices).catch(() => undefined);
      if (edited?.length === 0) this.isStateKnown = false;
    }
    return failures.filter(Boolean).slice(0, 1).join('');
  }

  async keep(): Promise<void> {
    await this.unmount();
    await writeSystemFile(sdnInterfacesPath(), sdnFileText(this.next));
    await appliedFile.write(this.paths.root, this.next);
  }

  private async switchDevices(from: NodePlan, to: NodePlan, reload: Reload): Promise<string> {
    const partial = this.isStateKnown && partialReload(from, to, brokenDevices(to));
    if (!partial) return reload(fullReload);
    // ifdown uses the saved state. `removeLeftovers` deletes the devices that are missing from it.
    if (partial.down.length > 0) await reload(['ifdown', ...partial.down]);
    return partial.up.length > 0 ? reload(['ifup', ...partial.up]) : '';
  }

  private async unmount(): Promise<void> {
    if (this.isMounted) await run('umount', [sdnInterfacesPath()]);
    this.isMounted = false;
  }
}
