/**
 * Validates a config document, using the same parsers as its readers and the schemas of the API. Documents that have
 * no reader may have any content.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { clusterOptionsSet } from '@ryokan/api/methods/cluster/cluster.ts';
import { nodeConfigSet } from '@ryokan/api/methods/node/node-options.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { parseUserConfig } from '../access/user-config.ts';
import { assertCephReads, cephConfProblems } from '../ceph/config/conf-check.ts';
import { type DocumentName, identifyDocument } from '../config-store/catalog/catalog.ts';
import { firstBinaryLine } from '../config-store/documents/file-content.ts';
import { fileLines, type LineProblem } from '../config-store/documents/file-text.ts';
import { scanOptions } from '../config-store/documents/options-document.ts';
import { usedGuestIdProblems } from '../config-store/documents/used-guest-ids.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { overridesProblems } from '../storage/hardware/san/multipath-config.ts';
import { parseVzdumpCron } from '../tasks/jobs/vzdump-cron.ts';
import { firewallFields, firewallProblems } from './firewall-problems.ts';
import { guestProblems } from './guest-problems.ts';
import { type Fields, type FileProblem, optionProblems } from './option-problems.ts';
import { sdnFormat } from './sdn-formats.ts';
import { secretFileChecks } from './secret-problems.ts';
import { sectionFormats } from './section-formats.ts';
import { sectionProblems } from './section-problems.ts';

type Check = (text: string) => readonly FileProblem[];

const textChecks: Partial<Record<DocumentName, Check>> = {
  users: (text) => parseUserConfig(text).problems,
  cronJobs: (text) => parseVzdumpCron(text).problems,
  usedGuestIds: usedGuestIdProblems,
  multipathOverrides: overridesProblems,
  cephConf: cephConfProblems,
  datacenterOptions: (text) => optionFileProblems(clusterOptionsSet.params.properties, text),
  nodeOptions: (text) => optionFileProblems(nodeConfigSet.params.properties, text),
  clusterFirewall: (text) => firewallProblems(firewallFields.cluster, text),
  nodeFirewall: (text) => firewallProblems(firewallFields.node, text),
  vnetFirewall: (text) => firewallProblems(firewallFields.vnet, text),
  guestFirewall: (text) => firewallProblems(firewallFields.guest, text),
};

function checkOf(path: string): Check | undefined {
  const guest = parseGuestPath(path);
  if (guest) return (text) => guestProblems(guest.type, guest.vmid, text);
  // A template only has to be text. The health check reports its syntax errors.
  if (/^notification-templates\/.*\.hbs$/.test(path)) return () => [];
  const format = sectionFormats.get(path) ?? sdnFormat(path);
  if (format) return (text) => sectionProblems(format, text);
  const { name, kind } = identifyDocument(path);
  const inspect = kind?.inspect;
  if (!inspect) return (name && textChecks[name]) ?? secretFileChecks.get(path);
  return (text) => {
    // An empty list of ended sessions is stored as an empty document.
    if (text === '' && kind.onDamage === 'reset') return [];
    const result = inspect(text);
    return result.damage ? [{ line: result.line, reason: result.damage }] : [];
  };
}

function optionFileProblems(fields: Fields, text: string): LineProblem[] {
  const { entries, invalidLines } = scanOptions(text);
  const effective = new Map(entries.map((entry) => [entry.key, entry]));
  return [
    ...invalidLines.map(({ line }) => ({ line, reason: msg`[config.notOption] not 'option: value'` })),
    ...[...effective.values()].flatMap((entry) => optionProblems(fields, entry)),
  ];
}

export const hasReader = (path: string): boolean => checkOf(path) !== undefined;

/** Returns the problems of a document in the order of its lines. */
export function fileProblems(path: string, text: string): FileProblem[] {
  const check = checkOf(path);
  if (!check) return [];
  const line = firstBinaryLine(text);
  if (line !== undefined)
    return [{ line, reason: msg`[config.notUtf8] the file must be saved as UTF-8 text` }];
  return check(text).toSorted((a, b) => a.line - b.line);
}

const maxListedProblems = 5;

export function describeProblems(problems: readonly LineProblem[]): AnyText {
  const texts = problems
    .slice(0, maxListedProblems)
    .map(({ line, reason }) => msg`[config.problemInLine] line ${line}: ${reason}`);
  const more = problems.length - texts.length;
  return joinTexts(more > 0 ? [...texts, msg`[config.moreProblems] and ${more} more`] : texts, '; ');
}

/**
 * Throws 'parameter', with lines and reasons, if `text` has an error that `previousText` did not have. Earlier
 * errors are accepted, so that they can be corrected one at a time and do not block an urgent change.
 */
export function assertValidDocument(path: string, text: string, previousText?: string): void {
  const { kind } = identifyDocument(path);
  // Where a record can have any name, the file may be something else, such as the temporary file of `sed -i`.
  if (kind?.template.endsWith('}') && kind.inspect?.(previousText ?? '').damage) return;
  const identify = (content: string) => {
    const lines = fileLines(content);
    return ({ line, reason }: LineProblem) => `${lines[line - 1]?.trim()}\n${reason}`;
  };
  const earlier =
    previousText === undefined ? [] : fileProblems(path, previousText).map(identify(previousText));
  const identityOf = identify(text);
  const errors = fileProblems(path, text).filter((problem) => {
    if (problem.isTolerated) return false;
    const index = earlier.indexOf(identityOf(problem));
    if (index >= 0) earlier.splice(index, 1);
    return index < 0;
  });
  if (errors.length > 0) throw new RyokanError('parameter', describeProblems(errors));
}

/** Like `assertValidDocument`. If another program reads the document, that program must accept it too. */
export async function assertSavable(path: string, text: string, previousText?: string): Promise<void> {
  assertValidDocument(path, text, previousText);
  if (identifyDocument(path).name === 'cephConf') await assertCephReads(text, previousText);
}
