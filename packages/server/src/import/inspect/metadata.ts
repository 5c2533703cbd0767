/** Adds the findings of an inspection to the preview of an import, from which clients create the VM. */

import { textOf } from '@ryokan/api/errors.ts';
import type { ImportMetadata } from '@ryokan/api/import-plan.ts';
import { msg } from '@ryokan/api/text.ts';
import { NbdClient } from '../../storage/images/nbd/client.ts';
import { examineImage, withImageServer } from '../../storage/sources/import/foreign-image.ts';
import { type PublishedFile, withPublishedImage } from '../../storage/sources/import/published-image.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import { describeNote } from '../conversion/notes.ts';
import { adapt, systemText } from './adapt.ts';
import type { GuestFacts } from './facts.ts';
import { type Findings, topicOf } from './findings.ts';
import type { InspectionContext } from './guest-files.ts';
import { type DiskOpener, inspectDisks, nbdDisk, previewTimeoutMs } from './inspect.ts';

class CompressedImage extends Error {}

const fileOpener =
  (key: string, file: PublishedFile, { scratch, signal }: InspectionContext): DiskOpener =>
  (work) => {
    // Unpacking can take minutes.
    const scratchPath = () => Promise.reject(new CompressedImage());
    return withPublishedImage(file, { scratchPath, signal }, async (image) => {
      await examineImage(image, signal);
      return withImageServer(image, stagingPath(scratch), signal, async ({ source }) => {
        const client = await NbdClient.connect(String(source['server.path']));
        return work(nbdDisk(key, client)).finally(() => client.close());
      });
    });
  };

/** `files` has the images by config key. */
export async function withFindings(
  metadata: ImportMetadata,
  files: ReadonlyMap<string, PublishedFile>,
  { scratch, signal }: InspectionContext,
): Promise<ImportMetadata> {
  if (files.size === 0 || metadata.warnings.some(({ type }) => type === 'disk-damaged')) return metadata;
  const context = { scratch, signal: withTimeLimit(signal, previewTimeoutMs) };
  const openers = [...files].map(([key, file]) => fileOpener(key, file, context));
  let facts: GuestFacts;
  try {
    facts = await inspectDisks(openers, context);
  } catch (error) {
    signal.throwIfAborted();
    const message =
      error instanceof CompressedImage
        ? msg`[inspect.compressed] The image is compressed, so the guest's drivers and network settings were not checked.`
        : msg`[inspect.failed] The disks could not be inspected, so the guest's drivers and network settings were not checked: ${textOf(error)}`;
    return { ...metadata, notes: [describeNote({ level: 'info', message })] };
  }
  const findings = adapt(configOf(metadata), facts);
  if (findings.notes.length === 0 && !facts.system) return metadata;
  const notes = [{ level: 'info', message: systemText(facts) } as const, ...findings.notes];
  return { ...adapted(metadata, findings), notes: notes.map(describeNote) };
}

function configOf({ 'create-args': args, disks, net }: ImportMetadata): Record<string, string> {
  return Object.fromEntries([
    ...Object.entries(args).map(([key, value]) => [key, String(value)]),
    ...Object.keys(disks).map((key) => [key, 'import:1']),
    ...Object.entries(net).map(([key, { model, macaddr }]) => [key, macaddr ? `${model}=${macaddr}` : model]),
  ]);
}

function adapted(metadata: ImportMetadata, { config, moves, settled }: Findings): ImportMetadata {
  const args = metadata['create-args'] as Readonly<Record<string, unknown>>;
  const options = ['scsihw', 'boot', 'cpu', 'interface-names'].flatMap((key) =>
    key in config && config[key] !== args[key] ? [[key, config[key]]] : [],
  );
  const isSettled = (warning: ImportMetadata['warnings'][number]) => {
    const topic = topicOf(warning);
    return topic !== undefined && settled.has(topic);
  };
  return {
    ...metadata,
    'create-args': { ...metadata['create-args'], ...Object.fromEntries(options) },
    disks: Object.fromEntries(
      Object.entries(metadata.disks).map(([key, disk]) => [moves.get(key) ?? key, disk]),
    ),
    warnings: metadata.warnings.filter((warning) => !isSettled(warning)),
  };
}
