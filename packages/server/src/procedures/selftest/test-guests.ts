/** Creates the guests of a self-test. Only one exists at a time, and consecutive checks share it if they can. */
import { randomInt } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { selftestFileCreate } from '@ryokan/api/methods/cluster/selftest.ts';
import { lxcCreate } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import { firstSelftestVmid, selftestTag } from '../../backup/core/job-selection.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import type { SelftestClient } from './client.ts';
import type { Journal } from './journal.ts';
import type { Image } from './node-files.ts';
import { usesUefi, type VmSpec, vmOptions } from './presets.ts';
import { TestVm } from './test-vm.ts';

export type GuestAddress = TestVm['address'];

const common = {
  tags: selftestTag,
  description: "Temporary guest of 'ryokan selftest'. It is removed automatically.",
  start: true,
};

export class TestGuests {
  /** Random, so that no job, permission, backup or other cluster on the same storage refers to these VMIDs. */
  private lastVmid = firstSelftestVmid + randomInt(90_000_000);
  private current: TestVm | undefined;
  private readonly nodesWithFiles = new Set<string>();

  constructor(
    private readonly store: ConfigStore,
    readonly api: SelftestClient,
    readonly journal: Journal,
  ) {}

  /** Returns the parameters for a request that creates temporary files on the node. */
  async filesOn(node: string): Promise<{ node: string; id: string }> {
    if (!this.nodesWithFiles.has(node)) await this.journal.add({ node });
    this.nodesWithFiles.add(node);
    return { node, id: this.journal.id };
  }

  /** Returns a VM that has booted. */
  async vm(spec: VmSpec): Promise<TestVm> {
    if (this.current && isDeepStrictEqual(this.current.spec, spec)) return this.current;
    const { node } = spec;
    const options = vmOptions(spec, await this.image(node, usesUefi(spec) ? 'uefi' : 'bios'));
    const vmid = await this.replaceGuest(node);
    await this.api.task(qemuCreate, { node, vmid, name: this.journal.marker, ...common, ...options });
    return this.adopt(vmid, spec);
  }

  /** Restores into a new VM, after the original has been removed. */
  async restore(spec: VmSpec, archive: string): Promise<TestVm> {
    const { node, storage } = spec;
    const vmid = await this.replaceGuest(node);
    await this.api.task(qemuCreate, { node, vmid, archive, storage, start: true });
    return this.adopt(vmid, spec);
  }

  async container(node: string, storage: string): Promise<GuestAddress> {
    const ostemplate = await this.image(node, 'container');
    const vmid = await this.replaceGuest(node);
    await this.api.task(lxcCreate, {
      ...common,
      node,
      vmid,
      ostemplate,
      hostname: this.journal.marker,
      ostype: 'unmanaged',
      unprivileged: true,
      features: 'nesting=1',
      memory: 64,
      cores: 1,
      rootfs: `${storage}:0.125`,
    });
    return { node, vmid };
  }

  async restoreContainer(node: string, storage: string, archive: string): Promise<GuestAddress> {
    const vmid = await this.replaceGuest(node);
    await this.api.task(lxcCreate, { node, vmid, ostemplate: archive, restore: true, storage, start: true });
    return { node, vmid };
  }

  /** Keeps later checks from using the current VM, whose state is unknown after a failure. */
  discard(): void {
    this.current = undefined;
  }

  private async adopt(vmid: number, spec: VmSpec): Promise<TestVm> {
    const vm = new TestVm(this.api, vmid, spec);
    await vm.waitForBoot();
    this.current = vm;
    return vm;
  }

  private async image(node: string, image: Image): Promise<string> {
    return this.api.call(selftestFileCreate, { ...(await this.filesOn(node)), image });
  }

  /** Removes the previous guest, and returns the VMID for the next one. */
  private async replaceGuest(node: string): Promise<number> {
    this.discard();
    // The final cleanup repeats a failed removal and reports it, so it need not fail an unrelated check.
    await this.journal
      .remove(this.api, ({ vmid, storage }) => vmid === this.lastVmid && storage === undefined)
      .catch(() => {});
    do this.lastVmid++;
    while (guestOwner(this.store, this.lastVmid));
    await this.journal.add({ node, vmid: this.lastVmid });
    return this.lastVmid;
  }
}
