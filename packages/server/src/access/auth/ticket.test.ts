import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, it } from 'vitest';
import { type TicketContent, Tickets } from './ticket.ts';

const makeKeys = () => ({ signing: generateKeyPairSync('ed25519').privateKey, secret: randomBytes(32) });
const keys = makeKeys();
const minute = 60_000;
const session = '0123456789abcdef01234567';
const contentOf = (user: string): TicketContent => ({ user, session, generation: 7 });

let now = Date.UTC(2030, 0, 1);
let tickets: Tickets;
beforeEach(() => {
  now = Date.UTC(2030, 0, 1);
  tickets = new Tickets(keys, () => now);
});

/** Corrupts the session ID, which precedes the signature and is covered by it. */
function withOtherFirstByte(signature: string): string {
  const bytes = Buffer.from(signature, 'base64');
  bytes.writeUInt8(bytes.readUInt8(0) ^ 1);
  return bytes.toString('base64');
}

describe('second-factor challenge tickets', () => {
  const payload = { id: 'q', totp: true, recovery: [0, 9] };

  it('are readable by clients, expire after five minutes and are bound to a user and session generation', () => {
    const ticket = tickets.challenge('ann@pve', 0, payload);
    const [, text = ''] = ticket.split(':');
    expect(JSON.parse(decodeURIComponent(text.slice('!tfa!'.length)))).toEqual(payload);
    expect(tickets.readChallenge(ticket, 'ann@pve', 0)).toEqual(payload);
    expect(tickets.readChallenge(ticket, 'bob@pve', 0)).toBeUndefined();
    expect(tickets.readChallenge(ticket, 'ann@pve', 1)).toBeUndefined();
    expect(tickets.readChallenge(ticket.replace('%22q%22', '%22r%22'), 'ann@pve', 0)).toBeUndefined();
    expect(tickets.readLogin(ticket)).toBeUndefined();
    now += 5 * minute;
    expect(tickets.readChallenge(ticket, 'ann@pve', 0)).toBeUndefined();
  });
});

describe('login tickets', () => {
  it('use the format that API clients parse', () => {
    expect(tickets.login(contentOf('ann@pve'))).toMatch(/^PVE:ann@pve:[0-9A-F]{8}::[A-Za-z0-9+/]+=*$/);
  });

  it('are valid for two hours, including on other nodes with the same key', () => {
    const ticket = tickets.login(contentOf('ann@pve'));
    const other = new Tickets(keys, () => now);
    now += 120 * minute - 1000;
    expect(tickets.readLogin(ticket)?.user).toBe('ann@pve');
    expect(other.readLogin(ticket)?.user).toBe('ann@pve');
    now += 1000;
    expect(tickets.readLogin(ticket)).toBeUndefined();
    expect(other.readLogin(ticket)).toBeUndefined();
  });

  it('tolerate at most five minutes of clock skew', () => {
    const ticket = tickets.login(contentOf('ann@pve'));
    now -= 5 * minute;
    expect(tickets.readLogin(ticket)?.user).toBe('ann@pve');
    now -= 1000;
    expect(tickets.readLogin(ticket)).toBeUndefined();
  });

  it('are rejected if tampered with or signed with another key', () => {
    const ticket = tickets.login(contentOf('ann@pve'));
    const [, , time] = ticket.split(':') as [string, string, string];
    const signature = ticket.split('::')[1] as string;
    const later = (Number.parseInt(time, 16) + 60).toString(16).toUpperCase();
    const forged = [
      ticket.replace('ann@', 'adm@'),
      ticket.replace('ann@pve', 'root@pam'),
      ticket.replace(time, later),
      ticket.replace(signature, signature.slice(4)),
      ticket.replace(signature, Buffer.alloc(80).toString('base64')),
      ticket.replace(signature, withOtherFirstByte(signature)),
      ticket.slice(0, -1),
      `${ticket} `,
      ticket.toLowerCase(),
      new Tickets(makeKeys(), () => now).login(contentOf('ann@pve')),
      '',
      'PVE:',
      'PVE:ann@pve:::',
    ];
    for (const text of forged) expect(tickets.readLogin(text), text).toBeUndefined();
    expect(tickets.readLogin(ticket)?.user).toBe('ann@pve');
  });

  it('carry their session ID and generation', () => {
    expect(tickets.readLogin(tickets.login(contentOf('ann@pve')))).toMatchObject(contentOf('ann@pve'));
  });

  it('are not accepted if issued for a console or for an API token', () => {
    expect(tickets.readLogin(tickets.console('ann@pve', '/vms/100', 5900))).toBeUndefined();
    expect(tickets.readLogin(tickets.login(contentOf('ann@pve!token')))).toBeUndefined();
  });

  it('still validate after many other tickets have been cached', () => {
    const first = tickets.login(contentOf('first@pve'));
    expect(tickets.readLogin(first)?.user).toBe('first@pve');
    for (let i = 0; i < 300; i++)
      expect(tickets.readLogin(tickets.login(contentOf(`u${i}@pve`)))?.user).toBe(`u${i}@pve`);
    expect(tickets.readLogin(first)?.user).toBe('first@pve');
  });
});

describe('CSRF tokens', () => {
  it('are valid for two hours and only for their user', () => {
    const token = tickets.csrf('ann@pve');
    expect(token).toMatch(/^[0-9A-F]{8}:[A-Za-z0-9+/]{43}=$/);
    expect(tickets.verifyCsrf(token, 'ann@pve')).toBe(true);
    expect(tickets.verifyCsrf(token, 'bob@pve')).toBe(false);
    now += 120 * minute;
    expect(tickets.verifyCsrf(token, 'ann@pve')).toBe(false);
  });

  it.each(['', ':', '00000000:', 'x'.repeat(60), `FFFFFFFF:${'A'.repeat(43)}=`])(
    'are rejected if invalid: %j',
    (token) => {
      expect(tickets.verifyCsrf(token, 'ann@pve')).toBe(false);
    },
  );

  it('are rejected if the timestamp is replaced', () => {
    const token = tickets.csrf('ann@pve');
    now += minute;
    const time = tickets.csrf('ann@pve').slice(0, 8);
    expect(tickets.verifyCsrf(time + token.slice(8), 'ann@pve')).toBe(false);
  });
});

describe('console tickets', () => {
  const isAccepted = (ticket: string, user = 'ann@pve', path = '/vms/100', port = 5900, consume = true) =>
    tickets.verifyConsole(ticket, user, path, port, consume);

  it('can be used only once', () => {
    const ticket = tickets.console('ann@pve', '/vms/100', 5900);
    expect(ticket).toMatch(/^PVEVNC:[0-9A-F]{8}::[A-Za-z0-9+/]+=*$/);
    expect(isAccepted(ticket)).toBe(true);
    expect(isAccepted(ticket)).toBe(false);
  });

  it('are distinct when issued in the same second', () => {
    const [first, second] = [1, 2].map(() => tickets.console('ann@pve', '/vms/100', 5900)) as [
      string,
      string,
    ];
    expect(first).not.toBe(second);
    expect(isAccepted(first)).toBe(true);
    expect(isAccepted(second)).toBe(true);
  });

  it('are rejected for another user, guest or port without being consumed', () => {
    const ticket = tickets.console('ann@pve', '/vms/100', 5900);
    expect(isAccepted(ticket, 'bob@pve')).toBe(false);
    expect(isAccepted(ticket, 'ann@pve', '/vms/101')).toBe(false);
    expect(isAccepted(ticket, 'ann@pve', '/vms/100', 5901)).toBe(false);
    expect(isAccepted(ticket, 'ann@pve', '/vms/100', 5900, false)).toBe(true);
    expect(isAccepted(ticket)).toBe(true);
  });

  it('expire after 30 seconds', () => {
    const ticket = tickets.console('ann@pve', '/vms/100', 5900);
    now += 29_000;
    expect(isAccepted(ticket, 'ann@pve', '/vms/100', 5900, false)).toBe(true);
    now += 1000;
    expect(isAccepted(ticket)).toBe(false);
  });

  it('cannot be replayed with different base64 padding', () => {
    const ticket = tickets.console('ann@pve', '/vms/100', 5900);
    expect(isAccepted(ticket)).toBe(true);
    for (const tail of ['=', '==', 'A', '/']) expect(isAccepted(ticket + tail), tail).toBe(false);
    expect(isAccepted(ticket.replace(/=+$/, ''))).toBe(false);
  });

  it('are rejected if a digit is shifted between path and port', () => {
    const ticket = tickets.console('ann@pve', '/vms/1005', 900);
    expect(isAccepted(ticket, 'ann@pve', '/vms/100', 5900)).toBe(false);
  });
});
