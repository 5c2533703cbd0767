import { describe, expect, it } from 'vitest';
import { Claims } from './claims.ts';

const claim = (value: unknown) => new Claims({ claim: value });

describe('Claims', () => {
  it.each([
    [true, true],
    ['true', true],
    ['True', true],
    [1, true],
    ['1', true],
    [false, false],
    ['false', false],
    ['False', false],
    ['no', false],
    ['', false],
    [0, false],
    [null, false],
    [['true'], false],
  ])('reads %j as the flag %j', (value, flag) => expect(claim(value).flag('claim')).toBe(flag));

  it('distinguishes a missing flag from a false one', () =>
    expect(claim(true).flag('other')).toBeUndefined());

  it.each([
    [
      ['a', 'b'],
      ['a', 'b'],
    ],
    ['staff', ['staff']],
    ['Sales, EMEA', ['Sales, EMEA']],
    [1001, ['1001']],
    [
      [1001, 'a'],
      ['1001', 'a'],
    ],
    [[{ id: 1 }], ['{"id":1}']],
    ['', []],
    [null, []],
    [{ a: 1 }, undefined],
    [true, undefined],
  ])('reads %j as the list %j', (value, list) => expect(claim(value).list('claim')).toEqual(list));

  it.each([
    ['ann', 'ann'],
    [42, '42'],
    [['ann'], 'ann'],
    [['ann', 'bob'], undefined],
    [2 ** 60, undefined],
    [null, undefined],
    [true, undefined],
  ])('reads %j as the string %j', (value, text) => expect(claim(value).text('claim')).toBe(text));

  it('resolves a dotted path, but prefers a claim with that literal name', () => {
    const nested = { realm_access: { roles: ['a'] } };
    expect(new Claims(nested).list('realm_access.roles')).toEqual(['a']);
    expect(new Claims({ ...nested, 'realm_access.roles': 'b' }).list('realm_access.roles')).toEqual(['b']);
  });
});
