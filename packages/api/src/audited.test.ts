import { expect, it } from 'vitest';
import { auditedAs, classifyForAudit } from './audited.ts';
import { allMethods } from './method.ts';
import './methods/index.ts';

const parameters = allMethods().flatMap(({ id, path, params }) =>
  Object.entries(params.properties)
    .filter(([name]) => !path.includes(`{${name}}`))
    .map(([name, schema]) => ({ id, name, schema })),
);

it('classifies every free-text parameter as secret, confidential or plain text', () => {
  const undecided = parameters.filter(({ name, schema }) => classifyForAudit(name, schema) === undefined);
  expect([...new Set(undecided.map(({ id, name }) => `${id} ${name}`))]).toEqual([]);
});

it.each([
  ['storage.snippet.write', 'content', 'digest'],
  ['qemu.agent.exec', 'command', 'digest'],
  ['qemu.agent.file-write', 'content', 'hidden'],
  ['qemu.monitor', 'command', 'digest'],
  ['qemu.config.set', 'description', 'digest'],
  ['qemu.config.set', 'cipassword', 'hidden'],
  ['lxc.create', 'env', 'hidden'],
  ['access.userCreate', 'comment', 'text'],
  ['qemu.config.set', 'memory', 'text'],
])('%s parameter %s is logged as %s', (id, name, kind) => {
  const found = parameters.find((parameter) => parameter.id === id && parameter.name === name);
  expect(found && auditedAs(name, found.schema)).toBe(kind);
});
