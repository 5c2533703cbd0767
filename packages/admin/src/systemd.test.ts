import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { dataDropIn, execStartWords, unitText } from './systemd.ts';

test('the service unit quotes every word of the command', () => {
  const template = readFileSync(new URL('../../../packaging/ryokan.service', import.meta.url), 'utf8');
  const unit = unitText(template, '/opt/my ryokan/ryokan');
  expect(unit).toContain('ExecStart="/opt/my ryokan/ryokan" serve\n');
  expect(unit).toContain('RequiresMountsFor="/opt/my ryokan" ');
  expect(unit).not.toMatch(/@[A-Z]+@/);
  expect(unit).toContain('\nUpholds=ryokan-guests.service\n');
  // Guests must outlive the service.
  expect(unit).toContain('KillMode=process');
});

test("the guests unit stops before the node's unit and is not tied to its restarts", () => {
  const template = readFileSync(new URL('../../../packaging/ryokan-guests.service', import.meta.url), 'utf8');
  const unit = unitText(template, '/opt/ryokan/ryokan');
  expect(unit).toContain('ExecStop="/opt/ryokan/ryokan" shutdown-guests\n');
  expect(unit).toMatch(/^After=.*ryokan\.service/m);
  // Restarting the node must not stop the guests unit.
  expect(unit).not.toMatch(/^(Requires|BindsTo|PartOf)=/m);
});

test('the SAN unit starts with the node, and stops between the node and the units that read the LUNs', () => {
  const read = (name: string) =>
    readFileSync(new URL(`../../../packaging/${name}.service`, import.meta.url), 'utf8');
  expect(read('ryokan')).toMatch(/^Wants=.*ryokan-san\.service/m);
  expect(read('ryokan-san')).toContain('\nBefore=ryokan.service ryokan-guests.service\n');
  for (const name of ['network', 'blk-availability', 'lvm2-monitor', 'open-iscsi', 'multipathd'])
    expect(read('ryokan-san')).toMatch(new RegExp(`^After=.*\\b${name}\\.`, 'm'));
});

test('the drop-in waits for the mount of the data folder and does not escape variables', () => {
  const text = dataDropIn('/srv/50% a$b');
  expect(text).toContain('RequiresMountsFor="/srv/50%% a$b"\n');
  expect(text).toContain('Environment="RYOKAN_DATA=/srv/50%% a$b"\n');
});

test('reads back the words of a command line', () => {
  const options = ['--data', '/srv/50%/a$b "c\\'];
  const unit = unitText('[Service]\nExecStart=@RYOKAN@ up @OPTIONS@\n', '/opt/my ryokan/ryokan', options);
  expect(execStartWords(unit)).toEqual(['/opt/my ryokan/ryokan', 'up', ...options]);
});

test.each(['ryokan', 'ryokan-guests'])('%s.service stops before storage, lxcfs and the network', (name) => {
  const unit = readFileSync(new URL(`../../../packaging/${name}.service`, import.meta.url), 'utf8');
  const after = [...unit.matchAll(/^After=(.*)$/gm)].flatMap(([, units = '']) => units.split(' '));
  for (const service of ['blk-availability', 'lvm2-monitor', 'dm-event', 'open-iscsi', 'multipathd', 'lxcfs'])
    expect(after).toContain(`${service}.service`);
  for (const target of ['network', 'remote-fs', 'zfs', 'ceph-osd'])
    expect(after).toContain(`${target}.target`);
});
