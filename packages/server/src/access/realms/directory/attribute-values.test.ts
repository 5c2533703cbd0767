import type { Client, Entry } from 'ldapts';
import { describe, expect, it } from 'vitest';
import { allValuesOf } from './attribute-values.ts';

const dn = 'CN=Staff,DC=corp,DC=example';
const members = Array.from({ length: 3200 }, (_, n) => `CN=u${n},DC=corp,DC=example`);

/** Builds Active Directory's response to a query for `member;range=<first>-*`. */
function part(first: number, given = members): Entry {
  const values = given.slice(first, first + 1500);
  const last = first + values.length >= given.length ? '*' : first + values.length - 1;
  return { dn, member: [], [`member;range=${first}-${last}`]: values };
}

function directory(answer: (first: number) => Entry[]) {
  const asked: string[] = [];
  const search = async (base: string, { attributes = [] }: { attributes?: string[] }) => {
    asked.push(`${base} ${attributes.join()}`);
    return { searchEntries: answer(Number(/=(\d+)-/.exec(attributes[0] ?? '')?.[1])), searchReferences: [] };
  };
  return { connection: { client: { search } as unknown as Client, url: 'ldaps://dc1:636' }, asked };
}

describe('allValuesOf', () => {
  it("fetches all ranges of a large group's members", async () => {
    const { connection, asked } = directory((first) => [part(first)]);
    expect(await allValuesOf(connection, part(0), 'member')).toEqual(members);
    expect(asked).toEqual([`${dn} member;range=1500-*`, `${dn} member;range=3000-*`]);
  });

  it('sends no further query when the entry contains all values', async () => {
    const { connection, asked } = directory(() => []);
    expect(await allValuesOf(connection, { dn, Member: ['a', 'b'] }, 'member')).toEqual(['a', 'b']);
    expect(await allValuesOf(connection, { dn, member: 'a' }, 'member')).toEqual(['a']);
    expect(await allValuesOf(connection, part(0, ['a']), 'member')).toEqual(['a']);
    expect(asked).toEqual([]);
  });

  it.each([
    ['nothing', []],
    ['the entry without them', [{ dn }]],
    ['the same range again', [part(0)]],
  ])('throws instead of truncating the list when the server returns %s', async (_, answer) => {
    const { connection } = directory(() => answer);
    await expect(allValuesOf(connection, part(0), 'member')).rejects.toThrow(
      "does not return all values of 'member'",
    );
  });
});
