import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { dataPaths } from '../../host/paths.ts';
import { run } from '../../host/process/exec.ts';
import { demandJoinToken, makeJoinToken } from '../join-token.ts';
import { forgetMembers, markLeaving } from '../member-changes.ts';
import { type Members, membersPath, membersText, readMembers } from '../members-document.ts';
import { clusterFiles, makeIdentity, readIdentity, refreshCertificate } from './cluster-certificates.ts';
import { notUpToDate, RestartTurn, reportTrust, trustedAuthorities } from './trust.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-trust-'));
const pathsOf = (node: string) => {
  const paths = dataPaths(join(folder, node));
  mkdirSync(paths.pki, { recursive: true });
  return paths;
};
const [one, two] = [pathsOf('one'), pathsOf('two')];
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const member = (id: number, authority: string) => ({
  id,
  address: `192.0.2.${id}`,
  port: 8006,
  fingerprint: '',
  publicKey: '',
  authority,
});

describe('cluster trust', () => {
  const store = new MemoryStore();
  const members = () => readMembers(store) as Members;
  let authorities: string[] = [];

  beforeAll(async () => {
    const identities = [
      await makeIdentity(one, 'one', ['192.0.2.1']),
      await makeIdentity(two, 'two', ['192.0.2.2']),
    ];
    authorities = identities.map(({ authority }) => authority);
    const nodes = { one: member(1, authorities[0] ?? ''), two: member(2, authorities[1] ?? '') };
    const text = membersText({ name: 'test', version: 1, nodes });
    await store.commit([], [{ path: membersPath, text }]);
  });

  it("trusts every member's CA and validates a certificate only against its own CA", async () => {
    const trusted = trustedAuthorities(store, members());
    expect(authorities.every((one) => trusted.includes(one))).toBe(true);
    const { cert } = clusterFiles(two);
    const verify = (authority: string) => run('openssl', ['verify', '-CAfile', authority, cert]);
    await expect(verify(clusterFiles(two).authority)).resolves.toBeTruthy();
    await expect(verify(clusterFiles(one).authority)).rejects.toThrow();
  });

  it('lists the members that have not reported the current set of CAs', async () => {
    expect(notUpToDate(store, members())).toEqual(['one', 'two']);
    await reportTrust(store, 'one', trustedAuthorities(store, members()), false);
    expect(notUpToDate(store, members())).toEqual(['two']);
  });

  it('stops trusting a removed member and marks the others as outdated', async () => {
    await reportTrust(store, 'two', trustedAuthorities(store, members()), false);
    const text = membersText(markLeaving(members(), 'two', 'removed'));
    await store.commit([], [{ path: membersPath, text }]);
    await forgetMembers(store, ['two']);
    await forgetMembers(store, ['two']);
    expect(trustedAuthorities(store, members())).toBe(authorities[0]);
    expect(notUpToDate(store, members())).toEqual(['one']);
    expect(Object.keys(members().removed ?? {})).toEqual(['two']);
  });

  it('renews the certificate for a new address, keeping the key and CA', async () => {
    const before = readIdentity(one);
    await refreshCertificate(one, 'one', ['192.0.2.1', '2001:db8::7']);
    expect(readIdentity(one)).toEqual(before);
    const { stdout } = await run('openssl', [
      'x509',
      '-in',
      clusterFiles(one).cert,
      '-noout',
      '-ext',
      'subjectAltName',
    ]);
    expect(stdout).toContain('2001:DB8');
  });

  it('grants the restart lock to one member at a time', async () => {
    const [first, second] = [new RestartTurn(store, 'one'), new RestartTurn(store, 'two')];
    expect(await first.take()).toBe(true);
    expect(await second.take()).toBe(false);
    await first.end();
    expect(await second.take()).toBe(true);
    expect(second.isMine).toBe(true);
    // The holder was removed from the cluster, so its lock is ignored.
    expect(await first.take()).toBe(true);
  });

  it('keeps only the five newest join tokens valid', async () => {
    const tokens: string[] = [];
    for (let count = 0; count < 6; count++) tokens.push(await makeJoinToken(store));
    for (const token of tokens.slice(1)) expect(() => demandJoinToken(store, token)).not.toThrow();
    expect(() => demandJoinToken(store, tokens[0] ?? '')).toThrow('join token');
  });
});
