/**
 * Controls the power and autostart of a VM on ESXi. vSphere HA needs no change, because it stops protecting a VM once
 * the VM is shut down.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { children, childText } from '../../storage/sources/import/xml.ts';
import type { VsphereClient } from '../../storage/sources/vmware/client.ts';
import { powerProperties, powerStateOf } from '../../storage/sources/vmware/inventory.ts';
import {
  element,
  isFault,
  type ObjectReference,
  readOnlyLicense,
  reference,
  VsphereFault,
} from '../../storage/sources/vmware/soap.ts';
import type { AutostartState, PowerState, SourceControl, SourceNote } from '../assistant/source.ts';

const vmReference = (id: string): ObjectReference => ({ type: 'VirtualMachine', id });

/** The fields of AutoStartPowerInfo, in the order of the schema. */
const autostartFields = [
  'startOrder',
  'startDelay',
  'waitForHeartbeat',
  'startAction',
  'stopDelay',
  'stopAction',
];
export const startsAtBoot = (state: AutostartState): boolean =>
  state.startAction?.toLowerCase() === 'poweron';

const noTools = msg`[vmware.noTools] VMware Tools is not running, so the VM cannot be shut down from here. Shut it down in the guest before the cutover`;

const powerOnPrivilege = 'VirtualMachine.Interact.PowerOn';
const missingPrivilege = (privilege: string): AnyText =>
  msg`[vmware.privilege] The VMware account lacks the privilege ${privilege}. Add it to the role of the account`;

export class EsxiControl implements SourceControl {
  constructor(
    private readonly client: VsphereClient,
    private readonly signal: AbortSignal,
  ) {}

  async powerState(id: string): Promise<PowerState> {
    return powerStateOf(await this.client.properties(vmReference(id), powerProperties));
  }

  async readAutostart(id: string): Promise<AutostartState> {
    const config = await this.client.property(await this.autostartManager(id), 'config');
    const entry = children(config, 'powerInfo').find((info) => childText(info, 'key') === id);
    return entry
      ? Object.fromEntries(autostartFields.map((field) => [field, childText(entry, field) ?? '']))
      : {};
  }

  async disableAutostart(id: string): Promise<void> {
    const state = await this.readAutostart(id);
    // The entry keeps its position, because ESXi rejects a start order with gaps.
    if (startsAtBoot(state)) await this.writeAutostart(id, { ...state, startAction: 'none' });
  }

  async restoreAutostart(id: string, state: AutostartState): Promise<void> {
    if (!startsAtBoot(state)) return;
    const current = await this.readAutostart(id);
    if (!startsAtBoot(current))
      await this.writeAutostart(id, { ...state, startOrder: current.startOrder ?? '-1' });
  }

  async shutDown(id: string): Promise<void> {
    if ((await this.powerState(id)) === 'off') return;
    try {
      await this.client.call('ShutdownGuest', vmReference(id));
    } catch (error) {
      if ((await this.powerState(id)) === 'off') return;
      throw isFault(error, 'ToolsUnavailable') ? new RyokanError('state', noTools, { cause: error }) : error;
    }
  }

  async startObstacle(id: string): Promise<AnyText | undefined> {
    if (await this.hasFreeLicense()) return readOnlyLicense;
    return (await this.hasPrivilege(vmReference(id), powerOnPrivilege))
      ? undefined
      : missingPrivilege(powerOnPrivilege);
  }

  async start(id: string): Promise<void> {
    if ((await this.powerState(id)) !== 'on')
      await this.client.runTask('PowerOnVM_Task', vmReference(id), [], this.signal);
  }

  /** Requires only what the cutover of this VM needs, so that a read-only account can import a VM that is off. */
  async checkPermissions(id: string): Promise<SourceNote[]> {
    const vm = vmReference(id);
    const isRunning = (await this.powerState(id)) === 'on';
    const needed: [ObjectReference, string][] = [];
    if (isRunning) needed.push([vm, 'VirtualMachine.Interact.PowerOff'], [vm, powerOnPrivilege]);
    if (startsAtBoot(await this.readAutostart(id)))
      needed.push([await this.host(id), 'Host.Config.AutoStart']);
    const notes: SourceNote[] = [];
    for (const [entity, privilege] of needed)
      if (!(await this.hasPrivilege(entity, privilege)))
        notes.push({ level: 'blocker', message: missingPrivilege(privilege) });
    if (
      isRunning &&
      (await this.client.property(vm, 'guest.toolsRunningStatus'))?.text === 'guestToolsNotRunning'
    )
      notes.push({ level: 'warning', message: noTools });
    if (await this.hasFreeLicense()) notes.push({ level: 'warning', message: readOnlyLicense });
    return notes;
  }

  /** The free license grants all privileges, but refuses every change. A limited account may not see the licenses. */
  private async hasFreeLicense(): Promise<boolean> {
    try {
      const licenses = await this.client.property(await this.client.service('licenseManager'), 'licenses');
      const editions = licenses?.children.map((license) => childText(license, 'editionKey') ?? '') ?? [];
      return editions.length > 0 && editions.every((edition) => edition.startsWith('esx.hypervisor'));
    } catch (error) {
      if (error instanceof VsphereFault) return false;
      throw error;
    }
  }

  private async hasPrivilege(entity: ObjectReference, privilege: string): Promise<boolean> {
    const { client } = this;
    const session = await client.property(await client.service('sessionManager'), 'currentSession');
    const [granted] = await client.call(
      'HasPrivilegeOnEntity',
      await client.service('authorizationManager'),
      [
        reference('entity', entity),
        element('sessionId', childText(session, 'key') ?? ''),
        element('privId', privilege),
      ],
    );
    return granted?.text === 'true';
  }

  private async host(id: string): Promise<ObjectReference> {
    return {
      type: 'HostSystem',
      id: (await this.client.property(vmReference(id), 'runtime.host'))?.text ?? '',
    };
  }

  private async autostartManager(id: string): Promise<ObjectReference> {
    const manager = await this.client.property(await this.host(id), 'configManager.autoStartManager');
    return { type: 'HostAutoStartManager', id: manager?.text ?? '' };
  }

  private async writeAutostart(id: string, state: AutostartState): Promise<void> {
    const fields = autostartFields.map((field) => element(field, state[field] ?? ''));
    const entry = element('powerInfo', [reference('key', vmReference(id)), ...fields]);
    await this.client.call('ReconfigureAutostart', await this.autostartManager(id), [
      element('spec', [entry]),
    ]);
  }
}
