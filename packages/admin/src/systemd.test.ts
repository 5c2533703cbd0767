import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { unitText } from './systemd.ts';

test('the service unit quotes every word of the command', () => {
  const template = readFileSync(new URL('../../../packaging/ryokan.service', import.meta.url), 'utf8');
  const unit = unitText(template, '/opt/my ryokan/ryokan', ['--data', '/srv/50%/a$b"c']);
  expect(unit).toContain('ExecStart="/opt/my ryokan/ryokan" up "--data" "/srv/50%%/a$$b\\"c"\n');
  expect(unit).not.toMatch(/@[A-Z]+@/);
  // Guests must outlive the service.
  expect(unit).toContain('KillMode=process');
});

test("the guests unit stops before the node's unit and is not tied to its restarts", () => {
  const template = readFileSync(new URL('../../../packaging/ryokan-guests.service', import.meta.url), 'utf8');
  const unit = unitText(template, '/opt/ryokan/ryokan', ['--data', '/srv']);
  expect(unit).toContain('ExecStop="/opt/ryokan/ryokan" shutdown-guests "--data" "/srv"\n');
  expect(unit).toMatch(/^After=.*ryokan\.service/m);
  // Restarting the node must not stop the guests unit.
  expect(unit).not.toMatch(/^(Requires|BindsTo|PartOf)=/m);
});
