/**
 * Follows the guests through /proc and their acknowledgements, without asking the product. It checks that no guest
 * runs on two nodes and keeps each guest's ledger.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { WrittenRecord } from '../../support/vm/record-guest.ts';
import { canRun } from '../can-run.ts';
import { AcknowledgementReader } from './acknowledgements.ts';
import { type GuestPlan, guests } from './guests.ts';
import type { Host } from './host.ts';
import { Ledger } from './ledger.ts';

const pollIntervalMs = 200;

export interface Instance {
  readonly vmid: number;
  readonly node: string;
  readonly pid: number;
  /** A QEMU that was started to receive a live migration. */
  readonly isIncoming: boolean;
}

/** Reads a file in /proc, or returns an empty string if the process has exited. */
function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8');
  } catch {
    return '';
  }
}

function childrenOf(pid: number): number[] {
  try {
    return readdirSync(`/proc/${pid}/task`).flatMap((task) =>
      (readProc(`${pid}/task/${task}/children`).match(/\d+/g) ?? []).map(Number),
    );
  } catch {
    return [];
  }
}

/** Returns the guests among the descendants of a process. */
function findInstances(node: string, pid: number): Instance[] {
  const words = readProc(`${pid}/cmdline`).split('\0');
  const vm = /qemu-system/.test(words[0] ?? '') ? /\bprocess=vm-(\d+)/.exec(words.join(' ')) : null;
  if (vm) return [{ vmid: Number(vm[1]), node, pid, isIncoming: words.includes('-incoming') }];
  const container = words[1] === '/sbin/init' ? /\/(\d{3})(?:\/|$)/m.exec(readProc(`${pid}/cgroup`)) : null;
  if (container) return [{ vmid: Number(container[1]), node, pid, isIncoming: false }];
  return childrenOf(pid).flatMap((child) => findInstances(node, child));
}

export class Observer {
  readonly violations = new Set<string>();
  #instances: Instance[] = [];
  readonly #ledgers = new Map(guests.map(({ vmid }) => [vmid, new Ledger()]));
  readonly #reader = new AcknowledgementReader();
  /** The nodes on which each guest was seen since `forgetVisits`. */
  readonly #visits = new Map<number, Set<string>>();
  readonly #timer = setInterval(() => this.poll(), pollIntervalMs);

  constructor(
    private readonly hosts: readonly Host[],
    private readonly folder: string,
  ) {}

  /** The file to which a VM appends its acknowledgements on any node. */
  reportsOf({ vmid }: GuestPlan): string {
    return join(this.folder, `${vmid}.reports`);
  }

  /** The guest's processes, oldest first, without a frozen one that another has replaced. */
  instancesOf({ vmid }: GuestPlan): Instance[] {
    const all = this.#instances.filter((instance) => instance.vmid === vmid);
    return all.filter(({ pid }, index) => index === all.length - 1 || canRun(pid));
  }

  ledgerOf({ vmid }: GuestPlan): Ledger {
    return this.#ledgers.get(vmid) as Ledger;
  }

  /** Starts an empty ledger for a new guest with the same VMID. */
  resetLedger(guest: GuestPlan): void {
    this.poll();
    this.#ledgers.set(guest.vmid, new Ledger());
  }

  wasOn({ vmid }: GuestPlan, node: string): boolean {
    return this.#visits.get(vmid)?.has(node) ?? false;
  }

  forgetVisits(): void {
    this.#visits.clear();
    this.poll();
  }

  poll(): void {
    const found = this.hosts.flatMap(({ name, machine }) => {
      const init = machine.process;
      return init ? findInstances(name, init.pid) : [];
    });
    const isKnown = ({ pid }: Instance) => this.#instances.some((known) => known.pid === pid);
    const remaining = this.#instances.filter(({ pid }) => found.some((instance) => instance.pid === pid));
    this.#instances = [...remaining, ...found.filter((instance) => !isKnown(instance))];
    for (const guest of guests) this.#follow(guest);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #follow(guest: GuestPlan): void {
    const instances = this.instancesOf(guest);
    const nodes = instances.map(({ node }) => node);
    this.#visits.set(guest.vmid, new Set([...(this.#visits.get(guest.vmid) ?? []), ...nodes]));
    // The target of a live migration waits for the source. If both run, their acknowledgements show it.
    if (new Set(nodes).size > 1 && instances.slice(1).some(({ isIncoming }) => !isIncoming))
      this.violations.add(`invariant 1: guest ${guest.vmid} runs on ${nodes.join(' and ')}`);
    const ledger = this.ledgerOf(guest);
    const node = nodes.at(-1) ?? ledger.last?.node;
    for (const record of this.#newRecords(guest, instances)) {
      const proof = ledger.add({ ...record, time: Date.now(), node });
      if (proof) this.violations.add(`invariant 1: guest ${guest.vmid} ran twice: ${proof}`);
    }
  }

  #newRecords(guest: GuestPlan, instances: readonly Instance[]): WrittenRecord[] {
    return guest.type === 'lxc'
      ? instances.flatMap(({ pid }) => this.#reader.readContainer(`/proc/${pid}/root/dev/acknowledged`))
      : this.#reader.readVm(this.reportsOf(guest));
  }
}
