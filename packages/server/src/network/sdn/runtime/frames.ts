/**
 * Sends and receives the frames with which nodes probe their VNets. The frames are broadcast with an experimental
 * EtherType, so the nodes need no addresses in the VNets and guests ignore them.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createInterface } from 'node:readline';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { installedPath } from '../../../host/install-layout.ts';
import { guarded } from '../../../host/unexpected-errors.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { PlannedVnet } from '../compiler/plan.ts';

const smallFrameBytes = 100;
const responseTimeoutMs = 20_000;
/** Guests can send such frames too, so the number of senders is bounded. */
const maxSenders = 64;

export class FrameProbe {
  /** The size of the largest frame, by VNet and sending node. */
  readonly received = new Map<string, Map<string, number>>();
  private readonly child;
  private acknowledged = 0;
  private hasEnded = false;

  /** The helper exits by itself after two minutes. */
  constructor(
    private readonly id: string,
    private readonly node: string,
    readonly vnets: readonly PlannedVnet[],
    onEnd: () => void,
  ) {
    for (const { name } of vnets) this.received.set(name, new Map());
    // The bridges of an EVPN zone have the same address on all nodes, so the frames need another one.
    const mac = `06${createHash('sha256').update(node).digest('hex').slice(0, 10)}`;
    this.child = spawn(installedPath('ryokan-helper'), ['frames', mac], {
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    const end = guarded('the end of a VNet probe', () => {
      this.hasEnded = true;
      onEnd();
    });
    this.child.on('error', end).on('close', end);
    this.child.stdin.on('error', end);
    createInterface({ input: this.child.stdout }).on(
      'line',
      guarded('a VNet probe', (line: string) => this.onLine(line)),
    );
  }

  /** Sends a small and a full-size frame into each VNet. */
  send(): Promise<void> {
    for (const { name, mtu } of this.vnets)
      for (const size of [smallFrameBytes, mtu])
        this.child.stdin.write(`${name} ${size} ${this.id}/${this.node}\n`);
    return this.flush();
  }

  /** Resolves once the helper is listening and has reported the frames that have arrived so far. */
  async flush(): Promise<void> {
    const before = this.acknowledged;
    this.child.stdin.write('\n');
    await waitUntil(() => this.hasEnded || this.acknowledged > before, {
      intervalMs: 5,
      timeoutMs: responseTimeoutMs,
    });
    if (this.acknowledged === before) throw probeFailed();
  }

  close(): void {
    this.child.stdin.end();
  }

  private onLine(line: string): void {
    if (line === '') this.acknowledged++;
    const [device = '', size, id, node] = line.split(/[ /]/);
    const sizes = this.received.get(device);
    if (id === this.id && node && sizes && sizes.size < maxSenders)
      sizes.set(node, Math.max(sizes.get(node) ?? 0, Number(size)));
  }
}

export const probeFailed = (): RyokanError =>
  new RyokanError('state', msg`[sdnNode.probeFailed] the probe of the VNets is not running on this node`);
