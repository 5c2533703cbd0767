import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { clusterFiles, dataPaths } from '../../host/paths.ts';
import { run } from '../../host/process/exec.ts';
import { assertValidJoinToken, makeJoinToken } from '../join-token.ts';
import { forgetMembers, markLeaving } from '../member-changes.ts';
import { type Members, membersPath, membersText, readMembers } from '../members-document.ts';
import { makeIdentity, readIdentity, refreshCertificate } from './cluster-certificates.ts';
import { membersWithStaleTrust, RestartLock, reportTrust, trustedAuthorities } from './trust.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-trust-'));
const pathsOf = (node: string) => {
  const paths = dataPaths(join(folder, node));
  mkdirSync(paths.pki, { recursive: true });
  return paths;
};
const [node1Paths, node2Paths] = [pathsOf('one'), pathsOf('two')];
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
      await makeIdentity(node1Paths, 'one', ['192.0.2.1']),
      await makeIdentity(node2Paths, 'two', ['192.0.2.2']),
    ];
    authorities = identities.map(({ authority }) => authority);
    const nodes = { one: member(1, authorities[0] ?? ''), two: member(2, authorities[1] ?? '') };
    const text = membersText({ name: 'test', version: 1, nodes });
    await store.commit([], [{ path: membersPath, text }]);
  });

  it("trusts every member's CA and validates a certificate only against its own CA", async () => {
    const trusted = trustedAuthorities(store, members());
    expect(authorities.every((ca) => trusted.includes(ca))).toBe(true);
    const { cert } = clusterFiles(node2Paths);
    const verify = (authority: string) => run('openssl', ['verify', '-CAfile', authority, cert]);
    await expect(verify(clusterFiles(node2Paths).authority)).resolves.toBeTruthy();
    await expect(verify(clusterFiles(node1Paths).authority)).rejects.toThrow();
  });

  it('lists the members that have not yet confirmed the current set of CAs', async () => {
    expect(membersWithStaleTrust(store, members())).toEqual(['one', 'two']);
    await reportTrust(store, 'one', trustedAuthorities(store, members()), false);
    expect(membersWithStaleTrust(store, members())).toEqual(['two']);
  });

  it('stops trusting a removed member and marks the others as outdated', async () => {
    await reportTrust(store, 'two', trustedAuthorities(store, members()), false);
    const text = membersText(markLeaving(members(), 'two', 'removed'));
    await store.commit([], [{ path: membersPath, text }]);
    await forgetMembers(store, ['two']);
    await forgetMembers(store, ['two']);
    expect(trustedAuthorities(store, members())).toBe(authorities[0]);
    expect(membersWithStaleTrust(store, members())).toEqual(['one']);
    expect(Object.keys(members().removed ?? {})).toEqual(['two']);
  });

  it('renews the certificate for a new address, keeping the key and CA', async () => {
    const before = readIdentity(node1Paths);
    await refreshCertificate(node1Paths, 'one', ['192.0.2.1', '2001:db8::7']);
    expect(readIdentity(node1Paths)).toEqual(before);
    const { stdout } = await run('openssl', [
      'x509',
      '-in',
      clusterFiles(node1Paths).cert,
      '-noout',
      '-ext',
      'subjectAltName',
    ]);
    expect(stdout).toContain('2001:DB8');
  });

  it('grants the restart lock to one member at a time', async () => {
    const [first, second] = [new RestartLock(store, 'one'), new RestartLock(store, 'two')];
    expect(await first.tryAcquire()).toBe(true);
    expect(await second.tryAcquire()).toBe(false);
    await first.release();
    expect(await second.tryAcquire()).toBe(true);
    expect(second.isHeld).toBe(true);
    // The holder was removed from the cluster, so its lock is ignored.
    expect(await first.tryAcquire()).toBe(true);
  });

  it('keeps only the five newest join tokens valid', async () => {
    const tokens: string[] = [];
    for (let count = 0; count < 6; count++) tokens.push(await makeJoinToken(store, 'pve1'));
    for (const token of tokens.slice(1))
      expect(() => assertValidJoinToken(store, 'pve1', token)).not.toThrow();
    expect(() => assertValidJoinToken(store, 'pve1', tokens[0] ?? '')).toThrow('join token');
  });
});
