/** One document of every kind, for guest 100 of a node. A kind without a sample gets the smallest valid content. */
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { MemoryStore } from '../../memory-store.ts';
import { type DocumentName, documentKinds, identifyDocument } from '../catalog.ts';

const samples = (node: string): Partial<Record<DocumentName, string>> => ({
  guestClaim: `qemu ${node}\n`,
  vmConfig: 'name: sample\n',
  storages:
    'dir: local\n\tpath storage\n\tcontent images\n\npbs: sample\n\tserver 127.0.0.1\n\tdatastore a\n\tdisable 1\n',
  storagePassword: 'password=secret\n',
  realms: 'ldap: sample\n\tbase_dn dc=sample\n\tserver1 127.0.0.1\n\tuser_attr uid\n\tdefault 1\n',
  realmPassword: 'secret',
  secondFactors: '{}\n',
  datacenterOptions: 'keyboard: ja\n',
  usedGuestIds: '100\n',
  backupState: '{"later":1,"replaced":[{"volume":"local:100/vm-100-disk-0.raw","until":9999999999}]}\n',
  unclaimedRecoveryKey: `{"key":"${'AAAA-'.repeat(12)}AAAA"}\n`,
  haManagerStatus: '{"master_node":"","timestamp":1,"node_status":{},"service_status":{}}\n',
  haCommands: '',
  sharedSetAside: '{"storage":"sample","name":"sample","location":""}\n',
  cephConf: '[global]\n',
});

function smallest(schema: TSchema): unknown {
  if (schema.anyOf) return smallest(schema.anyOf[0]);
  if (schema.type === 'object')
    return Object.fromEntries(
      (schema.required ?? []).map((key: string) => [key, smallest(schema.properties[key])]),
    );
  const values: Record<string, unknown> = { array: [], string: 'sample', boolean: false };
  return values[schema.type] ?? 1;
}

export function sampleDocuments(node: string): Record<string, string> {
  const entries = documentKinds.map(({ template, schema }) => {
    const path = template
      .replace('{node}', node)
      .replace('{vmid}', '100')
      .replace(/\{\w+\}/g, 'sample');
    const { name } = identifyDocument(path);
    return [
      path,
      (name && samples(node)[name]) ?? (schema ? `${JSON.stringify(smallest(schema))}\n` : '# sample\n'),
    ];
  });
  return Object.fromEntries(entries);
}

export async function storeWith(documents: Readonly<Record<string, string>>): Promise<MemoryStore> {
  const store = new MemoryStore();
  await store.commit(
    [],
    Object.entries(documents).map(([path, text]) => ({ path, text })),
  );
  return store;
}
