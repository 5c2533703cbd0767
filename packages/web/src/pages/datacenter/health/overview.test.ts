/** Tests the logic behind the health overview: groups, remedies, the answers per area and the checklist. */
import { msg, withTexts } from '@ryokan/api/text.ts';
import { describe, expect, test } from 'vitest';
import { condition, type Resource } from '../../../api/rows.ts';
import type { Translate } from '../../../i18n/index.ts';
import { isOpenStep, stepsOf } from '../checklist/steps.ts';
import { findingsOfNode, groupFindings } from './groups.ts';
import { remedyPage } from './remedies.ts';
import type { Finding, Report } from './severity.tsx';
import { verdictOf, vitalsOf } from './vitals.ts';

const found = (check: string, id: string, more: Partial<Finding> = {}): Finding => ({
  check,
  id: more.node ? `${more.node}:${id}` : id,
  severity: 'warning',
  text: id,
  since: 1,
  ...more,
});
const overdue = (vmid: number, more: Partial<Finding> = {}) =>
  found('backups', `backup-${vmid}`, {
    subject: `guest/${vmid}`,
    ...withTexts({ text: msg`[health.backupOverdue] The backup of guest ${vmid} is overdue.` }),
    ...more,
  });
const node = (name: string): Resource => ({ id: `node/${name}`, type: 'node', node: name, status: 'online' });
const guest: Resource = { id: 'lxc/100', type: 'lxc', vmid: 100, node: 'a', status: 'stopped' };
const rows = [node('a'), node('b'), guest];
const reportOf = (...findings: Finding[]): Report => ({
  status: 'ok',
  findings,
  checks: ['quorum', 'backups', 'replicas', 'ha-guests'].map((check) => ({ check, status: 'ok', time: 1 })),
});

test.each(['error', 'recovery'])('a stopped guest in the HA state %s counts as failed', (hastate) => {
  expect(condition({ ...guest, hastate })).toBe('failed');
});

test('merges findings across nodes and guests, and ranks an offline node first and muted findings last', () => {
  const findings = [
    overdue(103, { severity: 'danger', 'muted-until': 9 }),
    found('accelerator', 'no-kvm', { node: 'a' }),
    overdue(100),
    found('accelerator', 'no-kvm', { node: 'b' }),
    overdue(101),
    overdue(102, { severity: 'danger' }),
    found('nodes', 'node-c', { severity: 'unknown', subject: 'node/c' }),
    found('nodes', 'node-d', { severity: 'unknown', subject: 'node/d' }),
  ];
  expect(groupFindings(findings, ['c']).map((group) => group.findings.map(({ id }) => id))).toEqual([
    ['node-c'],
    ['backup-102'],
    ['backup-100', 'backup-101'],
    ['a:no-kvm', 'b:no-kvm'],
    ['node-d'],
    ['backup-103'],
  ]);
});

test('selects the findings about a node, its guests and its storages', () => {
  const nas: Resource = { id: 'storage/a/nas', type: 'storage', node: 'a', storage: 'nas' };
  const own = [
    found('accelerator', 'no-kvm', { node: 'a' }),
    found('nodes', 'node-a', { subject: 'node/a' }),
    found('storage-usage', 'usage-nas', { subject: 'storage/nas' }),
    overdue(100),
  ];
  const others = [found('storage-usage', 'usage-nas', { node: 'b', subject: 'storage/nas' }), overdue(101)];
  expect(findingsOfNode([...own, ...others, found('votes', 'votes')], 'a', [...rows, nas])).toEqual(own);
});

test.each([
  [[overdue(100)], '/lxc/100/backups'],
  [[overdue(100), overdue(101)], '/datacenter/protection'],
  [[found('backups', 'backups-no-job')], '/datacenter/backups'],
  [[found('ha-guests', 'ha-error-100', { subject: 'guest/100' })], '/datacenter/ha'],
  [[found('guest-configs', 'guest-100', { subject: 'guest/100' })], '/lxc/100'],
  [[found('zfs-pools', 'pool-zfs-tank', { node: 'b' })], '/node/b/disks?part=pools'],
  [[found('initial-password', 'initial-password')], '/account/password'],
  [[found('smart', 'unchecked-smart', { node: 'a' })], undefined],
  [[found('accelerator', 'no-kvm', { node: 'a' })], undefined],
])('finds the page that remedies a finding (%#)', (findings, path) => {
  expect(remedyPage(findings, rows, 'admin@pve', () => true)?.[1]).toBe(path);
});

test('offers to edit the notification targets only to a user who may change them', () => {
  const findings = [found('notification-targets', 'notification-target-mail-to-root')];
  const labelWithout = (lacking: string) =>
    remedyPage(findings, rows, 'ann@pve', (_path, privilege) => privilege !== lacking)?.[0];
  expect(['Sys.Modify', 'Mapping.Modify'].map(labelWithout)).toEqual(['remedy.notifications', undefined]);
});

describe('answers per area', () => {
  const t = ((key: string) => key) as Translate;
  const vitals = (report: Report | undefined, shown = rows, audits = true) =>
    vitalsOf({ rows: shown, audits, report, hasReplicas: false }, t);
  const backups = (report?: Report) => vitals(report).find(({ name }) => name === 'vitals.backups');

  test('call backups up to date only if the check has a result without findings', () => {
    expect(backups(reportOf())).toMatchObject({ tone: 'good' });
    expect(backups(reportOf(overdue(100)))).toMatchObject({ tone: 'warn', text: 'vitals.atRisk' });
    expect(backups(reportOf(overdue(100, { 'muted-until': 9 })))).toMatchObject({ tone: 'quiet' });
    const unchecked = found('backups', 'unchecked-backups', { severity: 'unknown' });
    for (const report of [undefined, reportOf(unchecked), { ...reportOf(), checks: [] }])
      expect(backups(report)).toMatchObject({ text: 'state.unknown' });
  });

  test('say so if backups or replicas lack disks', () => {
    const remedy = msg`[replication.disksNotCopied] no copy of scsi1`;
    const report = reportOf(
      found('backups', 'backups-missing-disks', { severity: 'info' }),
      found('replicas', 'replica-100-0', withTexts({ remedy })),
    );
    const lacking = vitals(report).filter(({ text }) => text === 'vitals.disksMissing');
    expect(lacking.map(({ name }) => name)).toEqual(['vitals.backups', 'vitals.replicas']);
  });

  test('do not call failover ready or the quorum established from findings that predate a node failure', () => {
    const answers = (haNode: string, status: string, report = reportOf()) => {
      const shown = [node('a'), { ...node('b'), status }, { ...guest, node: haNode, hastate: 'started' }];
      return Object.fromEntries(
        vitals(report, shown).map(({ name, tone, text }) => [name, `${tone} ${text}`]),
      );
    };
    expect(answers('b', 'online')).toMatchObject({ 'vitals.failover': 'good vitals.ready' });
    expect(answers('b', 'offline')).toMatchObject({
      'vitals.failover': 'bad vitals.atRisk',
      'vitals.quorum': 'quiet state.unknown',
    });
    const current = reportOf(found('nodes', 'node-b', { severity: 'unknown', subject: 'node/b' }));
    expect(answers('a', 'offline', current)).toMatchObject({
      'vitals.failover': 'warn vitals.reduced',
      'vitals.quorum': 'good vitals.quorate',
    });
  });

  test.each(['ignored', 'disabled', 'stopped'])(
    'do not call failover ready if the only HA guest is %s',
    (hastate) => {
      const answers = vitals(reportOf(), [node('a'), node('b'), { ...guest, hastate }]);
      expect(answers.at(-1)).toMatchObject({
        name: 'vitals.failover',
        tone: 'quiet',
        text: 'vitals.inactive',
      });
    },
  );

  test.each([
    ['warning', 'warn', 'vitals.noCapacity'],
    ['unknown', 'quiet', 'state.unknown'],
    ['info', 'good', 'vitals.ready'],
  ] as const)('rate failover with a capacity finding of severity %s', (severity, tone, text) => {
    const report = reportOf(found('capacity', 'capacity', { severity }));
    const answers = vitals(report, [node('a'), node('b'), { ...guest, hastate: 'started' }]);
    expect(answers.at(-1)).toMatchObject({ name: 'vitals.failover', tone, text });
  });

  test('cover only nodes and guests for a user who may not read the findings', () => {
    expect(vitals(undefined, rows, false).map(({ name }) => name)).toEqual([
      'summary.nodes',
      'summary.guests',
    ]);
  });

  test('are critical for a failed guest before any check reports it, and never healthy without findings', () => {
    expect(verdictOf(vitals(reportOf()), [])).toBe('ok');
    expect(verdictOf(vitals(reportOf(), [node('a'), { ...guest, hastate: 'error' }]), [])).toBe('danger');
    expect(verdictOf(vitals(undefined), undefined)).toBe('unknown');
  });
});

test('the checklist does not accept the built-in storage as a backup storage', () => {
  const isDone = (storage: string) =>
    stepsOf({
      rows: [{ id: storage, type: 'storage', storage, status: 'available', content: 'backup,iso' }],
      report: undefined,
      hasBackupJob: undefined,
      hasDelivered: undefined,
      hasRecoveryKey: undefined,
    })[1]?.isDone;
  expect([isDone('local'), isDone('nas')]).toEqual([false, true]);
});

test('the checklist leaves a step unknown without a bridge check, and for an unreachable storage', () => {
  const steps = stepsOf({
    rows: [{ id: 'nas', type: 'storage', storage: 'nas', status: 'unknown', content: 'backup' }],
    report: reportOf(),
    hasBackupJob: undefined,
    hasDelivered: undefined,
    hasRecoveryKey: undefined,
  });
  expect(steps.slice(0, 2).map(({ isDone }) => isDone)).toEqual([undefined, undefined]);
});

test('a warning gives way to the checklist only while its step is open', () => {
  const steps = (hasBackupJob: boolean) =>
    stepsOf({ rows, report: undefined, hasBackupJob, hasDelivered: true, hasRecoveryKey: true });
  const noJob = found('backups', 'backups-no-job');
  expect(isOpenStep(steps(false), noJob)).toBe(true);
  expect(isOpenStep(steps(true), noJob)).toBe(false);
  expect(isOpenStep(steps(false), { ...noJob, severity: 'danger' })).toBe(false);
  expect(isOpenStep(steps(false), overdue(100))).toBe(false);
});

test('a replica on an offline node is at risk before its next run is due', () => {
  const report = reportOf(found('nodes', 'node-b', { subject: 'node/b', severity: 'unknown' }));
  const down = [node('a'), { ...node('b'), status: 'offline' }, guest];
  const vitals = vitalsOf(
    { rows: down, audits: true, report, hasReplicas: true, replicaTargets: ['b'] },
    ((key: string) => key) as Translate,
  );
  expect(vitals.find(({ name }) => name === 'vitals.replicas')?.tone).toBe('warn');
});
