/** Returns the options with which the Web UI's wizard creates a VM. `choices` replaces fields of its draft. */
export async function vmWizardOptions(choices: Record<string, unknown>, ostype?: string): Promise<string[]> {
  // The path is a variable, because the types of the Web UI need the DOM and cannot be checked with the tests.
  const path = '../../../packages/web/src/forms/wizard/vm/draft.ts';
  const { createParams, defaultDisk, defaultNic, emptyDraft, withOsType } = await import(path);
  const disks = [{ ...defaultDisk, storage: 'local', size: '1' }];
  const nics = [{ ...defaultNic, bridge: 'vmbr0' }];
  // The wizard chooses an I/O thread on Debian 13.
  const draft = { ...emptyDraft, ioThreadDefault: true, disks, nics, ...choices };
  const {
    node: _node,
    vmid: _vmid,
    ...params
  }: Record<string, string> = createParams(ostype ? withOsType(draft, ostype) : draft);
  return Object.entries(params).flatMap(([name, value]) => [`--${name}`, value]);
}

/** Returns the API parameters with which the wizard creates a container. `choices` replaces fields of its draft. */
export async function containerWizardParams(
  choices: Record<string, unknown>,
): Promise<Record<string, string>> {
  const path = '../../../packages/web/src/forms/wizard/container/draft.ts';
  const { createParams, emptyContainer, emptyNetDevice } = await import(path);
  const rootfs = { ...emptyContainer.rootfs, storage: 'local' };
  const nics = [{ ...emptyNetDevice, bridge: 'vmbr0' }];
  return createParams({ ...emptyContainer, rootfs, nics, password: 'a long password', ...choices });
}
