/** Applies the user's templates in /etc/pve/notification-templates to the subject and body of notifications. */
import { withoutByteOrderMark } from '@ryokan/api/decode-text.ts';
import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { confirmationOf, confirmationWrites } from '../../config-store/documents/confirmed-files.ts';
import { firstBinaryLine } from '../../config-store/documents/file-content.ts';
import type { ConfigStore, Doc } from '../../config-store/store.ts';
import { finding, type HealthCheck } from '../../host/health-check.ts';
import { fullHostName } from '../../host/net/host-name.ts';
import type { NotificationEvent } from '../match.ts';
import { eventTypes } from '../match-fields.ts';
import { renderTemplate } from '../template.ts';

const folder = 'notification-templates/';

export const hasTemplates = (store: ConfigStore, type: string): boolean =>
  store.list(`${folder}default/${type}-`).length > 0;

/** A template that fails or produces nothing leaves the built-in text in place, so that no notification is lost. */
export function applyTemplates(
  store: ConfigStore,
  event: NotificationEvent,
  target: string,
): NotificationEvent {
  const { subject, text, severity, fields } = event;
  const render = (part: string) => {
    try {
      const doc = store.get(`${folder}default/${fields.type}-${part}.hbs`);
      if (!doc || !confirmationOf(store, doc) || firstBinaryLine(doc.text) !== undefined) return undefined;
      const origin = { fqdn: fullHostName(), 'cluster-name': readMembers(store)?.name };
      const data = {
        ...fields,
        ...origin,
        title: subject,
        message: text,
        severity,
        fields,
        target,
        ...event.data,
      };
      const output = renderTemplate(withoutByteOrderMark(doc.text), data, {
        isHtml: part.endsWith('.html'),
      });
      return output.trim() === '' ? undefined : output;
    } catch {
      return undefined;
    }
  };
  return {
    ...event,
    subject:
      render('subject.txt')
        ?.replace(/[\r\n]+/g, ' ')
        .trim() ?? subject,
    text: render('body.txt') ?? text,
    html: render('body.html'),
  };
}

interface Template {
  readonly doc: Doc;
  readonly name: string;
  readonly status: 'active' | 'unconfirmed' | 'invalid';
  readonly problem: AnyText | undefined;
}

export const listTemplates = (store: ConfigStore): Template[] =>
  store
    .list(folder)
    .filter(({ path }) => path.endsWith('.hbs'))
    .map((doc) => {
      const name = doc.path.slice(folder.length);
      const problem = problemOf(name, doc.text);
      return {
        doc,
        name,
        problem,
        status: problem ? 'invalid' : confirmationOf(store, doc) ? 'active' : 'unconfirmed',
      };
    });

function problemOf(name: string, text: string): AnyText | undefined {
  const types = [...eventTypes, 'test'];
  if (!types.includes(/^default\/([\w-]+)-(?:subject\.txt|body\.txt|body\.html)\.hbs$/.exec(name)?.[1] ?? ''))
    return msg`[notification.templateName] the file must be in the folder 'default' and be named TYPE-subject.txt.hbs, TYPE-body.txt.hbs or TYPE-body.html.hbs. The types are: ${types.join(', ')}`;
  if (firstBinaryLine(text) !== undefined) return msg`[config.notUtf8] the file must be saved as UTF-8 text`;
  try {
    renderTemplate(text, {});
    return undefined;
  } catch (error) {
    return textOf(error);
  }
}

export async function confirmTemplates(store: ConfigStore, author: string): Promise<void> {
  const docs = listTemplates(store).flatMap(({ doc, status }) => (status === 'unconfirmed' ? [doc] : []));
  await store.commit(
    docs.map(({ path, revision }) => ({ path, revision })),
    confirmationWrites(docs),
    { author },
  );
}

export const templatesCheck = (store: ConfigStore): HealthCheck => ({
  id: 'notification-templates',
  scope: 'cluster',
  run() {
    const templates = listTemplates(store);
    const invalid = templates
      .filter(({ problem }) => problem)
      .map(({ doc, name, problem }) =>
        finding(
          `notification-template-${name}`,
          'warning',
          msg`[notification.templateInvalid] The template '${doc.path}' has no effect.`,
          {
            evidence: problem,
            remedy: msg`[health.fileRemedy] Edit ${`/etc/pve/${doc.path}`}.`,
          },
        ),
      );
    const names = templates.flatMap(({ name, status }) => (status === 'unconfirmed' ? [name] : []));
    if (names.length === 0) return invalid;
    const text = msg`[notification.templatesUnconfirmed] Some files in /etc/pve/notification-templates were saved with an earlier release and are not in use.`;
    const remedy = msg`[notification.templatesRemedy] Review them and run 'ryokan notification confirm-templates', or delete them.`;
    return [
      ...invalid,
      finding('notification-templates', 'warning', text, { evidence: names.join(', '), remedy }),
    ];
  },
});
