/** Formats the effective permissions of a user or token, and the reasons for them, as text. */
import type { Presenter, PresenterContext } from './presenter.ts';
import { isRecord, tableStyle } from './render.ts';
import { type Column, table } from './table.ts';
import { printable } from './width.ts';

type Row = Readonly<Record<string, unknown>>;

const rowsOf = (value: unknown): Row[] => (Array.isArray(value) ? value.filter(isRecord) : []);
const namesOf = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : []);
const cellText = (value: unknown): string =>
  printable(value === undefined || value === null ? '' : String(value));
const isSet = (value: unknown): boolean => Number(value ?? 0) === 1;

/** Prints privileges by path. `(*)` marks privileges that propagate to child paths. */
export const permissionTable: Presenter<Pick<PresenterContext, 'session'>> = (data, { session }) => {
  if (!isRecord(data)) return undefined;
  const rows = Object.keys(data)
    .sort()
    .flatMap((path) => {
      const held = data[path];
      if (!isRecord(held)) return [];
      const names = Object.keys(held).sort();
      return [[path, names.map((name) => (isSet(held[name]) ? `${name} (*)` : name)).join('\n')]];
    });
  if (rows.length === 0) return 'no privileges\n';
  const lines = table([{ title: 'ACL path' }, { title: 'Permissions' }], rows, tableStyle(session.output));
  return `${lines}Permissions marked with '(*)' have the 'propagate' flag set.\n`;
};

/**
 * Prints whether a privilege is granted, the reason, the ACL rules that were considered, and commands that
 * would grant it.
 */
export const explanation: Presenter<Pick<PresenterContext, 'session'>> = (data, { session }) => {
  if (!isRecord(data)) return undefined;
  const verdict = isSet(data.granted) ? 'has' : 'does not have';
  const summary = `${cellText(data.userid)} ${verdict} ${cellText(data.privilege)} on ${cellText(data.path)}\n`;
  const blockingReason =
    data.obstacle === undefined ? '' : `cannot log in at present: ${cellText(data.obstacle)}\n`;
  const checks = rowsOf(data.checks).map((check) => {
    const rules = rowsOf(check.rules);
    if (rules.length === 0) return `\nrules for ${cellText(check.subject)}: none\n`;
    const lines = table(ruleColumns, rules.map(ruleCells), tableStyle(session.output));
    return `\nrules for ${cellText(check.subject)}:\n${lines}`;
  });
  const needs = rowsOf(data.needed).map(formatSuggestion);
  const help = needs.length === 0 ? '' : `\nwhat would grant it:\n${needs.join('')}`;
  return `${summary}${cellText(data.reason)}\n${blockingReason}${checks.join('')}${help}`;
};

const ruleColumns: readonly Column[] = ['path', 'who', 'role', 'has it', 'effect'].map((title) => ({
  title,
}));

const ruleCells = (rule: Row): string[] => [
  cellText(rule.path) + (rule.pool === undefined ? '' : ` (by pool ${cellText(rule.pool)})`),
  rule.type === 'group' ? `@${cellText(rule.ugid)}` : cellText(rule.ugid),
  cellText(rule.roleid),
  isSet(rule['has-privilege']) ? 'yes' : 'no',
  cellText(rule.effect),
];

/** Formats a suggested ACL change as a command that can be run as is. */
function formatSuggestion(need: Row): string {
  const [first = '', ...others] = namesOf(need.roles);
  const roles = [first, ...namesOf(need.keep)].join(',');
  const subject = cellText(need.subject);
  const kind = subject.includes('!') ? 'tokens' : subject.includes('@') ? 'users' : 'groups';
  const verb = need.action === 'remove' ? 'delete' : 'modify';
  const command = `pveum acl ${verb} ${cellText(need.path)} --roles ${roles} --${kind} ${subject}`;
  return `  ${command}\n${others.length === 0 ? '' : `  (or, in place of ${first}: ${others.join(', ')})\n`}`;
}
