/** The allow list for the config of a temporary container. See `isolated` in `RestoreOptions`. */

import { withExplicitFeatures } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { traitsOf } from '@ryokan/api/schema/traits/lookup.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { lxcDriver } from '../../guests/lxc/driver.ts';
import { isUnprivileged } from '../../guests/lxc/ids.ts';

/** Storage volumes are allowed because the restore creates a new volume for each of them. */
export function isolatedContainerConfig(properties: ConfigProperties): ConfigProperties {
  const allowed = Object.fromEntries(
    Object.entries(withExplicitFeatures(properties)).filter(
      ([key, text]) =>
        traitsOf('lxc', key).bootTest ||
        (/^(?:rootfs|mp\d+)$/.test(key) && lxcDriver.config.volumeOf(key, text)),
    ),
  );
  // Dropping the raw lxc.idmap lines must not make the container privileged.
  return isUnprivileged(properties) ? { ...allowed, unprivileged: '1' } : allowed;
}
