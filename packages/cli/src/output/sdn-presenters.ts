/** Text output of `ryokan sdn`. */
import type { Presenter } from './presenter.ts';
import { isRecord } from './render.ts';
import { printable } from './width.ts';

const textOf = (lines: readonly string[]): string => lines.map((line) => `${printable(line)}\n`).join('');
const rowsOf = (value: unknown) => (Array.isArray(value) ? value.filter(isRecord) : []);

export const sdnStatus: Presenter = (data) => {
  if (!isRecord(data)) return undefined;
  const changes = rowsOf(data.changes).map(({ kind, id, state }) => `  ${kind}/${id}: ${state}`);
  return textOf([
    changes.length > 0 ? 'Pending changes:' : 'No pending changes.',
    ...changes,
    ...rowsOf(data.problems).map(
      ({ severity, kind, id, message }) =>
        `${severity === 'error' ? 'Error' : 'Warning'}: ${kind}/${id}: ${message}`,
    ),
    ...(data.locked ? ['The configuration is locked.'] : []),
  ]);
};

export const sdnDiff: Presenter = (data) => {
  if (!isRecord(data)) return undefined;
  const diff = [data['interfaces-diff'], data['frr-diff']].filter(Boolean).join('\n').trimEnd();
  return textOf((diff || 'No changes to interfaces or routing.').replaceAll('\t', '    ').split('\n'));
};

export const sdnCreated: Presenter = (data) =>
  isRecord(data) && data.subnet
    ? textOf([
        `Subnet ${data.subnet}, ${data.type} zone, MTU ${data.mtu}, ${data.dhcp ? 'with' : 'without'} DHCP.`,
        ...(data.vnet ? [`Guests connect to it as the bridge '${data.vnet}'.`] : []),
        ...(data.type === 'evpn' ? ['EVPN is experimental and requires FRR on every node.'] : []),
        "Run 'ryokan sdn apply' to set up the network.",
      ])
    : undefined;

export const sdnChanged: Presenter = () => textOf(["Run 'ryokan sdn apply' to apply the change."]);
