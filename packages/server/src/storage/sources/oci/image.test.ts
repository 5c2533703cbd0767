import { execFileSync } from 'node:child_process';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { RyokanError } from '@ryokan/api/errors.ts';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  imageConfig,
  jsonBytes,
  Layout,
  type Member,
  ociType,
  sha256,
  type TestImage,
  tarFile,
} from '../../../../../../test/support/images/image-archives.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { readTar } from '../../../util/tar-stream/tar-reader.ts';
import { withImage } from './image.ts';

let scratch: string;
beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), 'ryokan-image-'));
});
afterAll(() => rm(scratch, { recursive: true }));

async function opened<T>(archive: Buffer, work: Parameters<typeof withImage<T>>[2]) {
  // Overwriting a file would make ext4 flush it.
  await rm(join(scratch, 'app.tar'), { force: true });
  await writeFile(join(scratch, 'app.tar'), archive);
  return withImage(join(scratch, 'app.tar'), { scratch }, work);
}

const ids = [{ container: 0, host: 100_000, count: 65_536 }];

/** Returns what tar would be given: `path/`, `path=content`, `path->symlink` or `path=>hard link`. */
const flatten = (archive: Buffer, verifies = true) =>
  opened(archive, async ({ readTree }) => {
    const tree = await readTree({ maxEntries: 1000, verifies });
    const lines: string[] = [];
    for await (const { entry, data } of readTar(new ByteReader(tree.toTar(ids)), true)) {
      let text = entry.link;
      for await (const piece of data(entry.size)) text += piece.toString();
      const sign = { folder: '/', symlink: '->', hardlink: '=>' }[String(entry.type)] ?? '=';
      if (entry.path !== '') lines.push(`${entry.path}${sign}${text}`);
    }
    return lines;
  });

/** The reverse of `flatten`. */
const layer = (...lines: string[]): Buffer =>
  tarFile(
    lines.map((line): Member => {
      const [, path = '', sign, rest = ''] = /^(.*?)(->|=>|=|\/$|$)(.*)$/.exec(line) ?? [];
      if (sign === '->' || sign === '=>')
        return { path, type: sign === '->' ? 'symlink' : 'hardlink', link: rest };
      return sign === '/' ? { path, type: 'folder' } : { path, content: rest };
    }),
  );

function build(entries: (layout: Layout) => readonly object[]): Buffer {
  const layout = new Layout();
  return layout.archive(entries(layout));
}
const single = (image: TestImage): Buffer => build((layout) => [layout.image(image)]);

const zstd = (data: Buffer): Buffer => execFileSync('zstd', ['-c'], { input: data });
const app = { layers: [layer('srv/a=1'), layer('srv/b=2')] };
const arm = { layers: [layer('srv/arm=1')], architecture: 'arm64' };
const blobPathOf = (data: Buffer) => `blobs/${sha256(data).replace(':', '/')}`;
const dockerManifest = (image: TestImage): Member => ({
  path: 'manifest.json',
  content: jsonBytes([{ Config: blobPathOf(imageConfig(image)), Layers: image.layers.map(blobPathOf) }]),
});

/** The layout of `docker save` before Docker 25, in which a repeated layer is a symbolic link. */
function legacyArchive(): Buffer {
  const [a, b, c] = ['a', 'b', 'c'].map((letter) => `${letter.repeat(64)}/layer.tar`) as [
    string,
    string,
    string,
  ];
  const [first, second] = app.layers as [Buffer, Buffer];
  const config = imageConfig({ layers: [first, second, first] });
  const Config = `${sha256(config).slice(7)}.json`;
  return tarFile([
    { path: a, content: first },
    { path: b, content: second },
    { path: c, type: 'symlink', link: `../${a}` },
    { path: Config, content: config },
    { path: 'manifest.json', content: jsonBytes([{ Config, RepoTags: ['app:1'], Layers: [a, b, c] }]) },
  ]);
}

function withDockerManifest(image: TestImage, entries: (layout: Layout) => readonly object[] | null): Buffer {
  const layout = new Layout();
  layout.image(image);
  return layout.archive(entries(layout), [dockerManifest(image)]);
}

const multiPlatform = (): Buffer =>
  build((layout) => [layout.index([layout.attestation(), layout.image(arm), layout.image(app)])]);

describe('archive formats', () => {
  it.each<[string, () => Buffer]>([
    ['uncompressed layers', () => single(app)],
    ['gzip layers', () => single({ ...app, compression: { suffix: '+gzip', compress: gzipSync } })],
    ['zstd layers', () => single({ ...app, compression: { suffix: '+zstd', compress: zstd } })],
    [
      'zstd layers declared as gzip',
      () => single({ ...app, compression: { suffix: '+gzip', compress: zstd } }),
    ],
    ['a gzip archive', () => gzipSync(legacyArchive())],
    ['a zstd archive', () => zstd(single(app))],
    ['the layout of Docker 24', legacyArchive],
    ['a multi-platform index with an attestation', multiPlatform],
    [
      'an index whose other platforms were not saved',
      () => build((layout) => [layout.index([new Layout().image(arm), layout.image(app)])]),
    ],
    ['an index.json without manifests, as in Docker 25.0', () => withDockerManifest(app, () => null)],
    [
      'a manifest.json for another platform',
      () => withDockerManifest(arm, (layout) => [layout.index([layout.image(arm), layout.image(app)])]),
    ],
    [
      'two tags of one image',
      () => withDockerManifest(app, (layout) => [layout.image(app), layout.image(app)]),
    ],
    [
      'layers without end blocks',
      () => single({ layers: app.layers.map((tar) => tar.subarray(0, -1024 - 511)) }),
    ],
    ['an empty layer', () => single({ layers: [...app.layers, Buffer.alloc(0)] })],
  ])('reads %s', async (_what, archive) => {
    expect(await flatten(archive())).toEqual(['srv/', 'srv/a=1', 'srv/b=2']);
    expect(await readdir(scratch)).toEqual(['app.tar']);
  });

  it.each<[string, () => Buffer, RegExp]>([
    ['a Helm chart', () => build((layout) => [layout.helmChart()]), /is a Helm chart/],
    [
      'an artifact',
      () =>
        build((layout) => [
          layout.manifest(layout.blob('application/vnd.oci.empty.v1+json', jsonBytes({})), [], {
            artifactType: 'application/spdx+json',
          }),
        ]),
      /artifact of the type 'application\/spdx\+json'/,
    ],
    [
      'a signature',
      () =>
        build((layout) => [
          layout.manifest(layout.blob(ociType('config.v1+json'), imageConfig(app)), [
            layout.blob('application/vnd.dev.cosign.simplesigning.v1+json', jsonBytes({})),
          ]),
        ]),
      /artifact of the type 'application\/vnd.dev.cosign/,
    ],
    ['another architecture', () => single({ ...app, architecture: 's390x' }), /built for linux\/s390x, but/],
    ['a Windows image', () => single({ ...app, os: 'windows' }), /built for windows\/amd64/],
    [
      'several images',
      () => build((layout) => [layout.image(app), layout.image({ layers: [layer('x')] })]),
      /several images/,
    ],
    ['a truncated archive', () => single(app).subarray(0, 5000), /damaged or incomplete/],
    ['a truncated gzip archive', () => gzipSync(single(app)).subarray(0, -40), /damaged or incomplete/],
    ['a link loop', () => single({ layers: [layer('a->b', 'b->a', 'a/x')] }), /form a loop/],
    [
      'a changed layer',
      () => Buffer.from(single(app).toString('latin1').replace('path=./srv/a', 'path=./srv/A'), 'latin1'),
      /another digest/,
    ],
  ])('refuses %s', async (_what, archive, message) => {
    await expect(flatten(archive())).rejects.toThrow(message);
  });

  it('leaves root file systems to tar, even with a manifest.json', async () => {
    for (const archive of [layer('etc/passwd'), layer('manifest.json=[]', 'usr/'), Buffer.from('text')])
      expect([await flatten(archive), await flatten(gzipSync(archive))]).toEqual([undefined, undefined]);
  });
});

describe('layers', () => {
  it.each<[string, string[][], string[]]>([
    [
      'removes what a whiteout names',
      [
        ['d/x', 'e/y'],
        ['d/.wh.x', '.wh.e'],
      ],
      ['d/'],
    ],
    ['keeps a file of the layer that has its whiteout', [['x=1'], ['x=2', '.wh.x']], ['x=2']],
    [
      'hides only lower layers in an opaque directory',
      [
        ['d/old', 'd/s/old'],
        ['d/s/new', 'd/.wh..wh..opq', 'd/z'],
      ],
      ['d/', 'd/s/', 'd/s/new=', 'd/z='],
    ],
    [
      'writes through a link to a directory',
      [['usr/lib/', 'lib->/usr/lib'], ['lib/x=1']],
      ['usr/', 'usr/lib/', 'usr/lib/x=1', 'lib->/usr/lib'],
    ],
    [
      "spares a link's target when an opaque directory replaces the link",
      [
        ['real/x', 'lib->real'],
        ['lib/', 'lib/.wh..wh..opq'],
      ],
      ['real/', 'real/x=', 'lib/'],
    ],
    [
      'replaces a directory with a file and back',
      [
        ['a/x', 'b'],
        ['a=1', 'b/'],
      ],
      ['a=1', 'b/'],
    ],
    [
      'keeps hard links whose first name is replaced',
      [
        ['a=1', 'b=>a'],
        ['c=>b', 'a=2'],
      ],
      ['a=2', 'b=1', 'c=>b'],
    ],
    ['confines paths to the root', [['../../x', 'up->../..', 'up/y']], ['x=', 'up->../..', 'y=']],
  ])('%s', async (_what, layers, expected) => {
    expect(await flatten(single({ layers: layers.map((lines) => layer(...lines)) }))).toEqual(expected);
  });

  it('resolves the path of a volume within the image', async () => {
    const archive = single({ layers: [layer('run/', 'var/run->/run', 'etc/app.conf')] });
    const paths = await opened(archive, async ({ readTree }) => {
      const tree = await readTree({ maxEntries: 1000, verifies: false });
      return ['/var/run/app', '/data', '/etc/app.conf'].map((path) => tree.realFolder(path));
    });
    expect(paths).toEqual(['/run/app', '/data', undefined]);
  });
});

describe('fuzzing', { timeout: 60_000 }, () => {
  let seed = 20_260_104;
  const random = (limit: number): number => {
    seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 0;
    return (seed >>> 8) % limit;
  };
  const pick = <T>(values: readonly T[]): T => values[random(values.length)] as T;

  /** The result is a clear refusal, or a tree in which each path is new and its parent is a directory. */
  async function expectSafe(archive: Buffer): Promise<boolean> {
    const lines = await flatten(archive, false).catch((error: unknown) => {
      expect(error).toBeInstanceOf(RyokanError);
    });
    const folders = new Set(['']);
    for (const line of lines ?? []) {
      const path = line.replace(/(?:->|=).*|\/$/s, '');
      expect(path.split('/')).not.toContain('..');
      expect(folders).toContain(path.slice(0, Math.max(0, path.lastIndexOf('/'))));
      if (line === `${path}/`) folders.add(path);
    }
    return lines !== undefined;
  }

  it('flattens or refuses random layers', async () => {
    const names = ['a', 'b', 'c', '..', '.', '.wh.a', '.wh..wh..opq'];
    const path = () => Array.from({ length: 1 + random(3) }, () => pick(names)).join('/');
    const line = () => path() + pick(['/', '/', '=x', '=y', `->${path()}`, `->/${path()}`, '=>a']);
    let accepted = 0;
    for (let round = 0; round < 100; round++) {
      const layers = [0, 1, 2].map(() => layer(...Array.from({ length: random(6) }, line)));
      if (await expectSafe(single({ layers }))) accepted++;
    }
    expect(accepted).toBeGreaterThan(20);
  });

  it('reads or refuses archives with changed bytes', async () => {
    const samples = [multiPlatform(), legacyArchive()];
    for (let round = 0; round < 100; round++) {
      const archive = Buffer.from(pick(samples));
      const used = [...archive.keys()].filter((place) => archive[place] !== 0);
      for (let change = random(3); change >= 0; change--) archive[pick(used)] = pick([0, 0x37, 0x22, 0xff]);
      await expectSafe(archive);
    }
  });

  it('reads or refuses documents with values of any type', async () => {
    const values = [null, 0, '', 'x', [], [null], {}, { digest: 1 }, [[]], true];
    const change = (value: unknown): unknown => {
      if (random(12) === 0) return pick(values);
      if (typeof value !== 'object' || value === null) return value;
      if (Array.isArray(value)) return value.map(change);
      return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, change(member)]));
    };
    class ChangedLayout extends Layout {
      override blob(type: string, data: Buffer) {
        return super.blob(type, type.endsWith('json') ? jsonBytes(change(JSON.parse(String(data)))) : data);
      }
    }
    for (let round = 0; round < 100; round++) {
      const layout = new ChangedLayout();
      const image = layout.image({ ...app, config: { Volumes: { '/data': {} } } });
      await expectSafe(layout.archive([layout.index([layout.attestation(), image])]));
    }
  });
});

it("gives files to nobody whose owners are outside the container's ID map", async () => {
  const files = [
    { path: 'high', uid: 197_609, gid: 50, mode: 0o4755 },
    { path: 'nonroot', uid: 65_532, gid: 65_532, mode: 0o4755 },
  ];
  const owners = await opened(single({ layers: [tarFile(files)] }), async ({ readTree }) => {
    const tree = await readTree({ maxEntries: 10, verifies: true });
    const found: object[] = [];
    for await (const { entry } of readTar(new ByteReader(tree.toTar(ids)), true)) found.push(entry);
    return found.slice(1);
  });
  expect(owners).toMatchObject([{ uid: 65_534, gid: 50, mode: 0o755 }, files[1]]);
});
