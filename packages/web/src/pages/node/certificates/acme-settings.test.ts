import { expect, test } from 'vitest';
import { acmeOptionsOf, acmeSettingsOf } from './acme-settings.ts';

test('reads a config without ACME options as the default account', () => {
  expect(acmeSettingsOf({})).toEqual({ account: 'default', domains: [] });
});

test('keeps every domain and its plugin when the options are written back', () => {
  const settings = acmeSettingsOf({
    acme: 'account=own,domains=a.example.org',
    acmedomain2: 'b.example.org',
    acmedomain4: 'domain=c.example.org,plugin=cf,alias=d.example.org',
  });
  expect(acmeOptionsOf(settings)).toEqual({
    acme: 'account=own,domains=a.example.org;b.example.org',
    acmedomain0: 'c.example.org,alias=d.example.org,plugin=cf',
    ...{ acmedomain1: '', acmedomain2: '', acmedomain3: '', acmedomain4: '', acmedomain5: '' },
  });
});
