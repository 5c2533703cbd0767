/**
 * Translates the user's `lxc.*` lines. They are written for Proxmox VE, whose LXC has more keys and which provides
 * volumes and network devices by other means. Each line must still have the effect that it has there.
 */

import { shellQuoted } from '@ryokan/api/command-line/shell-quoted.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type LxcHost, stagePath } from './host-input.ts';

/** The key has no `lxc.` prefix. */
export type Line = readonly [key: string, value: string | number];

export function parseRawLines(text: string | undefined): (readonly [key: string, value: string])[] {
  return (text ?? '').split('\n').flatMap((line) => {
    const [, key, value = ''] = /^lxc\.([\w.-]+)\s*[:=]\s*(.*?)\s*$/is.exec(line) ?? [];
    return key === undefined ? [] : [[key, value] as const];
  });
}

/**
 * Returns the lines to append to the generated config. A line without a value clears all earlier lines with its key.
 * The `essential` lines with that key are then repeated, or the container would lose its volumes, for example.
 */
export function translateRawLines(
  text: string | undefined,
  host: LxcHost,
  essential: readonly Line[],
): Line[] {
  const lines = parseRawLines(text);
  assertNetLinesApply(lines, host);
  const hookVariables = lines.flatMap(([key, value]) =>
    key === 'environment.hooks' && value.includes('=') ? [shellQuoted(value)] : [],
  );
  const standardRoot = new RegExp(`/var/lib/lxc/${host.vmid}/rootfs(?![\\w.-])`, 'g');
  return lines.flatMap(([key, original]): Line[] => {
    // The ID mapping is generated. Debian's LXC has only one list of variables.
    if (/^idmap$/i.test(key) || key === 'environment.hooks') return [];
    if (key === 'environment.runtime') return [['environment', original]];
    if (original === '')
      return [[key, ''], ...essential.filter(([other]) => other === key || other.startsWith(`${key}.`))];
    const value = original.replace(standardRoot, stagePath('rootfs'));
    const isHook = key.startsWith('hook.') && key !== 'hook.version';
    return [[key, isHook && hookVariables.length > 0 ? `env ${hookVariables.join(' ')} ${value}` : value]];
  });
}

/** LXC gets each `netN` as a physical device, so it would take `link` for a device to move into the container. */
function assertNetLinesApply(lines: readonly Line[], { vmid, netDevices }: LxcHost): void {
  for (const { index } of netDevices) {
    const own = lines.filter(([key]) => key.startsWith(`net.${index}.`));
    const isRedefined = own.some(([key]) => key === `net.${index}.type`);
    const [key] = own.find(([name]) => /^net\.\d+\.(?:link$|veth\.)/.test(name)) ?? [];
    if (key !== undefined && !isRedefined)
      throw new RyokanError(
        'parameter',
        msg`[lxc.rawNetLine] the line '${`lxc.${key}`}' cannot change the network device net${index}. Remove it with 'pct edit ${vmid}', and set the bridge and VLAN in net${index}`,
        { context: { vmid } },
      );
  }
}
