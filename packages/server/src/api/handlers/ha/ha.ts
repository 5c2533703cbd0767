/** Handlers for HA resources, rules and legacy groups. */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  haAdvice,
  haGroup,
  haGroupCreate,
  haGroupDelete,
  haGroups,
  haGroupUpdate,
  haIndex,
  haMigrate,
  haRelocate,
  haResource,
  haResourceCreate,
  haResourceDelete,
  haResources,
  haResourceUpdate,
  haRetry,
  haRule,
  haRuleCreate,
  haRuleDelete,
  haRules,
  haRuleUpdate,
  haStop,
} from '@ryokan/api/methods/ha/ha.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import {
  parseSections,
  type Section,
  sectionsDigest,
  sectionValue,
} from '../../../config-store/documents/section-document.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { adviceFor } from '../../../ha/advice.ts';
import { currentHaState } from '../../../ha/cluster-state.ts';
import { haPaths, sidOf } from '../../../ha/configuration.ts';
import {
  addResource,
  addRule,
  changeResource,
  changeRule,
  configuredSid,
  existingSid,
  noRule,
  queueCommands,
  removeGroup,
  removeResource,
  removeRule,
  resourcesDigest,
  rulesDigest,
  stopResource,
} from '../../../ha/documents.ts';
import { isOn } from '../../../ha/flags.ts';
import { effectiveRules } from '../../../ha/placement/effective-rules.ts';
import { plannedMove } from '../../../ha/placement/planned-move.ts';
import {
  assertMovePossible,
  assertNotTemplate,
  assertStateRequestable,
  assertStopPossible,
} from '../../../ha/request-checks.ts';
import { groupsIn, type Rule } from '../../../ha/rules.ts';
import { assertRetryPossible, retryService } from '../../../ha/runtime/retry.ts';
import { acceptSingleLink } from '../../../ha/single-link.ts';
import type { ServiceConfig } from '../../../ha/status.ts';
import { assertGroupExists, assertHaNodeExists, assertValidRule } from '../../../ha/validation.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { rewordError } from '../../reword-error.ts';

export function haHandlers(table: HandlerTable, services: DaemonServices): void {
  table.on(haIndex, () => childrenOf(haIndex, 'id'));
  resourceHandlers(table, services);
  ruleHandlers(table, services);
  groupHandlers(table, services);
}

function resourceHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, ha } = services;
  const formatter = () => {
    const sections = parseSections(store.get(haPaths.resources)?.text ?? '');
    const stored = new Map(sections.map((section) => [sidOf(section), section]));
    const digest = resourcesDigest(store);
    return (resource: ServiceConfig) => resourceRow(resource, stored.get(resource.sid), digest);
  };
  table.on(haResources, ({ type }) =>
    [...ha.env.configuration().services.values()]
      .filter(({ sid }) => type === undefined || sid.startsWith(`${type}:`))
      .map(formatter()),
  );
  table.on(haAdvice, async ({ sid }) =>
    (await adviceFor(services, existingSid(store, sid))).map((advice) => withTexts({ advice })),
  );
  table.on(haResource, ({ sid }) => {
    const service = ha.env.configuration().services.get(configuredSid(store, sid));
    if (!service) throw new RyokanError('not-found', msg`[ha.noResource] no such resource '${sid}'`);
    return formatter()(service);
  });
  table.on(haResourceCreate, async (params, call) => {
    const { sid: given, type, 'accept-single-link': accepts, ...options } = params;
    const sid = existingSid(store, given);
    if (type !== undefined && !sid.startsWith(type))
      throw new ParameterError({ type: msg`[ha.wrongType] '${given}' has another type` });
    assertGroupExists(services, options.group);
    if ((stateValues(options).state ?? 'started') === 'started') assertNotTemplate(services, sid);
    if (accepts) await acceptSingleLink(store, call.user);
    await addResource(store, sid, stateValues(options), { author: call.user });
    return null;
  });
  table.on(haResourceUpdate, async ({ sid, delete: removed = '', digest, ...options }, call) => {
    assertGroupExists(services, options.group);
    assertStateRequestable(services, configuredSid(store, sid), stateValues(options).state);
    const edit = { author: call.user, digest, removed: splitList(removed) };
    await changeResource(store, configuredSid(store, sid), stateValues(options), edit);
    return null;
  });
  table.on(haResourceDelete, async ({ sid, purge = true }, call) => {
    await rewordError(
      ['not-found'],
      () => msg`[ha.deleteUnmanaged] cannot delete service '${sid}', not HA managed: no such resource`,
      () => removeResource(store, configuredSid(store, sid), purge, call.user),
    );
    return null;
  });
  table.on(haStop, async ({ sid, timeout }, call) => {
    assertStopPossible(services, configuredSid(store, sid));
    await stopResource(store, configuredSid(store, sid), timeout, call.user);
    return null;
  });
  table.on(
    haRetry,
    async ({ sid }, call) => {
      await retryService(services, configuredSid(store, sid), call.user);
      return null;
    },
    {
      plan({ sid }) {
        assertRetryPossible(services, configuredSid(store, sid));
        skipInDryRun(`clears the error state of '${sid}'`);
      },
    },
  );
  for (const method of [haMigrate, haRelocate])
    table.on(method, async ({ sid: given, node }, call) => {
      const sid = configuredSid(store, given);
      assertHaNodeExists(services, node);
      const { companions, blocking } = plannedMove(currentHaState(services), sid, node);
      const kind = method === haMigrate ? 'migrate' : 'relocate';
      if (blocking.length === 0) {
        assertMovePossible(services, sid, node);
        await queueCommands(store, [{ kind, sid, node }], call.user);
      }
      return {
        sid,
        'requested-node': node,
        ...(companions.length === 0 ? {} : { 'comigrated-resources': [...companions] }),
        ...(blocking.length === 0 ? {} : { 'blocking-resources': [...blocking] }),
      };
    });
}

/** Normalizes the state 'enabled', a legacy alias of 'started'. */
const stateValues = <O extends { readonly state?: string }>(options: O): O =>
  options.state === 'enabled' ? { ...options, state: 'started' } : options;

/** Omits the options that are not stored, because Terraform would take their defaults for a change. */
function resourceRow(
  service: ServiceConfig,
  section: Section | undefined,
  digest: string,
): ResultOf<typeof haResource> {
  const { sid, state, maxRestart, maxRelocate, failback, autoRebalance, group, comment } = service;
  const has = (key: string) => section !== undefined && sectionValue(section, key) !== undefined;
  return {
    sid,
    type: sid.startsWith('ct:') ? 'ct' : 'vm',
    state,
    digest,
    ...(has('max_restart') ? { max_restart: maxRestart } : {}),
    ...(has('max_relocate') ? { max_relocate: maxRelocate } : {}),
    ...(has('failback') ? { failback: failback ? 1 : 0 } : {}),
    ...(has('auto-rebalance') ? { 'auto-rebalance': autoRebalance ? 1 : 0 } : {}),
    ...(group === undefined ? {} : { group }),
    ...(comment === undefined ? {} : { comment }),
  };
}

function ruleHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, ha } = services;
  const rows = () => {
    const { rules } = ha.env.configuration();
    const { problems } = effectiveRules(
      rules,
      ha.env.nodes().map(({ name }) => name),
    );
    const digest = rulesDigest(store);
    return rules.map((rule, index) => ({
      ...ruleRow(rule),
      order: index + 1,
      digest,
      ...withTexts({ problem: problems.get(rule.id) }),
    }));
  };
  table.on(haRules, ({ type, resource }) =>
    rows().filter(
      (row) =>
        (type === undefined || row.type === type) &&
        (resource === undefined ||
          splitList(row.resources).some((sid) => sid === resource || sid.endsWith(`:${resource}`))),
    ),
  );
  table.on(haRule, ({ rule }) => {
    const row = rows().find((candidate) => candidate.rule === rule);
    if (!row) throw noRule(rule);
    return row;
  });
  table.on(haRuleCreate, async ({ rule: id, type, ...options }, call) => {
    assertValidRule(services, type, options, true);
    await addRule(store, { id, type }, options, { author: call.user });
    return null;
  });
  table.on(haRuleUpdate, async ({ rule, type, delete: removed = '', digest, ...options }, call) => {
    assertValidRule(services, type, options, false);
    const edit = { author: call.user, digest, removed: splitList(removed) };
    await changeRule(store, rule, type, options, edit);
    return null;
  });
  table.on(haRuleDelete, async ({ rule }, call) => {
    await removeRule(store, rule, call.user);
    return null;
  });
}

function ruleRow(rule: Rule) {
  const { id, type, resources, disabled, comment } = rule;
  return {
    rule: id,
    type,
    resources: resources.join(','),
    ...(rule.type === 'node-affinity'
      ? { nodes: nodesText(rule.nodes), strict: rule.strict ? (1 as const) : (0 as const) }
      : {}),
    ...(rule.type === 'resource-affinity' || rule.affinity === 'negative' ? { affinity: rule.affinity } : {}),
    ...(disabled ? { disable: 1 as const } : {}),
    ...(comment === undefined ? {} : { comment }),
  };
}

const nodesText = (nodes: ReadonlyMap<string, number>): string =>
  [...nodes].map(([name, priority]) => (priority === 0 ? name : `${name}:${priority}`)).join(',');

function groupHandlers(table: HandlerTable, { store }: DaemonServices): void {
  const rows = () =>
    groupsIn(store.get(haPaths.groups)?.text).map((section) =>
      groupRow(section, sectionsDigest(store, haPaths.groups)),
    );
  const refuse = (): never => {
    throw new RyokanError(
      'state',
      msg`[ha.groupsAreRules] rules have replaced HA groups; create a rule of type node-affinity instead`,
    );
  };
  const find = (id: string) => {
    const row = rows().find(({ group }) => group === id);
    if (!row) throw new RyokanError('not-found', msg`[ha.noGroup] no such ha group '${id}'`);
    return row;
  };
  table.on(haGroups, rows);
  table.on(haGroup, ({ group }) => find(group));
  table.on(haGroupCreate, refuse);
  table.on(haGroupUpdate, refuse);
  table.on(haGroupDelete, async ({ group }, call) => {
    find(group);
    await removeGroup(store, group, call.user);
    return null;
  });
}

function groupRow(section: Section, digest: string): ResultOf<typeof haGroup> {
  const comment = sectionValue(section, 'comment');
  const has = (key: string) => isOn(sectionValue(section, key) ?? '0');
  return {
    group: section.id,
    type: 'group',
    nodes: sectionValue(section, 'nodes') ?? '',
    digest,
    ...(has('restricted') ? { restricted: 1 } : {}),
    ...(has('nofailback') ? { nofailback: 1 } : {}),
    ...(comment === undefined ? {} : { comment }),
  };
}
