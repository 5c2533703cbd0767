/** Implements `ryokan cluster update`. The update runs in a task of this node, so this command may end at any time. */

import { messageOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterResources } from '@ryokan/api/methods/cluster/cluster.ts';
import {
  clusterUpdateCancel,
  clusterUpdatePlan,
  clusterUpdateResume,
  clusterUpdateStart,
  clusterUpdateStatus,
} from '@ryokan/api/methods/cluster/cluster-update.ts';
import { nodeAptRefresh } from '@ryokan/api/methods/node/packages.ts';
import { taskLog, taskStatus, taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { type ClusterClient, daemonClient } from '@ryokan/server/cluster/rpc/cluster-client.ts';
import { readSettings } from '@ryokan/server/host/node-settings.ts';
import { pathsOf, runningDaemon } from '../node-settings.ts';
import { askYesOrNo, note, Problem, parseOptions, printLine } from '../terminal.ts';

type Plan = ResultOf<typeof clusterUpdatePlan>;
type Status = ResultOf<typeof clusterUpdateStatus>;
type Values = ReturnType<typeof parse>['values'];

const parse = (args: string[]) =>
  parseOptions(
    args,
    {
      data: { type: 'string' },
      nodes: { type: 'string' },
      reboot: { type: 'string' },
      'shutdown-guests': { type: 'boolean', default: false },
      'allow-removals': { type: 'boolean', default: false },
      'no-refresh': { type: 'boolean' },
      yes: { type: 'boolean' },
      detach: { type: 'boolean' },
      'output-format': { type: 'string', default: 'text' },
    } as const,
    true,
  );

export async function clusterUpdate(args: string[]): Promise<number> {
  const { values, positionals } = parse(args);
  if (!['text', 'json'].includes(values['output-format']))
    throw new Problem('--output-format takes text or json', 2);
  const action = (['', 'plan', 'status', 'stop', 'resume', 'cancel'] as const).find(
    (name) => name === positionals.join(' '),
  );
  if (action === undefined)
    throw new Problem("use 'ryokan cluster update [plan|status|stop|resume|cancel]'", 2);
  const fixed = (['nodes', 'reboot', 'no-refresh'] as const).find((name) => values[name] !== undefined);
  if (action === 'resume' && fixed)
    throw new Problem(
      `--${fixed} has no effect on resume; omit it, or cancel the update and start a new one`,
      2,
    );
  // An unset shell variable must not select all nodes.
  if (values.nodes !== undefined && splitList(values.nodes).length === 0)
    throw new Problem('--nodes names no node; omit it to update all nodes', 2);
  return new UpdateCommand(values)[action || 'start']();
}

class UpdateCommand {
  private readonly options;
  private readonly client: ClusterClient;
  private readonly self: string;

  constructor(private readonly values: Values) {
    const reboot = (['auto', 'always', 'never'] as const).find((name) => name === (values.reboot ?? 'auto'));
    if (!reboot) throw new Problem('--reboot takes auto, always or never', 2);
    this.options = {
      ...this.consents(),
      reboot,
      ...(values.nodes === undefined ? {} : { nodes: values.nodes }),
    };
    const paths = pathsOf(values.data);
    if (!runningDaemon(paths)) throw new Problem('the node is not running', 3);
    this.self = readSettings(paths).node;
    // The daemon restarts when Ryokan itself is updated.
    this.client = daemonClient(paths, { user: 'root@pam', retrySeconds: 120 });
  }

  async plan(): Promise<number> {
    return (await this.showPlan()).nodes.some(({ blockers }) => blockers.length > 0) ? 1 : 0;
  }

  async start(): Promise<number> {
    const { state } = await this.readStatus();
    if (['running', 'failed', 'stopped'].includes(state))
      throw new Problem(
        "another cluster update is unfinished; see 'ryokan cluster update status', then resume or cancel it",
      );
    const { nodes, digest } = await this.showPlan();
    if (nodes.some(({ blockers }) => blockers.length > 0))
      throw new Problem('the update cannot start; see the plan');
    if (nodes.every(({ skip }) => skip)) return 0;
    if (!this.values.yes) await confirm();
    return this.follow(await this.client.send(this.self, clusterUpdateStart, { ...this.options, digest }));
  }

  async resume(): Promise<number> {
    return this.follow(await this.client.send(this.self, clusterUpdateResume, this.consents()));
  }

  async status(): Promise<number> {
    const status = await this.readStatus();
    this.print(status, statusLines(status));
    return status.state === 'failed' ? 1 : 0;
  }

  async stop(): Promise<number> {
    const { state, coordinator: node = '', upid = '' } = await this.readStatus();
    if (state !== 'running') throw new Problem('no cluster update is running');
    await this.client.send(node, taskStop, { node, upid });
    await this.client.waitForTask(upid).catch(() => undefined);
    if ((await this.readStatus()).state === 'running')
      throw new Problem(
        `the stop is not recorded yet. If node '${node}' is rebooting, try again afterwards; without quorum, it is recorded when the quorum returns`,
      );
    return this.status();
  }

  async cancel(): Promise<number> {
    await this.client.send(this.self, clusterUpdateCancel, {});
    return this.status();
  }

  private consents() {
    return {
      'shutdown-guests': this.values['shutdown-guests'],
      'allow-removals': this.values['allow-removals'],
    };
  }

  private readStatus = (): Promise<Status> => this.client.getOnce(this.self, clusterUpdateStatus, {});

  private print(result: object, lines: readonly string[]): void {
    for (const line of this.values['output-format'] === 'json' ? [JSON.stringify(result)] : lines)
      printLine(line);
  }

  private async showPlan(): Promise<Plan> {
    const rows = await this.client.getOnce(this.self, clusterResources, { type: 'node' });
    if (rows.length < 2) throw new Problem("this node is not in a cluster; run 'pvenode updates install'");
    const chosen = this.values.nodes ? splitList(this.values.nodes) : rows.map(({ node = '' }) => node);
    const statusOf = (name: string) => rows.find(({ node }) => node === name)?.status;
    const unknown = chosen.find((name) => statusOf(name) === undefined);
    if (unknown !== undefined) throw new Problem(`no such node '${unknown}'`, 2);
    // New lists would change the versions that a running update has planned, and make it fail.
    if (!this.values['no-refresh'] && (await this.readStatus()).state !== 'running')
      await this.refresh(chosen.filter((name) => statusOf(name) === 'online'));
    const plan = await this.client.getOnce(this.self, clusterUpdatePlan, this.options);
    this.print(plan, planLines(plan, this.options.reboot));
    return plan;
  }

  private async refresh(nodes: readonly string[]): Promise<void> {
    const { client } = this;
    note('refreshing the package lists');
    await Promise.all(
      nodes.map(async (node) => {
        try {
          await client.waitForTask(await client.send(node, nodeAptRefresh, { node, quiet: true }));
        } catch (error) {
          throw new Problem(`node '${node}': ${messageOf(error)} (--no-refresh uses the present lists)`);
        }
      }),
    );
  }

  /** Prints the logs of the update's tasks until it has ended. */
  private async follow(first: string): Promise<number> {
    if (this.values.detach) {
      this.print({ upid: first }, [first]);
      return 0;
    }
    note(
      "the update continues if this command ends or this node reboots; see 'ryokan cluster update status'",
    );
    await printLog(this.client, first);
    for (let upid = first; ; await this.client.pause()) {
      const status = await this.client.get(this.self, clusterUpdateStatus, {});
      if (status.state !== 'running') {
        // A task that was refused has left the record of an earlier update.
        if (status.upid !== upid) await this.client.waitForTask(upid);
        this.print(status, statusLines(status));
        return status.state === 'done' ? 0 : 1;
      }
      if (status.upid === undefined || status.upid === upid) continue;
      upid = status.upid;
      await printLog(this.client, upid);
    }
  }
}

/** Prints the log of a task until the task has ended. */
export async function printLog(client: ClusterClient, upid: string, print = note): Promise<void> {
  const node = parseUpid(upid)?.node ?? '';
  for (let start = 0; ;) {
    // The status is read first, so that the log is complete if the task has ended.
    const { status } = await client.get(node, taskStatus, { node, upid });
    const page = await client.get(node, taskLog, { node, upid, start, limit: 1000 });
    const lines = page.filter(({ n, t }) => n > start && t !== 'no content');
    for (const { n, t } of lines) {
      print(t);
      start = n;
    }
    if (status !== 'stopped') await client.pause();
    else if (lines.length === 0) return;
  }
}

async function confirm(): Promise<void> {
  if (!process.stdin.isTTY) throw new Problem('add --yes to start the update without a terminal', 2);
  if (!(await askYesOrNo('Start the update?'))) throw new Problem('the update was not started');
}

function guestLine({ vmid, type, action, target, ha }: Plan['nodes'][number]['guests'][number]): string {
  const node = ha ? 'a node that HA chooses' : target;
  const effect = {
    migrate: `migrates live to ${node}, and back`,
    restart: `restarts on ${node}, and again on its return`,
    shutdown: 'is shut down during the update',
  }[action];
  return `  ${type === 'qemu' ? 'VM' : 'CT'} ${vmid} ${effect}`;
}

function planLines({ nodes }: Plan, reboot: 'auto' | 'always' | 'never'): string[] {
  return nodes.flatMap((row) => {
    const caveats = [
      ...(row.held?.length ? [`  keeps back ${row.held.join(', ')}`] : []),
      ...(row['lists-outdated'] ? ['  has missing or outdated package lists'] : []),
      ...(row['reboot-required'] && reboot === 'never' ? ['  needs a reboot'] : []),
      ...(row['kernel-warning'] ? [`  WARNING: ${row['kernel-warning']}`] : []),
    ];
    if (row.skip)
      return [`${row.node}: ${caveats.length > 0 ? 'nothing to install' : 'up to date'}`, ...caveats];
    const rebootText = {
      auto: row['reboot-required'] || row['reboot-expected'] ? 'reboot' : 'reboot if needed',
      always: 'reboot',
      never: 'no reboot',
    };
    // A node that could not be queried has no figures.
    const figures =
      row.updates === 0 && row.blockers.length > 0
        ? ''
        : ` updates: ${row.updates} (security: ${row.security}), ${rebootText[reboot]}`;
    return [
      `${row.node}:${figures}`,
      ...(row.removals.length > 0 ? [`  removes ${row.removals.join(', ')}`] : []),
      ...caveats,
      ...(reboot === 'auto' && row['reboot-expected'] === 0 && row.blockers.length === 0
        ? ['  guests stay, unless a package asks for a reboot']
        : []),
      ...row.guests.map(guestLine),
      ...row.blockers.map((text) => `  BLOCKED: ${text}`),
    ];
  });
}

function statusLines({ state, coordinator, error, warnings = [], nodes }: Status): string[] {
  if (state === 'none') return ['No cluster update has run yet.'];
  return [
    `State: ${state} (coordinator: ${coordinator})`,
    ...nodes.map(({ node, step, rebooted, maintenance, guests }) => {
      const away =
        step === 'done' || guests.length === 0
          ? []
          : [`guests to bring back: ${guests.map(({ vmid }) => vmid).join(' ')}`];
      return `${node}: ${[step, ...(rebooted ? ['rebooted'] : []), ...(maintenance ? ['in maintenance mode'] : []), ...away].join(', ')}`;
    }),
    ...nodes.flatMap(({ node, held }) => (held ? [`Warning: ${node} keeps back ${held.join(', ')}`] : [])),
    ...warnings.map((text) => `Warning: ${text}`),
    ...(error ? [`Error: ${error}`] : []),
    ...(state === 'failed' || state === 'stopped' ? ["Continue with 'ryokan cluster update resume'."] : []),
  ];
}
