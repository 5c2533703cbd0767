/** The keys of WireGuard interfaces. Old keys stay stored, because a rollback can bring their interfaces back. */
import { generateKeyPairSync } from 'node:crypto';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { fabricInterfaceFields } from '@ryokan/api/schema/sdn/routing.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import type { Write } from '../../../config-store/store.ts';
import { findById, type PendingConfig, parseEach } from '../model.ts';

const path = catalog.sdnWireguardKeys.path();

/** Returns the private keys by public key. */
export const readWireguardKeys = (store: StoreView): Record<string, string> => ({
  ...catalog.sdnWireguardKeys.parse(store.get(path)?.text),
});

function addKey(keys: Record<string, string>): string {
  const pair = generateKeyPairSync('x25519', {
    publicKeyEncoding: { type: 'spki', format: 'der' },
    privateKeyEncoding: { type: 'pkcs8', format: 'der' },
  });
  const raw = (der: Buffer) => der.subarray(-32).toString('base64');
  keys[raw(pair.publicKey)] = raw(pair.privateKey);
  return raw(pair.publicKey);
}

/** Gives each interface of an edited node its former key or a new one. A caller cannot choose another node's key. */
export function withWireguardKeys(
  store: StoreView,
  previous: PendingConfig,
  next: PendingConfig,
): { config: PendingConfig; writes: Write[] } {
  const edited = next.fabricNodes.filter(
    (node) => node.protocol === 'wireguard' && node.interfaces && !previous.fabricNodes.includes(node),
  );
  if (edited.length === 0) return { config: next, writes: [] };
  const keys = readWireguardKeys(store);
  const count = Object.keys(keys).length;
  const fabricNodes = next.fabricNodes.map((node) => {
    if (!edited.includes(node)) return node;
    const former = parseEach(fabricInterfaceFields, findById(previous.fabricNodes, node.id)?.interfaces);
    const interfaces = (node.interfaces ?? []).map((text) => {
      const result = readPropertyString(fabricInterfaceFields, text);
      if (result.errors) return text;
      const link = result.value;
      const key = former.find(({ name }) => name === link.name)?.public_key;
      return formatPropertyString(fabricInterfaceFields, {
        ...link,
        public_key: key && keys[key] ? key : addKey(keys),
      });
    });
    return { ...node, interfaces };
  });
  const writes = Object.keys(keys).length > count ? [{ path, text: `${JSON.stringify(keys)}\n` }] : [];
  return { config: { ...next, fabricNodes }, writes };
}
