/** Implements `pct cpusets`. */
import { exitCode } from '../../errors.ts';
import type { LocalCommand } from '../../local-command.ts';
import { isRecord, machineReadableText } from '../../output/render.ts';

/** Expands a list such as `0-2,5`. */
const parseCpus = (list: string): number[] =>
  list.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  });

function chart(rows: readonly { readonly vmid: number; readonly cpus: readonly number[] }[]): string {
  if (rows.length === 0) return 'no running containers\n';
  const idWidth = Math.max(...rows.map(({ vmid }) => String(vmid).length));
  const lines = rows.map(({ vmid, cpus }) => {
    const cells = Array.from({ length: Math.max(...cpus) + 1 }, (_, cpu) =>
      cpus.includes(cpu) ? cpu : ' '.repeat(String(cpu).length),
    );
    return `${String(vmid).padStart(idWidth)}:  ${cells.join(' ')}`;
  });
  const rule = '-'.repeat(Math.max(...lines.map(({ length }) => length)));
  return `${[rule, ...lines, rule].join('\n')}\n`;
}

export const cpusetsCommand: LocalCommand = {
  spec: { words: 'pct cpusets', args: [], params: {}, required: [], implied: [] },
  description: 'Shows the CPUs that each running container may use.',
  paramHelp: {},
  async run({ api, localNode, system, output }) {
    const { data } = await api.call('GET', `/nodes/${encodeURIComponent(localNode)}/lxc`, {});
    const rows = (Array.isArray(data) ? data.filter(isRecord) : [])
      .flatMap(({ vmid, pid }) => {
        const status = pid ? system.readText(`/proc/${pid}/status`) : undefined;
        const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(status ?? '')?.[1];
        return list === undefined ? [] : [{ vmid: Number(vmid), cpus: parseCpus(list) }];
      })
      .sort((a, b) => a.vmid - b.vmid);
    system.out((await machineReadableText(rows, output.format)) ?? chart(rows));
    return exitCode.ok;
  },
};
