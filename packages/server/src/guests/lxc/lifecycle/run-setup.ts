/** Translates a container config into options for the in-container setup and runs it. */

import { lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import type { IdRange } from '../../../host/process/user-namespace.ts';
import { isApplication } from '../application/kind.ts';
import { setUpNames } from '../application/names.ts';
import { defaultHostname, type LxcConfig } from '../config.ts';
import { parseNetDevice } from '../net-device.ts';
import { nestingWarning } from '../setup/nesting.ts';
import type { SetUpOptions } from '../setup/options.ts';
import { setUpContainer, writeIfPossible } from '../setup/setup.ts';
import { ContainerTree } from '../setup/tree.ts';

export interface ContainerSetupRequest {
  readonly vmid: number;
  /** Mount point of the container's root file system. */
  readonly root: string;
  readonly ids: readonly IdRange[];
  readonly config: LxcConfig;
  readonly password?: string | undefined;
  readonly sshKeys?: string | undefined;
  /** Set if the container has just been created or cloned. */
  readonly origin?: SetUpOptions['origin'];
  readonly scratchFolder?: string;
  readonly log: (line: AnyText) => void;
  readonly onNoLogin?: SetUpOptions['onNoLogin'];
}

/**
 * Configures the host name, name servers, network and terminals in the container. See
 * guests/lxc/setup/setup.ts.
 */
export async function runContainerSetup(options: ContainerSetupRequest): Promise<void> {
  const { vmid, root, ids, config, password, sshKeys, origin, scratchFolder, log, onNoLogin } = options;
  const nets = lxcNetKeys.flatMap((key) => {
    const text = config[key];
    if (text === undefined) return [];
    const { name, ip, gw, ip6, gw6 } = parseNetDevice(key, text);
    return [{ name, ...omitUndefined({ ip, gw, ip6, gw6 }) }];
  });
  const { hostname = defaultHostname(vmid), nameserver, searchdomain, timezone, ostype, tty } = config;
  const setup = {
    hostname,
    nets,
    ...omitUndefined({ nameserver, searchdomain, timezone, ostype, tty, console: config.console }),
  };
  const tree = new ContainerTree(root, ids);
  const setUpSystem = () =>
    setUpContainer({
      root,
      ids,
      config: setup,
      ...omitUndefined({ password, sshKeys, origin, scratchFolder, onNoLogin }),
      log,
    });
  if (isApplication(config)) {
    // Some images run an SSH server, so a login that the user has asked for is still set up.
    if (password !== undefined || sshKeys !== undefined) await setUpSystem();
    return writeIfPossible({ ...omitUndefined({ origin }), log }, () => setUpNames(tree, setup, log));
  }
  await setUpSystem();
  const warning = nestingWarning(tree, config, vmid);
  if (warning) log(warning);
}

/** Returns the object without its undefined values. */
function omitUndefined<T extends Record<string, unknown>>(
  values: T,
): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as never;
}
