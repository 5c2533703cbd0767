/** Recognizes RBD storages that describe the same pool in different ways. */
import { formatIp, parseIp } from '@ryokan/api/ip-address.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { StorageConfig } from '../driver.ts';

/** Returns the canonical IP addresses in text such as `10.0.0.1`, `[fd00::1]:6789` or `[v2:10.0.0.1:3300/0,v1:…]`. */
export function addressesIn(text: string): string[] {
  const addresses = text.split(/[\s,;]+/).flatMap((item) => {
    const bare = item.replace(/^\[?(?:v[12]|any):/, '').replace(/\/\d+\]?$/, '');
    const ip = parseIp(
      /\[([\da-f:.]+)\]/i.exec(bare)?.[1] ?? /^\[?([\d.]+)(?::\d+)?\]?$/.exec(bare)?.[1] ?? bare,
    );
    return ip ? [formatIp(ip)] : [];
  });
  return [...new Set(addresses)];
}

/** Fills in the default pool, and drops a `monhost` that names the managed cluster. Other types are unchanged. */
export function withCanonicalPool(store: Pick<ConfigStore, 'get'>, config: StorageConfig): StorageConfig {
  if (config.type !== 'rbd') return config;
  const conf = store.get('ceph.conf')?.text ?? '';
  const managed = addressesIn(/^[ \t]*mon[ _-]host[ \t]*=([^#\n]*)/m.exec(conf)?.[1] ?? '');
  const { monhost = '', ...rest } = config.properties;
  const isManaged = addressesIn(monhost).some((address) => managed.includes(address));
  return { ...config, properties: { pool: 'rbd', ...(isManaged ? rest : config.properties) } };
}
