/** The text of `pvenode`, `pve-firewall` and `pct df` in the layout of Proxmox VE, which scripts parse. */
import type { Presenter } from './presenter.ts';
import { cell, isRecord, keyValueLines, tableStyle } from './render.ts';
import { type Column, table } from './table.ts';
import { printable } from './width.ts';

const lines = (texts: readonly unknown[]): string =>
  texts.map((text) => `${printable(String(text))}\n`).join('');
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
const present = (values: Readonly<Record<string, unknown>>): string =>
  keyValueLines(
    Object.entries(values).flatMap(([key, value]) =>
      value === undefined ? [] : [[key, cell(value, undefined, false)] as const],
    ),
  );

function shortSize(bytes: unknown): string {
  if (typeof bytes !== 'number') return '-';
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return power === 0 ? String(bytes) : `${(bytes / 1024 ** power).toFixed(1)}${'KMGT'[power - 1]}`;
}

const usageColumns: readonly Column[] = [
  { title: 'MP' },
  { title: 'Volume' },
  ...['Size', 'Used', 'Avail', 'Use%'].map((title) => ({ title, align: 'right' as const })),
  { title: 'Path' },
];

export const scriptPresenters: Readonly<Record<string, Presenter>> = {
  'pct df': (data, { session }) => {
    const rows = listOf(data)
      .filter(isRecord)
      .map(({ key, volume, size, used, available, mp }) => {
        const percent = (100 * Number(used)) / Number(size);
        return [
          key,
          volume,
          ...[size, used, available].map(shortSize),
          Number.isFinite(percent) ? percent.toFixed(1) : '-',
          mp,
        ].map(String);
      });
    return table(usageColumns, rows, { ...tableStyle(session.output), width: undefined });
  },
  'pvenode config get': (data) => {
    if (!isRecord(data)) return undefined;
    const { description, digest: _digest, ...options } = data;
    const comments = description ? String(description).trimEnd().split('\n') : [];
    return (
      lines(comments.map((line) => `#${line}`)) + present(Object.fromEntries(Object.entries(options).sort()))
    );
  },
  'pvenode acme account list': (data) =>
    lines(
      listOf(data)
        .filter(isRecord)
        .map(({ name }) => name),
    ),
  'pvenode acme account info': (data) => {
    if (!isRecord(data)) return undefined;
    const head = present({
      'Directory URL': data.directory,
      'Account URL': data.location,
      'Terms Of Service': data.tos,
    });
    if (!isRecord(data.account)) return head;
    const { id, contact, createdAt, initialIp, status } = data.account;
    return [
      `${head}\nAccount information:\n`,
      present({ ID: id }),
      contact ? 'Contact:\n' : '',
      ...listOf(contact).map((address) => `\t- ${lines([address])}`),
      present({ 'Creation date': createdAt, 'Initial IP': initialIp, Status: status }),
    ].join('');
  },
  'pve-firewall localnet': (data) => {
    if (!isRecord(data)) return undefined;
    const [detected = '127.0.0.0/8', ...others] = listOf(data.detected);
    return present({
      'local hostname': data.node,
      'local IP address': data.address,
      'network auto detect': detected,
      [`using ${data.alias ? 'user defined' : 'detected'} local_network`]: data.alias ?? detected,
      'management access also from': data.alias ? undefined : others.join(' ') || undefined,
      'accepting cluster traffic from/to': listOf(data.peers).join(' ') || undefined,
    });
  },
  'pve-firewall simulate': (data, { session }) =>
    isRecord(data) && isRecord(data.packet)
      ? lines([
          'Test packet:',
          ...Object.entries(data.packet).map(([key, value]) => `  ${key.padEnd(8)}: ${value}`),
          ...(session.output.verbose ? listOf(data.trace) : []),
          `ACTION: ${data.action}`,
        ])
      : undefined,
};
