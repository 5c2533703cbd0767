/**
 * Derives consequences from the documents that a dry run has written. The handler itself made these writes, so a method
 * that only changes the configuration needs no description of its own.
 */
import type { ConsequenceKind } from '@ryokan/api/dry-run/consequences.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readUserConfig, userCfg } from '../../access/access-documents.ts';
import { splitUserId } from '../../access/realms/realm.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { parseSections, type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { DocumentChange, PlannedConsequence } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { accessConsequences, seesAccess, userName } from './access.ts';
import { lostBackupJobs } from './backup-jobs.ts';
import {
  bridgeDependents,
  contentDependents,
  mappingDependents,
  networkName,
  seesDatacenter,
  storageDependents,
} from './dependents.ts';

interface SectionKind {
  readonly kind: ConsequenceKind;
  name(section: Section): AnyText;
  dependents?(store: ConfigStore, id: string): PlannedConsequence[];
  /** Returns what stops working because of a change to an entry that remains. */
  changeDependents?(store: ConfigStore, change: DocumentChange): PlannedConsequence[];
  /** Set for the entries that belong to a guest, whose users see them. Other entries need `seesDatacenter`. */
  vmid?(id: string): number;
  /** True if an entry is only ever removed by a caller who may manage it. */
  readonly isVisible?: true;
}

const mapping = (prefix: string): SectionKind => ({
  kind: 'setting',
  name: ({ id }) => msg`[consequence.mapping] mapping '${id}'`,
  dependents: (store, id) => mappingDependents(store, prefix, id),
  isVisible: true,
});

const vmidIn = (id: string) => Number(/\d+/.exec(id)?.[0]);

const sectionKinds: Readonly<Record<string, SectionKind>> = {
  'storage.cfg': {
    kind: 'storage',
    name: ({ id }) => msg`[consequence.storage] the definition of storage '${id}'`,
    dependents: storageDependents,
    changeDependents: contentDependents,
    isVisible: true,
  },
  'jobs.cfg': { kind: 'job', name: ({ id }) => msg`[consequence.job] job '${id}'` },
  'replication.cfg': {
    kind: 'job',
    name: ({ id }) => msg`[consequence.replicationJob] replication job '${id}'`,
    vmid: vmidIn,
  },
  'ha/resources.cfg': {
    kind: 'setting',
    name: ({ type = '', id }) => msg`[consequence.haResource] HA resource '${`${type}:${id}`}'`,
    vmid: vmidIn,
  },
  'ha/rules.cfg': { kind: 'setting', name: ({ id }) => msg`[consequence.haRule] HA rule '${id}'` },
  'domains.cfg': {
    kind: 'setting',
    name: ({ id }) => msg`[consequence.realm] realm '${id}'`,
    dependents: realmUsers,
    isVisible: true,
  },
  'sdn/vnets.cfg': {
    kind: 'setting',
    name: ({ id }) => networkName(id),
    dependents: bridgeDependents,
    isVisible: true,
  },
  'priv/acme/plugins.cfg': {
    kind: 'setting',
    name: ({ id }) => msg`[consequence.acmePlugin] ACME plugin '${id}'`,
    dependents: pluginNodes,
  },
  'mapping/pci.cfg': mapping('hostpci'),
  'mapping/usb.cfg': mapping('usb'),
  'mapping/directory.cfg': mapping('virtiofs'),
};

/** `store` has the state before the request. */
export function documentConsequences(
  store: ConfigStore,
  changes: readonly DocumentChange[],
): PlannedConsequence[] {
  const ofDocuments = changes.flatMap((change) => {
    if (change.path === userCfg) return accessConsequences(change);
    const kind = Object.hasOwn(sectionKinds, change.path) && sectionKinds[change.path];
    return kind
      ? [...sectionConsequences(store, kind, change), ...(kind.changeDependents?.(store, change) ?? [])]
      : [];
  });
  return [...ofDocuments, ...lostBackupJobs(store, changes)];
}

function sectionConsequences(
  store: ConfigStore,
  { kind, name, dependents, vmid, isVisible }: SectionKind,
  { before, after }: DocumentChange,
): PlannedConsequence[] {
  const remaining = new Map(parseSections(after ?? '').map((section) => [section.id, section]));
  const isDisabled = (section: Section) => (sectionValue(section, 'disable') ?? '0') !== '0';
  return parseSections(before ?? '').flatMap((section): PlannedConsequence[] => {
    const { id } = section;
    const next = remaining.get(id);
    if (next) return isDisabled(next) && !isDisabled(section) ? (dependents?.(store, id) ?? []) : [];
    const visibility = vmid ? { vmid: vmid(id) } : isVisible ? {} : { visibleWith: seesDatacenter };
    return [
      { action: 'delete', kind, id, name: name(section), ...visibility },
      ...(dependents?.(store, id) ?? []),
    ];
  });
}

function realmUsers(store: ConfigStore, realm: string): PlannedConsequence[] {
  const detail = msg`[consequence.cannotLogIn] can no longer log in`;
  return [...readUserConfig(store).users.keys()]
    .filter((id) => splitUserId(id).realm === realm)
    .map((id) => ({
      action: 'break',
      kind: 'user',
      id,
      name: userName(id),
      detail,
      visibleWith: seesAccess,
    }));
}

function pluginNodes(store: ConfigStore, plugin: string): PlannedConsequence[] {
  return catalog.nodeOptions.list(store).flatMap(({ path, text }): PlannedConsequence[] => {
    const { node = '' } = catalog.nodeOptions.match(path) ?? {};
    if (!text.split(/[\s,]+/).includes(`plugin=${plugin}`)) return [];
    const name = msg`[consequence.renewal] the certificate renewal of node '${node}'`;
    const visibleWith = { path: `/nodes/${node}`, privileges: ['Sys.Audit'] } as const;
    return [{ action: 'break', kind: 'setting', id: node, name, visibleWith }];
  });
}
