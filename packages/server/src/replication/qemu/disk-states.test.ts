import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it } from 'vitest';
import type { ReadDisk } from '../../storage/copy/blocks/reader.ts';
import { digestParts, encodeDigests } from '../../transfer/increment/compared-disk.ts';
import type {
  IncrementPart,
  IncrementRecord,
  ReplicaSnapshot,
  SendMode,
} from '../../transfer/increment/format.ts';
import { IncrementWriter, type SentDisk } from '../../transfer/increment/writer.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import type { ReplicaVolume } from '../protocol.ts';
import { applyParts, type CopyVolumes } from '../target/apply-increment.ts';
import { hasDisk } from '../target/snapshots.ts';
import { sendStates, sizesFrom } from './disk-states.ts';

const block = 64 * 1024;

/** Returns a seeded random number generator, so that failures are reproducible. */
function seededRandom(seed: number): (sides: number) => number {
  let state = seed;
  return (sides) => {
    state = (state * 1_103_515_245 + 12_345) % 2 ** 31;
    return Math.floor((state / 2 ** 31) * sides);
  };
}

function readableDisk(data: Buffer): ReadDisk {
  return {
    size: data.length,
    extents: async (offset, length) => {
      const end = Math.min(data.length, offset + Math.min(length, block));
      return [{ length: end - offset, zero: data.subarray(offset, end).every((byte) => byte === 0) }];
    },
    read: async (offset, target) => void data.copy(target, 0, offset, offset + target.length),
  };
}

const changesFrom = (old: Buffer, now: Buffer): SentDisk['changes'] => ({
  extents: async (offset) => {
    const length = Math.min(block, now.length - offset);
    const isSame = old.subarray(offset, offset + length).equals(now.subarray(offset, offset + length));
    return [{ length, zero: isSame }];
  },
});

/** Fake disks of one node, with the current contents of each volume and of its snapshots. */
class Disks {
  readonly now = new Map<string, Buffer>();
  readonly kept = new Map<string, Buffer>();

  write(volid: string, random: (sides: number) => number): void {
    const data = this.now.get(volid) ?? Buffer.alloc(0);
    for (let times = random(6); times >= 0; times--) {
      const begin = random(data.length / block) * block;
      data.fill(random(3), begin, Math.min(data.length, begin + block * (1 + random(4))));
    }
  }

  take({ name, disks }: ReplicaSnapshot): void {
    for (const { volid } of disks) {
      const key = `${volid}@${name}`;
      if (!this.kept.has(key)) this.kept.set(key, Buffer.from(this.now.get(volid) ?? ''));
    }
  }

  resize(volid: string, size: number): void {
    const data = Buffer.alloc(size);
    this.now.get(volid)?.copy(data);
    this.now.set(volid, data);
  }

  copyVolumes(volumes: readonly ReplicaVolume[], hasPower = () => true): CopyVolumes<WriteDisk[]> {
    const step = () => {
      if (!hasPower()) throw new Error('power failure');
    };
    return {
      open: (work) =>
        work(
          volumes.map(({ volid }) => ({
            write: async (offset, data) => {
              step();
              data.copy(this.now.get(volid) as Buffer, offset);
            },
            writeZeroes: async (offset, length) => {
              step();
              this.now.get(volid)?.fill(0, offset, offset + length);
            },
          })),
        ),
      take: async (snapshot) => {
        for (const disk of snapshot.disks) {
          step();
          this.take({ ...snapshot, disks: [disk] });
        }
      },
      fit: async (sizes) => {
        const ends: IncrementRecord[] = [];
        for (const [disk, { volid }] of volumes.entries()) {
          const [present, wanted] = [this.now.get(volid)?.length ?? 0, sizes[disk] ?? 0];
          if (present < wanted) this.resize(volid, wanted);
          if (present > wanted) ends.push({ disk, offset: wanted, length: present - wanted });
        }
        return ends;
      },
    };
  }
}

interface WriteDisk {
  write(offset: number, data: Buffer): Promise<void>;
  writeZeroes(offset: number, length: number): Promise<void>;
}

async function partsOf(
  source: Disks,
  target: Disks,
  volumes: readonly ReplicaVolume[],
  missing: readonly ReplicaSnapshot[],
  modes: readonly SendMode[],
  changes: ReadonlyMap<string, SentDisk['changes']>,
): Promise<IncrementPart[]> {
  const parts: IncrementPart[] = [];
  const limit = new RateLimit(undefined);
  const sizes = sizesFrom({ volumes, missing }, 0);
  const digests = (async function* () {
    for (const [number, { volid }] of volumes.entries())
      if (modes[number] === 'compare') {
        const copy = Buffer.alloc(sizes[number] ?? 0);
        target.now.get(volid)?.copy(copy);
        const encoded: Buffer[] = [];
        const { signal } = new AbortController();
        await digestParts(readableDisk(copy), signal, async (part) => void encoded.push(encodeDigests(part)));
        yield* encoded;
      }
  })();
  const input = partial<ConstructorParameters<typeof IncrementWriter>[1]>({
    readExactly: async () => (await digests.next()).value as Buffer,
  });
  const connection = partial<ConstructorParameters<typeof IncrementWriter>[0]>({
    write: () => true,
    destroyed: false,
  });
  const writer = new IncrementWriter(connection, input, limit, new AbortController().signal);
  writer.add = async (part) => void parts.push(structuredClone(part));
  await sendStates(writer, {
    volumes,
    missing,
    modes,
    open: ({ volid }, snapshot, work) => {
      const data = snapshot ? source.kept.get(`${volid}@${snapshot.name}`) : source.now.get(volid);
      return work(readableDisk(data as Buffer), changes.get(volid));
    },
    onProgress: () => {},
    onSent: () => {},
  });
  // `structuredClone` turns a Buffer into a plain Uint8Array.
  return parts.map((part) =>
    'data' in part && part.data ? { ...part, data: Buffer.from(part.data) } : part,
  );
}

const toAsyncIterable = async function* (parts: readonly IncrementPart[]) {
  yield* parts;
};

it.each(Array.from({ length: 8 }, (_, seed) => seed))(
  'replicates disks and snapshots correctly despite power failures (seed %i)',
  async (seed) => {
    const random = seededRandom(seed + 1);
    const volids = ['local:a', 'local:b'];
    const [source, target] = [new Disks(), new Disks()];
    for (const volid of volids) {
      source.resize(volid, (4 + random(30)) * block);
      source.write(volid, random);
      target.resize(volid, source.now.get(volid)?.length ?? 0);
    }
    let isFirst = true;
    let count = 0;
    for (let run = 0; run < 4; run++) {
      const before = new Map(volids.map((volid) => [volid, Buffer.from(target.now.get(volid) ?? '')]));
      const missing: ReplicaSnapshot[] = [];
      for (let taken = random(4); taken > 0; taken--) {
        const disks = volids.filter(() => random(4) > 0);
        const sized = disks.map((volid) => ({ volid, size: source.now.get(volid)?.length ?? 0 }));
        const snapshot = { name: `s${count++}`, time: count, disks: sized };
        source.take(snapshot);
        if (disks.length > 0) missing.push(snapshot);
        for (const volid of volids) {
          if (random(5) === 0) source.resize(volid, (source.now.get(volid)?.length ?? 0) + random(5) * block);
          source.write(volid, random);
        }
      }
      const volumes: ReplicaVolume[] = volids.map((volid) => ({
        key: volid,
        volid,
        format: 'raw',
        size: source.now.get(volid)?.length ?? 0,
      }));
      // QEMU's dirty bitmap covers every block that was written, even if its old content was later restored.
      const changes = new Map(
        volids.map((volid) => {
          const states = [
            ...missing.map(({ name }) => source.kept.get(`${volid}@${name}`)),
            source.now.get(volid),
          ];
          const all = states.flatMap((state) =>
            state ? [changesFrom(before.get(volid) as Buffer, state)] : [],
          );
          const extents = async (offset: number, length: number) => {
            const found = await Promise.all(all.map((tracker) => tracker?.extents(offset, length)));
            const isSame = found.every(
              (reported) => reported?.[0]?.zero || (reported?.[0]?.length ?? 0) <= 0,
            );
            return [{ length: Math.min(block, length), zero: isSame }];
          };
          return [volid, isFirst ? undefined : { extents }] as const;
        }),
      );
      const mode: SendMode = isFirst ? 'all' : random(2) === 0 ? 'changes' : 'compare';
      const known = mode === 'changes' ? changes : new Map<string, undefined>();
      const modes = volids.map(() => mode);
      const parts = await partsOf(source, target, volumes, missing, modes, known);
      const ends = await target.copyVolumes(volumes).fit(sizesFrom({ volumes, missing }, 0));
      for (let failure = 0; failure < 3; failure++) {
        let steps = random(parts.length + 3);
        const broken = target.copyVolumes(volumes, () => steps-- > 0);
        await applyParts(broken, toAsyncIterable([...ends, ...parts])).catch(() => {});
      }
      await applyParts(target.copyVolumes(volumes), toAsyncIterable([...ends, ...parts]));
      for (const { volid } of volumes)
        expect(target.now.get(volid)?.equals(source.now.get(volid) as Buffer)).toBe(true);
      for (const snapshot of missing)
        for (const volid of volids.filter((candidate) => hasDisk(snapshot, candidate))) {
          const key = `${volid}@${snapshot.name}`;
          expect(target.kept.get(key)?.equals(source.kept.get(key) as Buffer), key).toBe(true);
        }
      isFirst = false;
      for (const volid of volids) source.write(volid, random);
    }
  },
);
