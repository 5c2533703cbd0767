/** `ryokan image save`. */
import { exitCode } from '../../errors.ts';
import { inheritedMethod, type LocalCommand, specOf } from '../../local-command.ts';
import { readParams, showResponse } from '../../run-method.ts';
import { findGuest } from '../everyday/find-guest.ts';

export const imageSaveCommand: LocalCommand = {
  spec: {
    words: 'ryokan image save',
    args: ['guest', 'name'],
    params: { guest: { type: 'string' } },
    required: ['guest', 'name'],
    implied: [],
  },
  inherits: { method: 'launch.save', except: ['node', 'vmid'] },
  description:
    "Copies a guest into a template for 'ryokan launch', and resets the identity of the copy. Example: ryokan image save web golden",
  paramHelp: {
    guest: { description: 'Name or VMID of a VM or container, which can be running.' },
    newid: { description: 'VMID of the template.', default: 'the next free one' },
  },
  async run(session, parsed) {
    const { guest, ...params } = await readParams(
      session,
      specOf(session.manifest, imageSaveCommand),
      parsed,
    );
    const { node, vmid } = await findGuest(session, String(guest));
    const path = `/nodes/${encodeURIComponent(node)}/images`;
    const { data } = await session.api.call('POST', path, { newid: 'auto', ...params, vmid: String(vmid) });
    const method = inheritedMethod(session.manifest, imageSaveCommand);
    return method
      ? showResponse(session, { ...method, command: 'ryokan image save' }, data, undefined, params)
      : exitCode.ok;
  },
};
