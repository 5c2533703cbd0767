/**
 * Hand-written container template commands: `pveam` subcommands and `ryokan template build`. `pveam update`
 * and `pveam download` are not here because they map directly to API methods.
 */
import { exitCode, UsageError } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { isRecord, machineReadableText, tableStyle } from '../output/render.ts';
import { table } from '../output/table.ts';
import type { Session } from '../session.ts';
import { finishTask } from '../task-follow.ts';

const sections = ['mail', 'oci', 'system', 'turnkeylinux'] as const;
const buildOptions = ['suite', 'arch', 'mirror', 'filename'] as const;
const nodePath = (session: Session): string => `/nodes/${encodeURIComponent(session.localNode)}`;

/**
 * Prints rows as JSON or YAML if requested, and otherwise as unwrapped columns that scripts can parse. The
 * header is omitted if all titles are empty.
 */
export async function printRows(
  session: Session,
  rows: readonly Record<string, unknown>[],
  titles: readonly string[],
  lineOf: (row: Record<string, unknown>) => string[],
): Promise<number> {
  const { system, output } = session;
  const machine = await machineReadableText(rows, output.format);
  const plain = { ...tableStyle(output), border: false, width: undefined };
  const style = { ...plain, header: plain.header && titles.some((title) => title !== '') };
  const columns = titles.map((title) => ({ title }));
  if (machine !== undefined) system.out(machine);
  else if (rows.length > 0) system.out(table(columns, rows.map(lineOf), style));
  return exitCode.ok;
}

async function rowsOf(session: Session, path: string, params: Record<string, string> = {}) {
  const { data } = await session.api.call('GET', path, params);
  return Array.isArray(data) ? data.filter(isRecord) : [];
}

const available: LocalCommand = {
  spec: {
    words: 'pveam available',
    args: [],
    params: { section: { type: 'string', enum: sections } },
    required: [],
    implied: [],
  },
  description: 'Lists the container templates that can be downloaded.',
  paramHelp: { section: { description: 'Only templates of this section.' } },
  plain: true,
  run: async (session, parsed) => {
    const section = singleParam(parsed, 'section');
    const offered = await rowsOf(session, `${nodePath(session)}/aplinfo`);
    const rows = offered
      .filter((row) => section === undefined || row.section === section)
      .sort((a, b) => (`${a.section} ${a.template}` < `${b.section} ${b.template}` ? -1 : 1));
    return printRows(session, rows, ['', ''], (row) => [String(row.section), String(row.template)]);
  },
};

const list: LocalCommand = {
  spec: {
    words: 'pveam list',
    args: ['storage'],
    params: { storage: { type: 'string', format: 'pve-storage-id' } },
    required: ['storage'],
    implied: [],
  },
  description: 'Lists the container templates of a storage.',
  paramHelp: { storage: { description: 'The storage identifier.' } },
  plain: true,
  run: async (session, parsed) => {
    const path = `${nodePath(session)}/storage/${encodeURIComponent(singleParam(parsed, 'storage') ?? '')}/content`;
    const rows = await rowsOf(session, path, { content: 'vztmpl' });
    const megabytes = (size: unknown) => `${(Number(size) / 1024 ** 2).toFixed(2)}MB`;
    return printRows(session, rows, ['NAME', 'SIZE'], (row) => [String(row.volid), megabytes(row.size)]);
  },
};

const remove: LocalCommand = {
  spec: {
    words: 'pveam remove',
    args: ['template_path'],
    params: { template_path: { type: 'string' } },
    required: ['template_path'],
    implied: [],
  },
  description: 'Removes a container template.',
  paramHelp: { template_path: { description: 'Volume ID: local:vztmpl/debian-12.tar.zst.' } },
  run: async (session, parsed) => {
    const volid = singleParam(parsed, 'template_path') ?? '';
    const [, storage] = /^([^/:]+):vztmpl\/[^/]+$/.exec(volid) ?? [];
    if (storage === undefined)
      throw new UsageError(`'${volid}' is no volume id of a template`, 'pveam remove');
    const path = `${nodePath(session)}/storage/${encodeURIComponent(storage)}/content/${encodeURIComponent(volid)}`;
    const { data } = await session.api.call('DELETE', path, {});
    return finishTask(session, data, { write: session.system.out });
  },
};

/** `ryokan template build debian` builds a template on the local node. The storage defaults to `local`. */
const build: LocalCommand = {
  spec: {
    words: 'ryokan template build',
    args: ['distribution'],
    params: {
      distribution: { type: 'string', enum: ['debian', 'ubuntu'] },
      storage: { type: 'string', format: 'pve-storage-id' },
      ...Object.fromEntries(buildOptions.map((name) => [name, { type: 'string' as const }])),
    },
    required: ['distribution'],
    implied: [],
  },
  description: 'Builds a container template from the packages of a distribution.',
  paramHelp: {
    distribution: { description: 'Distribution of the template.' },
    storage: { description: 'Storage for the template.', default: 'local' },
    suite: { description: 'Name of the release, such as trixie or noble.', default: 'release of the node' },
    arch: { description: 'Architecture of the template.', default: 'architecture of the node' },
    mirror: { description: 'Mirror to download packages from.' },
    filename: { description: 'Name of the template, ending with .tar.zst.' },
  },
  run: async (session, parsed) => {
    const path = `${nodePath(session)}/storage/${encodeURIComponent(singleParam(parsed, 'storage') ?? 'local')}/build-template`;
    const given = ['distribution', ...buildOptions].flatMap((name) => {
      const value = singleParam(parsed, name);
      return value === undefined ? [] : [[name, value] as const];
    });
    const { data } = await session.api.call('POST', path, Object.fromEntries(given));
    return finishTask(session, data, { write: session.system.out });
  },
};

export const templateCommands: readonly LocalCommand[] = [available, list, remove, build];
