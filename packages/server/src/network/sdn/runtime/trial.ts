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
import { formatStanzas } from '../compiler/stanzas.ts';
import { activatePlan, loadRuleset } from './activate.ts';
import { type AppliedSdn, appliedFile, readApplied, sdnInterfacesPath } from './applied.ts';
import { brokenDevices, removeLeftovers, removeOutdated, vnetsWithoutGateway } from './devices.ts';
import { namesInSdnFile } from './host-facts.ts';

export const sdnFileText = ({ version, plan }: AppliedSdn): string =>
  `#version:${version}\n${formatStanzas(plan.interfaces)}`;

/** Reloads the network and resolves with ifupdown2's error message, or with '' on success. */
type Reload = () => Promise<string>;

export class SdnTrial {
  private readonly paths: DataPaths;
  private readonly old: AppliedSdn;
  private readonly next: AppliedSdn;
  private isMounted = false;

  constructor(private readonly folder: string) {
    this.paths = dataPaths(dirname(folder));
    this.old = readApplied(this.paths.root);
    this.next = readApplied(folder);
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
    const failure = await reload();
    await removeLeftovers(old.plan, next.plan);
    await activatePlan(paths, next);
    const broken = [
      ...new Set([
        ...brokenDevices(next.plan),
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
      await reload(),
      await removeLeftovers(next.plan, old.plan, namesInSdnFile()).catch(messageOf),
      await activatePlan(paths, old).catch(messageOf),
    ];
    return failures.filter(Boolean).slice(0, 1).join('');
  }

  async keep(): Promise<void> {
    await this.unmount();
    await writeSystemFile(sdnInterfacesPath(), sdnFileText(this.next));
    await appliedFile.write(this.paths.root, this.next);
  }

  private async unmount(): Promise<void> {
    if (this.isMounted) await run('umount', [sdnInterfacesPath()]);
    this.isMounted = false;
  }
}
