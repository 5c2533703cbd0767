/** API methods for logging in through an OpenID Connect provider. */
import { defineMethod } from '../../method.ts';
import { RealmId } from '../../schema/realm-options.ts';
import { Bit, Subdirs, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const redirectUrl = () =>
  Type.String({
    maxLength: 255,
    description: 'URL that the provider redirects the browser to; must be registered with the provider.',
  });

export const openidIndex = defineMethod({
  id: 'access.openidIndex',
  verb: 'GET',
  path: '/access/openid',
  description: 'Lists the operations for logins with OpenID Connect.',
  params: Type.Object({}),
  returns: Subdirs(),
  permission: { user: 'all' },
});

export const openidAuthUrl = defineMethod({
  id: 'access.openidAuthUrl',
  verb: 'POST',
  path: '/access/openid/auth-url',
  description:
    'Starts a login. Returns the URL of the provider to open in the browser, which is valid for ten minutes.',
  params: Type.Object({ realm: RealmId(), 'redirect-url': redirectUrl() }),
  returns: Type.String({ description: 'The URL.' }),
  permission: { user: 'world' },
});

export const openidLogin = defineMethod({
  id: 'access.openidLogin',
  verb: 'POST',
  path: '/access/openid/login',
  description: 'Completes a login with the response of the provider. Each state can be used once.',
  params: Type.Object({
    code: Type.String({ secret: true, maxLength: 4096, description: 'The code in the response.' }),
    state: Type.String({ secret: true, maxLength: 1024, description: 'The state in the response.' }),
    'redirect-url': redirectUrl(),
  }),
  returns: Type.Object({
    username: Type.String(),
    ticket: Optional(Type.String()),
    CSRFPreventionToken: Type.String(),
    clustername: Optional(Type.String()),
    cap: Type.Record(Type.String(), Type.Record(Type.String(), Bit())),
  }),
  permission: { user: 'world' },
  session: true,
});
