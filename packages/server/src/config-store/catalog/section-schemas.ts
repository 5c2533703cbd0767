/** The section types of each file in the section format, and their options. storage.cfg has a syntax of its own. */

import { backupJobCreate } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { standbyJobCreate } from '@ryokan/api/methods/backup/standby.ts';
import { realmSyncJobCreate } from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { dirMappings, pciMappings, usbMappings } from '@ryokan/api/methods/cluster/cluster-mapping.ts';
import { metricServerFields } from '@ryokan/api/methods/cluster/metric-servers.ts';
import {
  gotifyTargets,
  matchers,
  sendmailTargets,
  smtpTargets,
  webhookTargets,
} from '@ryokan/api/methods/cluster/notifications.ts';
import { powerJobCreate } from '@ryokan/api/methods/guests/power-jobs.ts';
import { snapshotJobCreate } from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { updateJobCreate } from '@ryokan/api/methods/guests/update-jobs.ts';
import { haGroupCreate, haResourceCreate, haRuleCreate } from '@ryokan/api/methods/ha/ha.ts';
import { replicationCreate } from '@ryokan/api/methods/migration/replication.ts';
import { multipathCreate, multipathSettings } from '@ryokan/api/methods/storage/multipath.ts';
import { cpuFields } from '@ryokan/api/schema/qemu-options.ts';
import {
  fixedRealmFields,
  RealmId,
  realmFields,
  realmFieldsByType,
} from '@ryokan/api/schema/realm-options.ts';
import { type TObject, type TSchema, Type } from '@ryokan/api/schema/types.ts';
import { catalog } from './catalog.ts';

type Fields = Readonly<Record<string, TSchema>>;

export interface SectionType {
  readonly fields: Fields;
  /** Options without which the section has no effect. */
  readonly required?: readonly string[];
  readonly id?: TSchema;
  /** Checks for values whose syntax the schema does not describe. */
  readonly syntaxChecks?: Readonly<Record<string, (value: string) => boolean>>;
}

export interface SectionSchema {
  /** By the type in the header, which is `''` if the headers have none. */
  readonly types: Readonly<Record<string, SectionType>>;
  /** A type whose sections may have the same IDs as those of the other types. */
  readonly separateType?: string;
  /** Types that exist in Proxmox VE or its plugins, and would be mistaken for misspellings. */
  readonly unsupportedTypes?: readonly string[];
  /** Returns true for a type that a third-party driver defines, together with its options. */
  readonly isExternalType?: (type: string) => boolean;
}

const text = Type.String();
const fieldsOf = (method: { readonly params: TObject }): Fields => method.params.properties;

const haResource: SectionType = {
  fields: fieldsOf(haResourceCreate),
  id: Type.String({ pattern: '[1-9]\\d{2,8}' }),
};
const mapping = (method: { readonly params: TObject }): SectionSchema => ({
  types: { '': { fields: fieldsOf(method), required: ['map'] } },
});
/** Proxmox VE marks a built-in target or matcher that was changed with `origin`. */
const notificationFields = (method: { readonly params: TObject }): Fields => ({
  ...fieldsOf(method),
  origin: text,
  'url-reach': text,
});

const realmOptions: Fields = { ...realmFields, ...fixedRealmFields, 'url-reach': text };

export const sectionSchemas: ReadonlyMap<string, SectionSchema> = new Map<string, SectionSchema>([
  [
    catalog.jobs.path(),
    {
      types: {
        vzdump: { fields: fieldsOf(backupJobCreate), required: ['schedule'] },
        snapshot: {
          fields: { ...fieldsOf(snapshotJobCreate), uid: text },
          required: ['schedule', 'retention'],
          id: snapshotJobCreate.params.properties.id,
        },
        power: {
          fields: { ...fieldsOf(powerJobCreate), owner: text, uids: text },
          required: ['schedule', 'action', 'owner'],
          id: powerJobCreate.params.properties.id,
        },
        update: {
          fields: { ...fieldsOf(updateJobCreate), owner: text, uids: text },
          required: ['schedule', 'owner'],
          id: updateJobCreate.params.properties.id,
        },
        standby: {
          fields: fieldsOf(standbyJobCreate),
          required: ['schedule', 'node', 'source', 'points'],
          id: standbyJobCreate.params.properties.id,
        },
        'realm-sync': { fields: fieldsOf(realmSyncJobCreate), required: ['schedule', 'realm'] },
      },
    },
  ],
  [
    catalog.realms.path(),
    {
      types: Object.fromEntries(
        Object.entries(realmFieldsByType).map(([type, { required }]) => [
          type,
          { fields: realmOptions, required, id: RealmId() },
        ]),
      ),
    },
  ],
  [
    catalog.replicationJobs.path(),
    {
      types: {
        local: {
          fields: fieldsOf(replicationCreate),
          required: ['target'],
          id: replicationCreate.params.properties.id,
        },
      },
    },
  ],
  [catalog.haResources.path(), { types: { vm: haResource, ct: haResource } }],
  [
    catalog.haRules.path(),
    {
      types: {
        'node-affinity': { fields: fieldsOf(haRuleCreate), required: ['resources', 'nodes'] },
        'resource-affinity': { fields: fieldsOf(haRuleCreate), required: ['resources'] },
      },
    },
  ],
  [catalog.haGroups.path(), { types: { group: { fields: fieldsOf(haGroupCreate), required: ['nodes'] } } }],
  [
    catalog.notifications.path(),
    {
      separateType: 'matcher',
      types: {
        sendmail: { fields: notificationFields(sendmailTargets.create) },
        smtp: { fields: notificationFields(smtpTargets.create), required: ['server'] },
        gotify: { fields: notificationFields(gotifyTargets.create), required: ['server'] },
        webhook: { fields: notificationFields(webhookTargets.create), required: ['url'] },
        matcher: {
          fields: notificationFields(matchers.create),
        },
      },
    },
  ],
  [
    catalog.metricServers.path(),
    {
      types: Object.fromEntries(
        Object.entries(metricServerFields).map(([type, fields]) => [
          type,
          { fields: { ...fields, 'url-reach': text }, required: ['server'] },
        ]),
      ),
    },
  ],
  [catalog.pciMappings.path(), mapping(pciMappings.create)],
  [catalog.usbMappings.path(), mapping(usbMappings.create)],
  [catalog.directoryMappings.path(), mapping(dirMappings.create)],
  [
    catalog.multipath.path(),
    { types: { wwid: { fields: multipathSettings, id: multipathCreate.params.properties.wwid } } },
  ],
  [catalog.cpuModels.path(), { types: { 'cpu-model': { fields: cpuFields.properties } } }],
]);
