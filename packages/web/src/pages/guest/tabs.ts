import type { GuestType } from '../../api/guest-kinds.ts';
import { type PageTab, tabGroup } from '../../components/page-navigation.tsx';
import type { Translate } from '../../i18n/index.ts';

/** The tabs that need more than VM.Audit, with the privileges of which one is enough. */
const tabPrivileges: Readonly<Record<string, readonly string[]>> = {
  console: ['VM.Console'],
  serial: ['VM.Console'],
  log: ['VM.Console'],
  agent: ['VM.GuestAgent.Audit', 'VM.GuestAgent.Unrestricted'],
  backups: ['VM.Backup', 'Sys.Audit'],
  permissions: ['Permissions.Modify', 'VM.Allocate', 'Sys.Audit'],
};

export const isRestrictedTab = (key: string): boolean => Object.hasOwn(tabPrivileges, key);

export const mayOpenTab = (key: string, has: (privilege: string) => boolean): boolean =>
  tabPrivileges[key]?.some(has) ?? true;

/**
 * Returns the tabs of a guest. The serial console tab appears only if a VM has a serial port. Templates never
 * run, so they have no console tabs.
 */
export function guestTabs(
  t: Translate,
  guest: { type: GuestType; serial: boolean; template: boolean; application?: boolean },
  has: (privilege: string) => boolean = () => true,
): PageTab[] {
  const isVm = guest.type === 'qemu';
  const runs = !guest.template;
  const tabs: PageTab[] = [
    { key: 'summary', title: t('tab.summary') },
    ...tabGroup(t('tab.console'), [
      runs && { key: 'console', title: t('tab.console') },
      runs && isVm && guest.serial && { key: 'serial', title: t('tab.serial') },
      runs && guest.application === true && { key: 'log', title: t('tab.output') },
    ]),
    ...(isVm
      ? tabGroup(t('tab.hardware'), [
          { key: 'hardware', title: t('tab.hardware') },
          { key: 'cloudinit', title: t('tab.cloudinit') },
          runs && { key: 'agent', title: t('tab.agent') },
        ])
      : tabGroup(t('tab.resources'), [
          { key: 'resources', title: t('tab.resources') },
          { key: 'network', title: t('tab.network') },
          { key: 'dns', title: t('tab.dns') },
        ])),
    ...tabGroup(t('tab.options'), [
      { key: 'options', title: t('tab.options') },
      { key: 'firewall', title: t('tab.firewall') },
      { key: 'permissions', title: t('tab.permissions') },
    ]),
    ...tabGroup(t('tab.snapshots'), [runs && { key: 'snapshots', title: t('tab.snapshots') }]),
    { key: 'backups', title: t('tab.backups') },
    ...tabGroup(t('nav.group.activity'), [
      { key: 'tasks', title: t('tab.tasks') },
      { key: 'timeline', title: t('tab.timeline') },
    ]),
  ];
  return tabs.filter(({ key }) => mayOpenTab(key, has));
}
