/**
 * Mixes operator steps with faults on a three-node cluster, also in the middle of a step, and checks after each round:
 * 1. A guest never runs on two nodes.
 * 2. No acknowledged write is lost, except at a failover to a replica, and then the newer disk is set aside.
 * 3. A guest that is shown as protected fails over.
 * 4. Within 60 s after a fault has healed, no lock, task or HA state is stuck.
 * 5. No guest restarts or loses writes unless its own node failed or was fenced.
 *
 * The integration suite plays three minutes with a fixed seed. `./ryokan test exploration` plays twelve seeds of ten
 * minutes; a cluster with an even seed begins on the previous release and is upgraded. Environment variables:
 * - RYOKAN_INVARIANT_SECONDS sets the duration, and adds outages of all nodes and faults during which an administrator
 *   acts. Their names begin with "outage" and "intervention".
 * - RYOKAN_CLUSTER_SEED repeats the choices of an earlier run, though not its timing.
 * - RYOKAN_CLUSTER_STEPS and RYOKAN_CLUSTER_FAULTS are regular expressions that select kinds by name.
 *
 * @module-tag safety
 */
import { expect, test } from 'vitest';
import { Random } from '../stress/fuzz/random.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { projectRoot } from '../support/node/node.ts';
import { oldRelease, oldReleaseMissing } from '../support/node/old-release.ts';
import { previousRelease } from '../support/upgrade/previous-release.ts';
import { type FaultKind, faultKinds } from './invariants/faults.ts';
import { interventionKinds, stage } from './invariants/interventions.ts';
import { outageKinds, outageVictims } from './invariants/outages.ts';
import { playRound } from './invariants/round.ts';
import { settle } from './invariants/settle.ts';
import { Site } from './invariants/site.ts';
import { type Step, stepKinds, upgradeStep } from './invariants/steps.ts';

const { env } = process;
const seconds = Number(env.RYOKAN_INVARIANT_SECONDS ?? 180);
const seed = Number(env.RYOKAN_CLUSTER_SEED ?? (env.RYOKAN_INVARIANT_SECONDS ? Date.now() % 1e6 : 1));
const clusterSeconds = 600;
const lacksOldRelease = await oldReleaseMissing(previousRelease);

const note = (text: string) => process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${text}\n`);

/** Returns a function that deals every selected name once, in random order, and then starts again. */
function dealer(kinds: object, filter: string | undefined, random: Random): () => string | undefined {
  let deck: string[] = [];
  return () => {
    if (deck.length === 0) deck = Object.keys(kinds).filter((name) => new RegExp(filter ?? '').test(name));
    return deck.splice(random.below(deck.length), 1)[0];
  };
}

class Game {
  rounds = 0;
  readonly #nextStep;
  readonly #nextFault;

  constructor(
    private readonly site: Site,
    private readonly random: Random,
  ) {
    this.#nextStep = dealer(stepKinds, env.RYOKAN_CLUSTER_STEPS, random);
    this.#nextFault = dealer(
      { ...faultKinds, ...(env.RYOKAN_INVARIANT_SECONDS ? { ...outageKinds, ...interventionKinds } : {}) },
      env.RYOKAN_CLUSTER_FAULTS,
      random,
    );
  }

  /** The old release has known faults of its own, so only the upgrade of the last node meets a fault. */
  async upgrade(): Promise<void> {
    for (const host of this.site.hosts)
      await this.#play('upgrade', upgradeStep(host), host === this.site.hosts.at(-1));
  }

  /** Plays a step alone, a fault alone, or a fault in the middle of a step. */
  async playNext(): Promise<void> {
    // The previous round may have cost the quorum. The grace after that would postpone the next failover.
    await this.site.host('pve1').cli('ha-manager', 'recover-now');
    const mix = this.random.pick(['step', 'step', 'fault', 'both', 'both']);
    const name = mix === 'fault' ? undefined : this.#nextStep();
    await this.#play(name, name ? stepKinds[name]?.(this.site, this.random) : undefined, mix !== 'step');
  }

  async #playOutage(name: string, kind: FaultKind): Promise<void> {
    const { site, random } = this;
    const victim = random.pick(outageVictims(site));
    const fault = kind(victim, site, random);
    await site.setHaOptions({ resetDeadline: 90 });
    note(`round ${++this.rounds}: ${[name, fault.detail].join(' ').trim()} (${victim.name})`);
    await playRound(site, { strike: { fault, victim, delayMs: 0 } }, (text) => note(`  ${text}`));
    await site.setHaOptions({});
  }

  async #play(stepName: string | undefined, step: Step | undefined, hasFault: boolean): Promise<void> {
    const { site, random } = this;
    const faultName = hasFault ? this.#nextFault() : undefined;
    const outage = outageKinds[faultName ?? ''];
    if (faultName && outage) {
      if (step) await this.#play(stepName, step, false);
      return this.#playOutage(faultName, outage);
    }
    const intervention = interventionKinds[faultName ?? ''];
    if (intervention) {
      if (step) await this.#play(stepName, step, false);
      const { guest, victim, fault } = stage(intervention, site, random);
      note(`round ${++this.rounds}: ${faultName} (guest ${guest.vmid} on ${victim.name})`);
      await playRound(site, { strike: { fault, victim, delayMs: 0 } }, (text) => note(`  ${text}`));
      return;
    }
    const victim = random.pick(step && (step.takesNodeOut || random.chance(0.8)) ? step.hosts : site.hosts);
    const fault = faultName ? faultKinds[faultName]?.(victim, site, random) : undefined;
    const delayMs = step ? random.below(4000) : 0;
    const parts = [
      step && `${stepName} ${step.detail}`,
      fault && `${[faultName, fault.detail].join(' ').trim()} on ${victim.name} after ${delayMs} ms`,
    ];
    note(`round ${++this.rounds}: ${parts.filter(Boolean).join('; ')}`);
    await playRound(site, { step, strike: fault && { fault, victim, delayMs } }, (text) => note(`  ${text}`));
  }
}

async function printHaStatus(site: Site): Promise<void> {
  for (const host of site.hosts) {
    note(`${host.name}:\n${await host.cli('ha-manager', 'status').catch(String)}`);
  }
}

const clusters = Array.from({ length: Math.ceil(seconds / clusterSeconds) }, (_, index) => ({
  seed: seed + index,
  seconds: Math.min(clusterSeconds, seconds - index * clusterSeconds),
}));

test.for(clusters)(
  'keeps the five invariants through $seconds s of steps and faults (seed $seed)',
  { timeout: (clusterSeconds + 600) * 1000 },
  async ({ seed, seconds }, { skip }) => {
    const isUpgrade = seed % 2 === 0;
    skip(isUpgrade && lacksOldRelease !== undefined, lacksOldRelease);
    const checkout = isUpgrade ? await oldRelease(testCacheDir(), previousRelease) : projectRoot;
    const start = Date.now();
    const site = new Site();
    const game = new Game(site, new Random(seed));
    try {
      note(`seed ${seed}: creating the cluster`);
      await site.create(checkout, env.RYOKAN_INVARIANT_SECONDS !== undefined);
      await settle(site, Date.now() + 60_000);
      // The short form has a time budget, which includes the setup.
      const end = (env.RYOKAN_INVARIANT_SECONDS ? Date.now() : start) + seconds * 1000;
      if (isUpgrade) await game.upgrade();
      await site.setHaOptions({});
      do await game.playNext();
      while (Date.now() < end);
    } catch (error) {
      note(`failed: ${error}`);
      await printHaStatus(site);
      throw error;
    } finally {
      await site.remove();
    }
    expect([...site.observer.violations]).toEqual([]);
  },
);
