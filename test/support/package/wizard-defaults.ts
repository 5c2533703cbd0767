/** Returns the options with which the Web UI's wizards create a guest when the user accepts all defaults. */

type Draft = Record<string, unknown>;

/** The path is computed, because the types of the Web UI need the DOM and cannot be checked together with the tests. */
const load = (wizard: string) => import(`../../../packages/web/src/forms/wizard/${wizard}/draft.ts`);

const asOptions = ({ node: _node, vmid: _vmid, ...params }: Record<string, string>): string[] =>
  Object.entries(params).flatMap(([name, value]) => [`--${name}`, value]);

/** `choices` replaces fields of the wizard's draft. */
export async function vmWizardOptions(choices: Draft): Promise<string[]> {
  const { createParams, defaultDisk, defaultNic, emptyDraft } = await load('vm');
  const disks = [{ ...defaultDisk, storage: 'local', size: '1' }];
  const nics = [{ ...defaultNic, bridge: 'vmbr0' }];
  // The wizard chooses an I/O thread on Debian 13.
  return asOptions(createParams({ ...emptyDraft, ioThreadDefault: true, disks, nics, ...choices }));
}

/** The root is a folder, because an image needs a loop device, which a system with systemd does not have. */
export async function containerWizardOptions(rootFolder: string, choices: Draft): Promise<string[]> {
  const { createParams, emptyContainer, emptyNetDevice } = await load('container');
  const nics = [{ ...emptyNetDevice, bridge: 'vmbr0' }];
  const { ostemplate: _template, ...params } = createParams({ ...emptyContainer, nics, ...choices });
  return asOptions({ ...params, rootfs: rootFolder });
}
