/** The `ImportWorld` of the current test, with the steps and assertions that the test files share. */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, vi } from 'vitest';
import * as network from '../../../network/bridge.ts';
import * as placement from '../../../placement/start-checks.ts';
import * as images from '../../../storage/images/image-server.ts';
import * as imageWriter from '../../../storage/images/image-writer.ts';
import type { NbdClient } from '../../../storage/images/nbd/client.ts';
import { describePlan, planImport } from '../plan.ts';
import { resumeEntry, revertEntry } from '../requests.ts';
import { brokenLink, ImportWorld, root } from './assistant.fixture.ts';

export const volumes = new Map<string, Buffer>();

export function openImage(name: string): NbdClient {
  const data = volumes.get(name) ?? Buffer.alloc(0);
  return partial<NbdClient>({
    size: data.length,
    writeZeroes: async (offset: number, length: number) => void data.fill(0, offset, offset + length),
    write: async (offset: number, part: Buffer) => void part.copy(data, offset),
    read: async (offset: number, part: Buffer) => void data.copy(part, 0, offset),
    extents: async (_offset: number, length: number) => [{ length, zero: false }],
    flush: async () => {},
  });
}

/** The world of the current test. */
export let world: ImportWorld;

export function replaceWorld(): void {
  world.close();
  world = new ImportWorld(volumes);
}

/** Gives each test of the calling file a new world. */
export function useImportWorld(): void {
  beforeEach(() => {
    vi.spyOn(placement, 'startChecks').mockReturnValue([]);
    vi.spyOn(network, 'bridges').mockResolvedValue([
      partial<Awaited<ReturnType<typeof network.bridges>>[number]>({ name: 'vmbr0' }),
    ]);
    vi.spyOn(images, 'withImage').mockImplementation((_image, { name }, work) => work(openImage(name)));
    vi.spyOn(imageWriter, 'withNewImage').mockImplementation((_image, _isZeroed, { name }, fill) =>
      fill(openImage(name)),
    );
    world = new ImportWorld(volumes);
  });
  afterEach(() => {
    vi.restoreAllMocks();
    world.close();
  });
}

export const at = (wanted: string, action: () => unknown) => (point: string) => point === wanted && action();
export const failAt = (point: string, error = brokenLink) => at(point, () => Promise.reject(error));
export const copies = () => [...volumes.values()].map((data) => data.equals(world.disk));
export const resume = (id: string) => resumeEntry(world.services, root, id).then(() => world.run(id));
export const requestRevert = (id: string) => revertEntry(world.services, root, id, true);

export function expectImported(id: string, label?: string): void {
  expect(world.entry(id).problem, label).toBeUndefined();
  expect(world.entry(id).state, label).toBe('done');
  expect(world, label).toMatchObject({ isCopyRunning: true, haveBothRun: false, hasView: false });
  expect(world.config(), label).toMatchObject({ onboot: '1', memory: '64' });
  expect(world.config()?.lock, label).toBeUndefined();
  expect(copies(), label).toEqual([true]);
}

export function expectReverted(id: string, label?: string): void {
  expect(world.entry(id), label).toMatchObject({ action: 'revert', state: 'done' });
  expect(world, label).toMatchObject({ power: 'on', hasAutostart: true, haveBothRun: false, hasView: false });
  expect(world.config()?.lock, label).toBeUndefined();
  expect(copies(), label).toEqual(world.config() ? [true] : []);
}

export async function plan(targets = {}, caller = root) {
  const { services, source } = world;
  const [guest] = await planImport(
    { services, source, sourceId: 'old', caller, targets },
    { guest: ['120'] },
  );
  if (!guest) throw new Error('no plan');
  const keysOf = (level: string) =>
    guest.notes.flatMap((note) => (note.level === level ? note.key : [])).sort();
  return {
    ...describePlan(guest),
    config: guest.config,
    omitted: keysOf('omitted'),
    blockers: keysOf('blocker'),
  };
}
