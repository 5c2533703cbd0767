/** API methods behind `ryokan login-link`. */
import { defineMethod } from '../../method.ts';
import { Bit, Type } from '../../schema/types.ts';

export const loginLinkCreate = defineMethod({
  id: 'access.loginLinkCreate',
  verb: 'POST',
  path: '/access/login-link',
  description:
    'Creates a code for one login as root@pam on this node. Only available on the command line of the node; ' +
    "'ryokan login-link' prints the code as a link to the Web UI.",
  params: Type.Object({}),
  returns: Type.Object({
    code: Type.String(),
    lifetime: Type.Integer({ description: 'Number of seconds for which the code is valid.' }),
  }),
  permission: { user: 'root' },
  extension: true,
});

export const loginLinkRedeem = defineMethod({
  id: 'access.loginLinkRedeem',
  verb: 'POST',
  path: '/access/login-link/redeem',
  description:
    'Logs in as root@pam with the code of a login link. Each code can be used once, on the node that created it.',
  params: Type.Object({
    code: Type.String({ secret: true, maxLength: 256, description: "The part of the link after '#'." }),
  }),
  returns: Type.Object({
    username: Type.String(),
    ticket: Type.Optional(Type.String()),
    CSRFPreventionToken: Type.String(),
    cap: Type.Record(Type.String(), Type.Record(Type.String(), Bit())),
  }),
  permission: { user: 'world' },
  session: true,
  extension: true,
});
