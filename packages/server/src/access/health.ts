/** Health checks for the initial password and for the connections of directory realms. */
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { finding, type HealthCheck } from '../host/health-check.ts';
import type { DataPaths } from '../host/paths.ts';
import { hasInitialPassword } from './auth/initial-password.ts';
import { loadDirectoryModules } from './realms/directory/load.ts';
import { realms, realmsDigest } from './realms/realm-config.ts';

export const initialPasswordCheck = (store: ConfigStore, paths: DataPaths): HealthCheck => ({
  id: 'initial-password',
  async run() {
    if (!(await hasInitialPassword(store, paths))) return [];
    const text = msg`[node.initialPassword] The password of admin@pve is still the initial one. Change it.`;
    const remedy = msg`[health.passwordRemedy] Run 'pveum passwd admin@pve'.`;
    return [finding('initial-password', 'warning', text, { remedy, isShared: true })];
  },
});

export const realmTlsCheck = (store: ConfigStore): HealthCheck => ({
  id: 'realm-tls',
  intervalMs: 15 * 60_000,
  inputs: () => realmsDigest(store),
  async run() {
    const directories = realms(store).filter(({ type }) => type === 'ldap' || type === 'ad');
    if (directories.length === 0) return [];
    const { storedSettings, tlsFindings } = await loadDirectoryModules();
    return (await Promise.all(directories.map((realm) => tlsFindings(storedSettings(store, realm))))).flat();
  },
});
